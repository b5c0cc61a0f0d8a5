/**
 * The list of a host's RDMA NICs, and what each is used for. A node, its status and `openlake fabric check` all take it from here. Pure.
 *
 * The data plane and the client, which has no control plane, rank the same NICs by the same speed (native/fabric/src/devices.rs).
 */
import { isIPv4 } from 'node:net';
import { isAllowed } from './device-names.ts';
import type { Binding, Device, Port } from './ports.ts';

/** A port that this process may use. Each one serves the clients that it reaches. */
export type Nic = {
  readonly device: string;
  readonly port: Port;
  /** 0 if it is unknown. */
  readonly speedGbps: number;
  /** Where other nodes reach it. Undefined if it serves only clients. */
  readonly link: Binding | undefined;
  /** Whether a core receives from other nodes on it only if they cannot reach the faster ones. */
  readonly isFallback: boolean;
};

/** `names` is `network.rdma_devices`. It overrides the ranking, so all NICs that it names share the load. */
export function listNics(devices: readonly Device[], names: readonly string[] = []): readonly Nic[] {
  const allowed = devices.filter((device) => device.isOpen && isAllowed(device, names));
  const nics = allowed.flatMap((device) => nicsOf(device, names));
  return names.length > 0 ? nics : ranked(nics);
}

export function isUsable({ state, linkLayer, bindings }: Port): boolean {
  return state === 'ACTIVE' && ['InfiniBand', 'Ethernet'].includes(linkLayer) && bindings.length > 0;
}

export function deviceNames(nics: readonly Nic[]): readonly string[] {
  return [...new Set(nics.map(({ device }) => device))];
}

function nicsOf({ name: device, ports }: Device, names: readonly string[]): readonly Nic[] {
  const rates = ports
    .filter(({ state }) => state !== 'DOWN')
    .map(({ rate, bondGbps = 0 }) => Math.max(Number.parseInt(rate, 10) || 0, bondGbps));
  const isNamed = (binding: Binding): boolean => names.length === 0 || names.includes(device) || names.includes(binding.interface);
  return ports.filter(isUsable).map((port) => ({
    device,
    port,
    speedGbps: Math.max(...rates),
    // One address for each port. A port has several if it has VLANs or partitions.
    link: port.bindings.find((binding) => isIPv4(binding.address) && isNamed(binding)),
    isFallback: false,
  }));
}

/** InfiniBand and RoCE cannot reach each other, so cores must not take turns at both. At the same speed, InfiniBand is preferred. */
function ranked(nics: readonly Nic[]): readonly Nic[] {
  const infiniBandGbps = fastestLink(nics.filter(({ port }) => port.linkLayer === 'InfiniBand'));
  const bestGbps = fastestLink(nics) ?? 0;
  return nics.map((nic) => {
    if (nic.port.linkLayer !== 'InfiniBand' && nic.speedGbps === infiniBandGbps) return { ...nic, link: undefined };
    return { ...nic, isFallback: nic.link !== undefined && nic.speedGbps < bestGbps };
  });
}

function fastestLink(nics: readonly Nic[]): number | undefined {
  const speeds = nics.filter(({ link }) => link !== undefined).map(({ speedGbps }) => speedGbps);
  return speeds.length === 0 ? undefined : Math.max(...speeds);
}
