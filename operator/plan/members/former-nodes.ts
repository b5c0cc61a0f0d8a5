/**
 * Nodes that were replaced, or whose pool was decommissioned. They usually still match the selectors, but a new member would reject their
 * drives. The operator therefore selects one again only after an administrator has labeled it as wiped.
 */
import { DRIVES_WIPED_LABEL } from '../../api/annotations.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { MAX_NODES, type PoolSpec } from '../../api/pool.ts';
import type { LayoutStatus, MemberStatus } from '../../api/status.ts';
import type { Candidate } from '../snapshot.ts';

type FormerNode = NonNullable<LayoutStatus['retiredNodes']>[number];
type History = { readonly members: readonly MemberStatus[]; readonly layout: LayoutStatus };

/** The label that marks a former node as a spare again. Its value names one membership, so a leftover label does not count later. */
export function wipedLabel(id: number, incarnation: number): string {
  return `${DRIVES_WIPED_LABEL}=${id}-${incarnation}`;
}

/** Why the node may still have drives of this cluster; undefined if it has none. */
export function whyNotBlank(node: Candidate, { members, layout }: History): string | undefined {
  const former = [...replacedNodes(members), ...(layout.retiredNodes ?? [])].find(({ nodeName }) => nodeName === node.name);
  if (former === undefined) return undefined;
  const label = wipedLabel(former.id, former.incarnation);
  if (`${DRIVES_WIPED_LABEL}=${node.labels[DRIVES_WIPED_LABEL]}` === label) return undefined;
  return `has the outdated drives of member ${former.id}: wipe them, then set the label ${label}`;
}

/** Whether a pending entry of `spec.replacement.members` names the node. */
export function isReserved(node: Candidate, { spec }: OpenLakeCluster, members: readonly MemberStatus[]): boolean {
  return (spec.replacement?.members ?? []).some(
    (entry) =>
      entry.nodeName === node.name && members.some(({ id, incarnation = 0 }) => id === entry.id && incarnation < entry.incarnation),
  );
}

/** The nodes as candidates for an added pool. A pool that lists a former node by name may have it. */
export function candidatesFor(
  pool: PoolSpec,
  from: History & { readonly cluster: OpenLakeCluster; readonly nodes: readonly Candidate[] },
): Candidate[] {
  return from.nodes.map((node) => {
    const reserved = isReserved(node, from.cluster, from.members) ? 'is reserved by spec.replacement.members' : undefined;
    return { ...node, unfit: node.unfit ?? reserved ?? (pool.nodes.names === undefined ? whyNotBlank(node, from) : undefined) };
  });
}

/** The layout's `retiredNodes` once only the members in `remaining` are left. */
export function retireNodes({ members, layout }: History, remaining: readonly MemberStatus[]): FormerNode[] {
  const gone = members.filter(({ id }) => remaining.every((member) => member.id !== id));
  const current = gone.map(({ id, nodeName, incarnation = 0 }) => ({ nodeName, id, incarnation }));
  return [...current, ...replacedNodes(gone), ...(layout.retiredNodes ?? [])]
    .filter(({ nodeName }, index, all) => all.findIndex((other) => other.nodeName === nodeName) === index)
    .filter(({ nodeName }) => remaining.every((member) => member.nodeName !== nodeName))
    .slice(0, MAX_NODES);
}

/** The member without these nodes among its predecessors, because they are members again. */
export function withoutPrevious(member: MemberStatus, names: readonly string[]): MemberStatus {
  const { previousNodes = [] } = member;
  const kept = previousNodes.filter(({ nodeName }) => !names.includes(nodeName));
  return kept.length === previousNodes.length ? member : { ...member, previousNodes: kept };
}

function replacedNodes(members: readonly MemberStatus[]): FormerNode[] {
  return members.flatMap(({ id, previousNodes = [] }) => previousNodes.map(({ nodeName, incarnation }) => ({ nodeName, id, incarnation })));
}
