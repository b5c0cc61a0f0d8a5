/** Decides which nodes may take over a member. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { PoolSpec } from '../../api/pool.ts';
import type { LayoutStatus, MemberStatus } from '../../api/status.ts';
import type { ResourcesByPool } from '../../desired/config.ts';
import { stallingTaint, taintText, tolerationsOf } from '../../desired/tolerations.ts';
import { whyLeaving } from '../health/machine.ts';
import { isSpot, unacknowledgedPlatforms } from '../health/platforms.ts';
import { describeMismatch } from '../match-labels.ts';
import { inOrderOfPreference, whyNotEligible, zoneOf } from '../members/choose-members.ts';
import { isReserved, whyNotBlank } from '../members/former-nodes.ts';
import type { ObservedNode } from '../snapshot.ts';

/** A replacement that passes every check now. `cause` is for its Event. */
export type Move = { readonly member: MemberStatus; readonly nodeName: string; readonly cause: string };

export type Fleet = {
  readonly resource: OpenLakeCluster;
  readonly members: readonly MemberStatus[];
  readonly nodes: readonly ObservedNode[];
  /** The RDMA resources that pods request. */
  readonly devices: ResourcesByPool;
};

/** With the layout, which records the nodes of decommissioned pools. */
export type PlacedFleet = Fleet & { readonly layout: LayoutStatus };

/** How many rejected nodes a message names. */
const NAMED_NODES = 5;

/** Cluster API's for the nodes that a rollout has yet to replace. Its effect, PreferNoSchedule, keeps no pod away. */
const OUTDATED = 'node.cluster.x-k8s.io/outdated-revision';
const UNNEEDED = 'DeletionCandidateOfClusterAutoscaler';

const hasTaint = ({ taints = [] }: ObservedNode, key: string): boolean => taints.some((taint) => taint.key === key);

/**
 * Nodes that may be removed come last, but are better than no spare. The Cluster Autoscaler taints every idle node that it could remove,
 * and keeps it once a guard runs there. Nothing keeps a Spot instance.
 */
function riskOf(node: ObservedNode, { spec }: OpenLakeCluster): number {
  if (isSpot(node)) return 4;
  return (unacknowledgedPlatforms(node, spec).length > 0 ? 2 : 0) + (hasTaint(node, UNNEEDED) ? 1 : 0);
}

/** Why this node cannot take over the member; undefined if it can. */
export function whyNotSuccessor(
  member: MemberStatus,
  to: { readonly nodeName: string; readonly allowZoneChange?: boolean | undefined },
  fleet: Fleet,
): string | undefined {
  const node = fleet.nodes.find(({ name }) => name === to.nodeName);
  const pool = poolOf(member, fleet);
  if (node === undefined) return 'does not exist';
  if (!pool.drives.adoptBlank) return `would reject its blank drives: drives.adoptBlank of pool ${pool.name} is false`;
  const holder = fleet.members.find(({ nodeName }) => nodeName === node.name);
  if (holder !== undefined) return `is the node of member ${holder.id} already`;
  // Peers identify a member by its address, and the Node of a lost machine may still list one that was reassigned.
  const twin = fleet.members.find(({ id, address }) => id !== member.id && address === node.address);
  if (twin !== undefined) return `has the address ${node.address} of member ${twin.id}`;
  // `nodes.names` lists the original members, so a successor is never among them.
  const named = pool.nodes.names === undefined ? pool : { ...pool, nodes: { ...pool.nodes, names: [node.name] } };
  const ineligible = whyNotEligible(node, named, { tolerations: tolerationsOf(fleet.resource.spec) });
  if (ineligible !== undefined) return ineligible;
  // A new cluster can wait for such a condition to end, but a replacement fences the old node for good.
  const taint = stallingTaint(node.taints ?? [], fleet.resource.spec);
  if (taint !== undefined) return `has the taint ${taintText(taint)}, and starts no storage pod while that lasts`;
  const lacking = fleet.devices[pool.name]?.find((name) => !node.resources.includes(name));
  if (lacking !== undefined) return `has no allocatable ${lacking}, which the storage pods request`;
  const zone = zoneOf(node, pool);
  if (zone === member.zone || to.allowZoneChange === true) return undefined;
  return `is in another zone: its label ${pool.nodes.topologyKey} is ${zone || 'absent'}, not ${member.zone || 'absent'}`;
}

/** Why the operator may not choose this node for the member without an administrator; undefined if it may. */
function whyNotSpare(member: MemberStatus, node: ObservedNode, fleet: PlacedFleet): string | undefined {
  const selector = fleet.resource.spec.replacement?.automatic?.spareSelector;
  if (selector === undefined && poolOf(member, fleet).nodes.names !== undefined)
    return 'is not selected: a pool with nodes.names needs spec.replacement.automatic.spareSelector';
  if (isReserved(node, fleet.resource, fleet.members)) return 'is reserved by spec.replacement.members';
  const unfit = describeMismatch(node.labels, selector) ?? whyNotSuccessor(member, { nodeName: node.name }, fleet);
  const outdated = hasTaint(node, OUTDATED) ? `will be replaced by a rollout (taint ${OUTDATED})` : undefined;
  return unfit ?? whyLeaving(node) ?? outdated ?? whyNotBlank(node, fleet);
}

/** The best spare for the member, or why there is none. */
export function chooseSpare(member: MemberStatus, fleet: PlacedFleet): { readonly nodeName: string } | { readonly problem: string } {
  // A claimed spare is kept even if a better one has appeared.
  const claimed = fleet.nodes.find(({ name }) => name === member.claimedNode);
  if (claimed !== undefined && whyNotSpare(member, claimed, fleet) === undefined) return { nodeName: claimed.name };
  const taken = new Set(fleet.members.map(({ nodeName }) => nodeName));
  const free = fleet.nodes.filter(({ name }) => !taken.has(name));
  const checked = free.map((node) => ({ node, why: whyNotSpare(member, node, fleet) }));
  const eligible = checked.flatMap(({ node, why }) => (why === undefined ? [node] : []));
  const leastRisk = Math.min(...eligible.map((node) => riskOf(node, fleet.resource)));
  const safest = eligible.filter((node) => riskOf(node, fleet.resource) === leastRisk);
  const [best] = inOrderOfPreference(safest, poolOf(member, fleet));
  if (best !== undefined) return { nodeName: best.name };
  if (checked.length === 0) return { problem: 'every node is a member' };
  // The nodes that are meant as spares come first, since a large cluster has hundreds of others.
  const selector = fleet.resource.spec.replacement?.automatic?.spareSelector ?? poolOf(member, fleet).nodes.selector;
  const rank = ({ labels }: ObservedNode): number => (describeMismatch(labels, selector) === undefined ? 0 : 1);
  const sorted = checked.toSorted((left, right) => rank(left.node) - rank(right.node) || (left.node.name < right.node.name ? -1 : 1));
  const more = checked.length > NAMED_NODES ? [`and ${checked.length - NAMED_NODES} more`] : [];
  return { problem: [...sorted.slice(0, NAMED_NODES).map(({ node, why }) => `${node.name} ${why}`), ...more].join('; ') };
}

/** Throws if the pool is not in the resource. The plan checks that before (plan/members/check-members.ts). */
export function poolOf(member: MemberStatus, { resource }: Pick<Fleet, 'resource'>): PoolSpec {
  const pool = resource.spec.pools.find(({ name }) => name === member.pool);
  if (pool === undefined) throw new Error(`Cannot replace node ${member.nodeName}: its pool ${member.pool} is not in the resource`);
  return pool;
}
