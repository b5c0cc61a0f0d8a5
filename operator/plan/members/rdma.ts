/**
 * Selects the RDMA device resources that a pool's pods request. They are recorded with the members, because a device plugin may temporarily
 * advertise no devices, and that must not trigger a rolling restart.
 */
import { type ClusterSpec, MAX_RAILS } from '../../api/cluster.ts';
import type { ClusterStatus, MemberStatus } from '../../api/status.ts';
import type { ResourcesByPool } from '../../desired/config.ts';
import { daemonSetName } from '../../desired/names.ts';
import type { Candidate, Snapshot } from '../snapshot.ts';

type Choices = NonNullable<ClusterStatus['rdma']>;

/** Administrators name these resources, so the words in a name are the only hint: nvidia.com/rdma_shared_device_a, example.com/roce0. */
const RDMA_WORD = /(^|[-_./])(rdma|roce|infiniband|ib|hca)\d*($|[-_./])/i;

/** Devices that one pod holds exclusively, and that a CNI plugin configures. Storage pods would take them from jobs. */
const EXCLUSIVE_WORD = /sriov|hostdev|(^|[-_./])vfs?\d*($|[-_./])/i;

export function isRdmaResource(name: string): boolean {
  return RDMA_WORD.test(name);
}

/** One entry for each resource that a pool requests. */
export function chooseRdma(
  spec: ClusterSpec,
  from: { readonly members: readonly MemberStatus[]; readonly nodes: readonly Candidate[]; readonly recorded: ClusterStatus['rdma'] },
): Choices {
  const { resource: wanted, resources } = spec.transport.rdma;
  if (spec.network.rdma === 'Off') return [];
  return spec.pools.flatMap((pool) => {
    const entries = (names: readonly string[]): Choices => names.map((resource) => ({ pool: pool.name, resource }));
    if (resources !== undefined) return entries(resources);
    if (wanted === 'None') return [];
    if (wanted !== 'Auto') return entries([wanted]);
    if (pool.nodes.rdma === 'Ignore') return [];
    if (from.recorded !== undefined) return from.recorded.filter((entry) => entry.pool === pool.name);
    const members = from.members.filter((member) => member.pool === pool.name);
    const offers = members.map(({ nodeName }) => from.nodes.find((node) => node.name === nodeName)?.resources ?? []);
    return entries(automaticChoice((offers[0] ?? []).filter((name) => offers.every((offer) => offer.includes(name)))));
  });
}

/** The earlier choices. If the status was lost, the DaemonSets still show them, and another choice would restart their pods. */
export function recordedRdma(spec: ClusterSpec, members: readonly MemberStatus[], snapshot: Snapshot): ClusterStatus['rdma'] {
  const { cluster, children, nodes } = snapshot;
  if (cluster.status.rdma !== undefined) return cluster.status.rdma;
  const fresh = chooseRdma(spec, { members, nodes, recorded: undefined });
  return spec.pools.flatMap(({ name: pool }) => {
    const child = children.find(({ kind, name }) => kind === 'DaemonSet' && name === daemonSetName({ metadata: cluster }, pool));
    const requested = (child?.devices ?? []).filter((name) => isRdmaResource(name) && spec.pod.resources?.limits?.[name] === undefined);
    // A template omits its devices while a node does not advertise them.
    const isShown = child?.restartFields !== undefined && (requested.length > 0 || !child.restartFields.includes('transport.rdma='));
    return isShown ? requested.toSorted().map((resource) => ({ pool, resource })) : fresh.filter((choice) => choice.pool === pool);
  });
}

export function resourcesByPool(choices: Choices): ResourcesByPool {
  const pools = [...Map.groupBy(choices, ({ pool }) => pool)];
  return Object.fromEntries(pools.map(([pool, entries]) => [pool, entries.map(({ resource }) => resource)]));
}

/** Prefers `rdma/`, the default prefix of the RDMA shared device plugin. */
function automaticChoice(common: readonly string[]): readonly string[] {
  const ofSharedPlugin = common.filter((name) => name.startsWith('rdma/'));
  const chosen = ofSharedPlugin.length > 0 ? ofSharedPlugin : common.filter((name) => isRdmaResource(name) && !EXCLUSIVE_WORD.test(name));
  return chosen.toSorted().slice(0, MAX_RAILS);
}
