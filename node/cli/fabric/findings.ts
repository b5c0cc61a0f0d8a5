/** Finds what prevents a node from using RDMA, and how to fix it. Pure. */
import { DEFAULT_MEMORY_BYTES } from '../../config/defaults.ts';
import { memoryShortage, mostCores, type NodeShape, neededValue } from '../../config/memory-need.ts';
import type { FabricTools } from '../../engine/addon.ts';
import { isAllowed } from '../../rdma/device-names.ts';
import { lockShortage } from '../../rdma/locked-memory.ts';
import { isUsable, listNics, type Nic } from '../../rdma/nics.ts';
import type { Device, Port } from '../../rdma/ports.ts';
import { firstFew } from '../../text/first-few.ts';
import { type Machine, RDMA_MODULES } from './devices.ts';
import type { OtherNode } from './others.ts';

export type Finding = {
  /**
   * `stops`: RDMA is unavailable. `slows`: RDMA works, but degraded. `excludes`: one device is unusable, while others work. `limits`: a
   * device serves clients, but not other nodes.
   */
  readonly kind: 'stops' | 'slows' | 'excludes' | 'limits';
  readonly what: string;
  readonly remedy: string;
};

/** What the node of this machine is configured to do, as far as that is known. */
export type Requirements = {
  /** Devices or interfaces that may be used; none: any. */
  readonly devices: readonly string[];
  /** Whether RDMA between nodes is turned off. */
  readonly areLinksOff?: boolean;
  readonly others: readonly OtherNode[];
  /** Absent: the defaults of `[io]`. */
  readonly memoryBytes?: number;
  readonly cores?: number;
  readonly layout?: Omit<NodeShape, 'cores' | 'nics'>;
  readonly trafficClass?: number | undefined;
};

const NO_REQUIREMENTS: Requirements = { devices: [], others: [] };

/** The libfabric provider for RDMA NICs. */
export const NIC_PROVIDER = 'verbs;ofi_rxm';

/** RoCE carries up to 4096 bytes a packet, and 62 more of its own. */
const FULL_FRAME_BYTES = 4200;

/** What the queues and buffers of a single endpoint need. */
const MINIMUM_LOCKED_BYTES = 64 * 1024 * 1024;

/** All findings, root cause first. */
export function diagnoseHost(machine: Machine, tools: FabricTools, requirements: Requirements = NO_REQUIREMENTS): readonly Finding[] {
  const findings: Finding[] = [];
  const stops = (what: string, remedy: string): number => findings.push({ kind: 'stops', what, remedy });
  if (tools.release === undefined || tools.release === null)
    stops(
      tools.reason ?? 'libfabric cannot be loaded',
      'install libfabric1 (Debian, Ubuntu) or libfabric (RHEL); the node image includes it',
    );
  if (machine.devices.length === 0) return [...findings, ...withoutDevices(machine)];
  const usable = usableDevices(machine, requirements);
  // Hosts have uncabled ports, and a pod gets only some devices. Neither is a fault while one device works.
  const kind = usable.length > 0 ? 'excludes' : 'stops';
  for (const device of machine.devices) {
    if (isAllowed(device, requirements.devices))
      findings.push(...diagnoseDevice(device, machine).map((finding) => ({ kind, ...finding }) as const));
  }
  if (!machine.devices.some((device) => isAllowed(device, requirements.devices)))
    stops(
      `network.rdma_devices allows only ${requirements.devices.join(', ')}, and there is no such device`,
      `name one of ${machine.devices.map(({ name }) => name).join(', ')}`,
    );
  if (!machine.hasConnections)
    stops('/dev/infiniband/rdma_cm is missing, so no connection can be established', 'on the host: modprobe rdma_ucm');
  findings.push(...diagnoseLockLimit(machine, usable.length, requirements));
  if (tools.release && usable.length > 0 && !tools.interfaces.some(({ provider }) => provider === NIC_PROVIDER))
    stops(
      'libfabric finds none of these devices',
      'install the userspace driver of the NIC: ibverbs-providers (Debian, Ubuntu), libibverbs (RHEL)',
    );
  const nics = listNics(machine.devices, requirements.devices);
  return [
    ...findings,
    ...(requirements.areLinksOff === true ? [] : nics.flatMap((nic) => diagnoseClientsOnly(nic, requirements))),
    ...diagnoseBudget(machine, usable.length, requirements),
    ...diagnoseMtus(nics, requirements.others),
  ];
}

/** Devices that a node here can use. */
export function usableDevices({ devices }: Machine, requirements: Requirements = NO_REQUIREMENTS): readonly Device[] {
  const nics = listNics(devices, requirements.devices);
  return devices.filter(({ name }) => nics.some(({ device }) => device === name));
}

function withoutDevices({ idle, inPod }: Machine): readonly Finding[] {
  const [first] = idle;
  if (first !== undefined)
    return [
      {
        kind: 'stops',
        what: `${idle.map(({ interface: name }) => name).join(', ')} supports RDMA, but has no RDMA device`,
        remedy: `on the host: modprobe ${RDMA_MODULES[first.driver]}`,
      },
    ];
  const remedy = inPod
    ? 'on the host, check /sys/class/infiniband; if it lists devices, set their resource name in transport.rdma.resource'
    : 'RDMA needs an InfiniBand or RoCE NIC; without one, clients and nodes use TCP';
  return [{ kind: 'stops', what: 'this host has no RDMA device', remedy }];
}

function diagnoseDevice({ name, ports, isOpen }: Device, { inPod }: Machine): readonly Omit<Finding, 'kind'>[] {
  if (ports.length === 0) return [{ what: `${name} has no port`, remedy: 'look for errors of its driver in dmesg' }];
  if (!isOpen)
    return [
      {
        what: `${name} exists on this host, but this process has no device file for it in /dev/infiniband`,
        remedy: inPod ? 'set the resource name of the device plugin in transport.rdma.resource' : 'on the host: modprobe ib_uverbs',
      },
    ];
  return ports.flatMap((port) => {
    const where = ports.length === 1 ? name : `${name}, port ${port.number},`;
    if (port.state !== 'ACTIVE') return [{ what: `${where} is ${port.state}`, remedy: fixForState(port) }];
    if (isUsable(port)) return [];
    if (port.linkLayer !== 'Ethernet')
      return [{ what: `${where} is neither InfiniBand nor RoCE`, remedy: 'use an InfiniBand or RoCE NIC; EFA is not supported' }];
    return [
      {
        what: `${where} has no IPv4 address (no RoCE v2 GID)`,
        remedy: `ip address add ADDRESS/BITS dev ${port.interface?.name ?? 'INTERFACE'}`,
      },
    ];
  });
}

function diagnoseClientsOnly({ device, port, link }: Nic, { devices: names }: Requirements): readonly Finding[] {
  if (link !== undefined) return [];
  const limits = (cause: string, remedy: string): readonly Finding[] => [
    { kind: 'limits', what: `${device} port ${port.number} ${cause}`, remedy: `to use it between nodes: ${remedy}` },
  ];
  if (port.addresses.length > 0)
    return limits(
      names.length > 0 ? 'has its address on an interface that is not named' : 'is RoCE, and nodes prefer InfiniBand of the same speed',
      `name ${device} in network.rdma_devices`,
    );
  // Nodes connect to each other by IP address, although the data does not pass through IPoIB.
  const consequence = 'so it serves only clients that have none either';
  if (port.interface === undefined)
    return limits(`has no IPoIB interface, ${consequence}`, 'on the host, modprobe ib_ipoib, and assign the interface an IPv4 address');
  const { name } = port.interface;
  return limits(`has no IPv4 address on ${name}, ${consequence}`, `ip address add ADDRESS/BITS dev ${name}; ip link set ${name} up`);
}

function diagnoseLockLimit(machine: Machine, devices: number, requirements: Requirements): readonly Finding[] {
  const { memoryBytes = DEFAULT_MEMORY_BYTES, cores = mostCores('auto', 1), layout } = requirements;
  const what = lockShortage(machine, { memoryBytes, cores, devices: Math.max(devices, 1), nodes: layout?.nodes ?? 1 });
  if (what === undefined) return [];
  const remedy = machine.inPod
    ? 'omit pod.runAsUser, so that the pod gets the capability IPC_LOCK, or raise LimitMEMLOCK of the container runtime'
    : 'ulimit -l unlimited, or LimitMEMLOCK=infinity in the systemd unit';
  return [{ kind: (machine.lockedBytes ?? 0) < MINIMUM_LOCKED_BYTES ? 'stops' : 'slows', what, remedy }];
}

function diagnoseBudget({ inPod }: Machine, nics: number, { memoryBytes, cores, layout }: Requirements): readonly Finding[] {
  if (memoryBytes === undefined || cores === undefined || layout === undefined) return [];
  const need = memoryShortage({ ...layout, cores, nics }, memoryBytes);
  if (need === undefined) return [];
  const remedy = `set ${inPod ? 'spec.io.memory' : 'io.memory_bytes'} to ${neededValue(need)}`;
  return [{ kind: 'slows', what: `the memory budget is too small for ${need.purpose}`, remedy }];
}

function fixForState({ state, linkLayer, interface: of }: Port): string {
  if (linkLayer === 'InfiniBand' && state === 'INIT')
    return 'no subnet manager responds: start opensm on a host, or enable the one in the switch';
  return linkLayer === 'Ethernet' ? `ip link set ${of?.name ?? 'INTERFACE'} up; then check cable and switch` : 'check cable and switch';
}

/** Reports MTUs of RoCE that are small, or differ between this node and others. On InfiniBand, the subnet manager negotiates them. */
function diagnoseMtus(nics: readonly Nic[], others: readonly OtherNode[]): readonly Finding[] {
  const own = nics.flatMap(({ port }) => (port.linkLayer === 'Ethernet' ? (port.interface ?? []) : []));
  const small = own.filter(({ mtuBytes }) => mtuBytes < FULL_FRAME_BYTES);
  const findings = small.map(({ name, mtuBytes }): Finding => {
    const remedy = `ip link set ${name} mtu 9000, on all nodes and switches`;
    return { kind: 'slows', what: `${name} sends small packets, because its MTU is ${mtuBytes}`, remedy };
  });
  const places = [
    ...own.map(({ name, mtuBytes }) => ({ place: `${name} here`, mtuBytes })),
    ...others.flatMap(({ address, frames }) =>
      frames.map(({ interface: name, mtuBytes }) => ({ place: `${name} of ${address}`, mtuBytes })),
    ),
  ];
  const sizes = [...Map.groupBy(places, ({ mtuBytes }) => mtuBytes)].toSorted(([left], [right]) => left - right);
  if (own.length === 0 || sizes.length < 2) return findings;
  const described = sizes.map(([mtuBytes, of]) => `${mtuBytes} bytes (${firstFew(of.map(({ place }) => place))})`);
  return [
    ...findings,
    {
      kind: 'slows',
      what: `MTUs differ: ${described.join(' and ')}`,
      remedy: 'set the same MTU on all interfaces and switches, preferably 9000; otherwise large transfers hang',
    },
  ];
}
