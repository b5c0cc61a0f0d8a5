/** Checks that the pools and nodes of members still exist, and that the nodes are still eligible and belong to no other cluster. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { LayoutStatus, MemberStatus } from '../../api/status.ts';
import { type Finding, no } from '../conditions.ts';
import type { ObservedNode } from '../snapshot.ts';
import { whyNotEligible } from './choose-members.ts';

/** Why the resource cannot be applied to a cluster with this recorded layout; undefined if it can. */
export function checkPools(cluster: OpenLakeCluster, layout: LayoutStatus | undefined): Finding | undefined {
  const known = layout?.pools.map((pool) => pool.name) ?? [];
  const gone = known.filter((name) => !cluster.spec.pools.some((pool) => pool.name === name));
  if (gone.length === 0) return undefined;
  const message = `pool ${gone.join(', ')} was removed from the spec before it was decommissioned; it keeps running, and no changes are applied until it is restored`;
  return no('PoolNotDrained', message);
}

/** Members whose node was deleted or is no longer eligible. They remain members, because their drives hold data. */
export function checkMembers(
  cluster: OpenLakeCluster,
  from: { readonly members: readonly MemberStatus[]; readonly nodes: readonly ObservedNode[] },
): Finding | undefined {
  const gone: string[] = [];
  const lost: string[] = [];
  for (const { id, nodeName, pool: name, incarnation = 0 } of from.members) {
    const node = from.nodes.find((candidate) => candidate.name === nodeName);
    const pool = cluster.spec.pools.find((candidate) => candidate.name === name);
    // Whether a node is cordoned, tainted or not ready shows in the member's state. `nodes.names` lists only the original nodes.
    const isExempt = pool === undefined || (incarnation > 0 && pool.nodes.names !== undefined);
    const reason = node === undefined || isExempt ? undefined : whyNotEligible({ ...node, unfit: undefined, taints: [] }, pool);
    if (node === undefined) gone.push(`member ${id}: node ${nodeName} does not exist`);
    else if (reason !== undefined) lost.push(`member ${id} is retained although node ${nodeName} ${reason}`);
  }
  if (gone.length > 0) return no('NodeGone', [...gone, ...lost].join('; '));
  return lost.length > 0 ? no('LabelsLost', lost.join('; ')) : undefined;
}

/** Nodes of members that another cluster uses: two clusters can't share ports and drives. */
export function takenNodes(
  members: readonly MemberStatus[],
  nodes: readonly ObservedNode[],
): { readonly nodeName: string; readonly pool: string; readonly reason: string }[] {
  return members.flatMap(({ id, nodeName, pool }) => {
    const holder = nodes.find((node) => node.name === nodeName)?.holder;
    return holder === undefined ? [] : [{ nodeName, pool, reason: `was member ${id}, and is a member of cluster ${holder} now` }];
  });
}
