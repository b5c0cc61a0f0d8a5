/** What `plan` says about a resource's speed: the paths that its bytes will take, and the memory that its nodes need. Pure. */
import ipaddr from 'ipaddr.js';
import { describeShortage, memoryNeed, memoryShortage, mostCores, type NodeShape, neededValue } from '../../../node/config/memory-need.ts';
import { count } from '../../../node/text/count.ts';
import type { ClusterSpec, OpenLakeCluster } from '../../api/cluster.ts';
import type { PoolSpec } from '../../api/pool.ts';
import { parseBytes } from '../../api/quantity.ts';
import { drivesPerNode } from '../../api/rules.ts';
import type { ClusterStatus } from '../../api/status.ts';
import { possibleCodings } from '../../desired/layout.ts';
import { desiredS3Tls, resolveTls, type TlsDefaults, withTlsDefaults } from '../../desired/tls-mode.ts';
import { remedyForTls, restrictsRdmaClients, UNDECLARED } from '../health/rdma-clients.ts';
import { advertisedDevices, type Placement } from './advertised-devices.ts';
import { chooseRdma } from './rdma.ts';

/** `remedy`: what to set for a faster path. Absent if there is none. */
type Path = { readonly path: string; readonly remedy?: string; readonly warning?: string };

export type Forecast = {
  readonly paths: Readonly<Record<'betweenNodes' | 'rdmaClients' | 'directTransfers' | 'network', Path>>;
  /** Of the pool that needs the most. The size of the drives is unknown before the nodes run. */
  readonly memory: { readonly budget: string; readonly needed: string; readonly decidedBy: string; readonly remedy?: string };
};

type Known = {
  /** It lacks the pools that the resource adds. */
  readonly layout: Pick<NodeShape, 'sets'> & { readonly pools: readonly { readonly name: string }[] };
  /** The device plugin resources of the pools. Undefined if the nodes are unknown. */
  readonly rdma?: ClusterStatus['rdma'];
  /** Undefined if the Nodes cannot be read. */
  readonly placement?: Placement | undefined;
  /** Absent for a new cluster. */
  readonly tls?: TlsDefaults;
};

type Nics = {
  /** Includes those that are requested and not advertised, so that the memory suffices once they are. */
  readonly count: number;
  /** What only the machines can tell, or the nodes that are excepted. */
  readonly condition?: string;
  readonly isAbsent?: boolean;
  readonly missing?: readonly string[];
};

type PoolNics = { readonly pool: PoolSpec; readonly nics: Nics };

/** On Kubernetes. */
export function forecast(cluster: OpenLakeCluster, known: Known): Forecast {
  const { spec } = cluster;
  const added = spec.pools.filter((pool) => known.layout.pools.every(({ name }) => name !== pool.name));
  const pools = spec.pools.map((pool) => ({ pool, nics: nicsOf(spec, pool, added.includes(pool) ? {} : known) }));
  const sets = [...known.layout.sets, ...added.flatMap((pool) => possibleCodings(pool).slice(0, 1))];
  const defaults = known.tls ?? { tlsDefault: 'Require' };
  const paths = pathsOf(withTlsDefaults(cluster, defaults), pools, defaults);
  return { paths: { ...paths, network: networkOf(spec) }, memory: memoryOf(spec, pools, sets) };
}

/** For a local cluster, whose nodes see all devices of the machine. */
export function localPaths(cluster: OpenLakeCluster): Forecast['paths'] {
  const pools = cluster.spec.pools.map((pool) => ({ pool, nics: { count: 1, condition: 'if this machine has an RDMA NIC' } }));
  return { ...pathsOf(cluster, pools), network: { path: 'TCP uses loopback addresses' } };
}

function pathsOf(cluster: OpenLakeCluster, pools: readonly PoolNics[], defaults: TlsDefaults = {}): Omit<Forecast['paths'], 'network'> {
  const { spec } = cluster;
  const without = pools.filter(({ nics }) => nics.count === 0 || nics.isAbsent === true).map(({ pool }) => pool.name);
  const conditions = [
    ...new Set(pools.flatMap(({ nics }) => nics.condition ?? [])),
    ...(without.length === 0 ? [] : [`except in pool ${without.join(', ')}`]),
  ];
  const missing = pools.flatMap(({ nics }) => nics.missing ?? []);
  const obstacle = obstacleOf(spec, { hasNoNic: without.length === pools.length, isRequested: missing.length > 0 });
  const effect = spec.network.rdma === 'Required' ? 'do not start' : 'wait for minutes, and then start without these devices';
  const warning = `no device plugin advertises ${missing.join('; ')}: new pods there ${effect}`;
  const rdma = (name: string): string => [name, ...conditions].join(', ');
  return {
    betweenNodes: { ...betweenNodes(spec, obstacle, rdma), ...(missing.length > 0 && { warning }) },
    rdmaClients: obstacle === undefined ? rdmaClients(cluster, rdma, defaults) : slow('direct transfers or HTTP', obstacle),
    directTransfers: { path: 'TCP, for Python clients that reach the S3 port of every node' },
  };
}

/** A resource may stand for several NICs, so only `network.rdmaDevices` gives an exact count. */
function nicsOf(spec: ClusterSpec, pool: PoolSpec, { rdma: chosen, placement }: Pick<Known, 'rdma' | 'placement'>): Nics {
  if (spec.network.rdma === 'Off') return { count: 0 };
  const choices = chooseRdma(spec, { members: [], nodes: [], recorded: chosen });
  const requested = choices.filter((entry) => entry.pool === pool.name).map(({ resource }) => resource);
  const named = spec.network.rdmaDevices?.length;
  // Pods with raw devices are privileged, and see all devices of their host.
  const onHosts = pool.drives.devices === undefined ? undefined : { isAbsent: false, condition: 'if the hosts have RDMA NICs' };
  if (requested.length > 0) {
    const advertised = advertisedDevices(pool.name, requested, placement);
    return { count: named ?? requested.length, ...advertised, ...(advertised.missing.length > 0 && onHosts) };
  }
  if (onHosts !== undefined) return { count: named ?? 1, ...onHosts };
  const isOpen = chosen === undefined && spec.transport.rdma.resource === 'Auto' && pool.nodes.rdma !== 'Ignore';
  return isOpen ? { count: named ?? 1, condition: 'if all nodes advertise an RDMA resource' } : { count: 0 };
}

type Obstacle = { readonly because: string; readonly remedy: string };

const slow = (path: string, { because, remedy }: Obstacle): Path => ({ path: `${path}, because ${because}`, remedy });

/** What prevents both kinds of RDMA. */
function obstacleOf(
  { network }: ClusterSpec,
  { hasNoNic, isRequested }: Record<'hasNoNic' | 'isRequested', boolean>,
): Obstacle | undefined {
  if (network.rdma === 'Off') return { because: 'RDMA is off', remedy: 'set spec.network.rdma to Auto' };
  if (!hasNoNic) return undefined;
  const remedy = "name the device plugin's resources in spec.transport.rdma.resources";
  return isRequested
    ? { because: 'no node advertises the requested RDMA resources', remedy: `install an RDMA device plugin, and ${remedy}` }
    : { because: 'the pods request no RDMA device', remedy };
}

function betweenNodes({ network, tls }: ClusterSpec, obstacle: Obstacle | undefined, rdma: (name: string) => string): Path {
  const hasTls = resolveTls(tls).peer.mode !== 'Disabled';
  const tcp = hasTls ? 'TCP with mTLS' : 'TCP';
  const fast = hasTls ? 'encrypted RDMA' : 'RDMA';
  const isEmulated = network.rdma !== 'Off' && network.rdmaLinks === 'Always';
  if (obstacle !== undefined) return slow(isEmulated ? `${fast} emulated over TCP` : tcp, obstacle);
  if (network.rdmaLinks === 'Off') return slow(tcp, { because: 'RDMA between nodes is off', remedy: 'set spec.network.rdmaLinks to Auto' });
  const path = rdma(fast);
  return { path: isEmulated && path !== fast ? `${path}; otherwise emulated over TCP` : path };
}

function rdmaClients(cluster: OpenLakeCluster, rdma: (name: string) => string, defaults: TlsDefaults): Path {
  const { rdmaClientNetworks: networks, rdmaClientNetworksTrusted: isTrusted = false } = cluster.spec.network;
  const fast = rdma(networks === undefined ? 'RDMA' : `RDMA from ${networks.join(', ')}`);
  const tls = desiredS3Tls(cluster);
  const isUndeclared = networks === undefined && restrictsRdmaClients(defaults);
  if (tls.kind === 'off') return isUndeclared ? slow('direct transfers or HTTP', UNDECLARED) : { path: fast };
  if (isTrusted) {
    const wide = networks?.find(hasHostBits);
    const warning = `spec.network.rdmaClientNetworks has ${wide}, whose address is longer than its prefix: check that you trust the whole range`;
    return { path: `${fast}; not encrypted`, ...(wide !== undefined && { warning }) };
  }
  const remedy = remedyForTls(cluster.spec.network);
  if (tls.isRequired) return slow('direct transfers or HTTPS', { because: 'TLS is required and RDMA is not encrypted', remedy });
  if (isUndeclared) return slow('direct transfers, HTTP or HTTPS', { ...UNDECLARED, remedy });
  return { path: `${fast}; with an HTTPS endpoint, direct transfers or HTTPS`, remedy };
}

/** As in `10.3.0.0/1`, which is half of IPv4, and one keystroke from `10.3.0.0/16`. */
function hasHostBits(range: string): boolean {
  if (!ipaddr.IPv4.isValidCIDR(range)) return false;
  const [address] = ipaddr.IPv4.parseCIDR(range);
  return address.toString() !== ipaddr.IPv4.networkAddressFromCIDR(range).toString();
}

function networkOf({ network: { storageNetworks } }: ClusterSpec): Path {
  if (storageNetworks !== undefined)
    return { path: `TCP uses each node's address in ${storageNetworks.join(', ')}, or its InternalIP where that is out of reach` };
  return {
    path: "TCP uses each node's InternalIP, which is often on the management network",
    remedy: 'if the nodes have a faster network, name its CIDR range in spec.network.storageNetworks',
  };
}

function memoryOf(spec: ClusterSpec, pools: readonly PoolNics[], sets: NodeShape['sets']): Forecast['memory'] {
  const { cores, memory: budget } = spec.io;
  const nodes = spec.pools.reduce((sum, pool) => sum + pool.nodes.count, 0);
  const shape = pools
    .map(({ pool, nics }) => ({ cores: mostCores(cores === 'Auto' ? 'auto' : cores, drivesPerNode(pool)), nics: nics.count, nodes, sets }))
    .reduce((most, next) => (memoryNeed(next).neededBytes > memoryNeed(most).neededBytes ? next : most));
  const need = memoryNeed(shape);
  const isShort = memoryShortage(shape, parseBytes(budget)) !== undefined;
  const isTrial = !isShort && need.neededBytes > parseBytes(budget);
  return {
    budget,
    needed: isTrial ? `${neededValue(need)} under full load; less for a trial` : neededValue(need),
    decidedBy: `${need.purpose}; computed for ${count(shape.nics, 'NIC')}, and without the size of the drives`,
    ...(isShort && { remedy: describeShortage('spec.io.memory', need) }),
  };
}

export function forecastLines({ paths, memory }: Forecast): string[] {
  const titles = {
    betweenNodes: 'between nodes',
    rdmaClients: 'clients with an RDMA NIC',
    directTransfers: 'direct transfers',
    network: 'network',
  };
  return [
    'data paths:',
    ...(Object.keys(titles) as (keyof typeof titles)[]).flatMap((name) => {
      const { path, remedy, warning } = paths[name];
      return [
        `  ${titles[name]}: ${path}`,
        ...(remedy === undefined ? [] : [`    for a faster path: ${remedy}`]),
        ...(warning === undefined ? [] : [`    warning: ${warning}`]),
      ];
    }),
    memory.remedy === undefined ? `memory: ${memory.budget} is enough, unless the drives need more` : `warning: ${memory.remedy}`,
  ];
}
