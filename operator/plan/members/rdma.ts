/**
 * Selects the RDMA device resource that a pool's pods request. It is recorded with the members, because a device plugin may temporarily
 * advertise no devices, and that must not trigger a rolling restart.
 */
import type { ClusterSpec } from '../../api/cluster.ts';
import type { ClusterStatus, MemberStatus } from '../../api/status.ts';
import type { Candidate } from '../snapshot.ts';

/** One entry for each pool that requests a device. Auto: the rdma/ resource that all members advertise, if there is exactly one. */
export function chooseRdma(
  spec: ClusterSpec,
  from: { readonly members: readonly MemberStatus[]; readonly nodes: readonly Candidate[]; readonly recorded: ClusterStatus['rdma'] },
): NonNullable<ClusterStatus['rdma']> {
  const wanted = spec.transport.rdma.resource;
  return spec.pools.flatMap((pool) => {
    if (wanted === 'None' || spec.network.rdma === 'Off') return [];
    if (wanted !== 'Auto') return [{ pool: pool.name, resource: wanted }];
    if (pool.nodes.rdma === 'Ignore') return [];
    if (from.recorded !== undefined) return from.recorded.filter((entry) => entry.pool === pool.name);
    const members = from.members.filter((member) => member.pool === pool.name);
    const offers = members.map(({ nodeName }) => from.nodes.find((node) => node.name === nodeName)?.resources ?? []);
    const shared = (offers[0] ?? []).filter((name) => name.startsWith('rdma/') && offers.every((offer) => offer.includes(name)));
    const [only] = shared;
    return shared.length === 1 && only !== undefined ? [{ pool: pool.name, resource: only }] : [];
  });
}
