/**
 * Resolves the race in which operators of different namespaces select the same node for two clusters.
 *
 * An operator first writes a cluster's members to its status, then reads the members of all other clusters. At least one of the two
 * therefore sees the conflict, and creates no pod until it is resolved: the cluster with the smaller UID keeps its members, unless the
 * other one already has pods.
 */
import type { MemberStatus } from '../../api/status.ts';
import type { Snapshot } from '../snapshot.ts';
import { takenNodes } from './check-members.ts';

/** What to do about it; undefined if no other cluster has a node of ours. */
export type Dispute = { readonly kind: 'yield' | 'wait'; readonly message: string } | undefined;

/** For a cluster whose members are recorded in its status, and that has no pods yet. */
export function settleClaims(members: readonly MemberStatus[], { cluster, nodes, others }: Snapshot): Dispute {
  const taken = takenNodes(members, nodes);
  if (taken.length === 0) return undefined;
  const holders = new Set(taken.map(({ nodeName }) => nodes.find((node) => node.name === nodeName)?.holder));
  const rivals = others.filter(({ namespace, name }) => holders.has(`${namespace}/${name}`));
  const names = rivals.map(({ namespace, name }) => `${namespace}/${name}`).join(', ');
  const mustYield = rivals.some((rival) => rival.hasPods || rival.uid < cluster.uid);
  const nodeNames = taken.map(({ nodeName }) => nodeName).join(', ');
  return mustYield
    ? { kind: 'yield', message: `${names} also selected ${nodeNames}; selecting other nodes` }
    : { kind: 'wait', message: `${names} also selected ${nodeNames}; waiting for it to select other nodes` };
}
