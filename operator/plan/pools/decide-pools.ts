/**
 * The next members and layout of a cluster whose pools are added or decommissioned. Used by both the operator and `openlake up`.
 *
 * node/layout/next-layout.ts decides the steps. This file selects the members of a new pool and keeps the members in step with the layout.
 */
import { nextLayout, type PoolWish } from '../../../node/layout/next-layout.ts';
import type { NodeReport } from '../../../node/layout/progress.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { PoolSpec } from '../../api/pool.ts';
import type { Reason } from '../../api/reasons.ts';
import type { PoolStatus } from '../../api/rebalance.ts';
import type { MemberStatus } from '../../api/status.ts';
import { decodeLayout, decodeSets, desiredLayout, encodeLayout, withPlacedPools } from '../../desired/layout.ts';
import { chooseMembers, type Rejection } from '../members/choose-members.ts';
import { retireNodes, withoutPrevious } from '../members/former-nodes.ts';
import { describeShortage } from '../members/plan-cluster.ts';
import type { Candidate } from '../snapshot.ts';
import { describePools, type RecordedPools, wishesOf } from './states.ts';

export type PoolsInput = RecordedPools & {
  /** With all pools of the spec. */
  readonly cluster: OpenLakeCluster;
  /** One of each reachable node. */
  readonly reports: readonly NodeReport[];
  readonly candidatesOf: (pool: PoolSpec) => readonly Candidate[];
  /** Why the cluster cannot run with added pools; undefined if it can. */
  readonly whyImpossible?: (grown: RecordedPools) => string | undefined;
};

/** Why a pool does not advance. */
export type Hold = { readonly pool: string; readonly reason: Reason; readonly message: string };

export type PoolsDecision = RecordedPools & {
  /** Whether members or layout differ from the recorded ones. The caller must store them before any node sees them. */
  readonly hasChanged: boolean;
  readonly pools: readonly PoolStatus[];
  readonly holds: readonly Hold[];
  readonly rejected: readonly Rejection[];
  /** About the pools that join now. */
  readonly warnings: readonly string[];
};

export type Proposal = {
  /** With the sets of each pending pool that could join. */
  readonly wishes: readonly PoolWish[];
  /** The members of those pools. */
  readonly added: readonly MemberStatus[];
  readonly holds: readonly Hold[];
  readonly rejected: readonly Rejection[];
  readonly warnings: ReadonlyMap<string, readonly string[]>;
};

export function decidePools(input: PoolsInput): PoolsDecision {
  const proposal = proposePools(input);
  const decision = decide(input, proposal);
  const message = decision.members.length > input.members.length ? input.whyImpossible?.(decision) : undefined;
  if (message === undefined) return decision;
  const refused = [...new Set(proposal.added.map(({ pool }) => pool))].map((pool): Hold => ({ pool, reason: 'LayoutImpossible', message }));
  const wishes = wishesOf(input.cluster.spec.pools, input.members);
  return decide(input, { ...proposal, wishes, added: [], holds: [...proposal.holds, ...refused] });
}

/** Selects members and sets for the pools that are not in the layout. */
export function proposePools({ cluster, members, layout, candidatesOf }: Omit<PoolsInput, 'reports'>): Proposal {
  const added: MemberStatus[] = [];
  const holds: Hold[] = [];
  const rejected: Rejection[] = [];
  const warnings = new Map<string, readonly string[]>();
  const wishes = wishesOf(cluster.spec.pools, members).map((wish): PoolWish => {
    const pool = cluster.spec.pools.find(({ name }) => name === wish.name);
    if (pool === undefined || wish.decommission || layout.sets.some((set) => set.pool === wish.name)) return wish;
    const nodes = { candidates: candidatesOf(pool), members: [...members, ...added], firstId: layout.nextNodeId ?? 0 };
    const membership = chooseMembers({ ...cluster, spec: { ...cluster.spec, pools: [pool] } }, nodes);
    if (membership.kind === 'short') {
      holds.push({ pool: pool.name, reason: 'NodesNotEligible', message: describeShortage(membership) });
      rejected.push(...membership.rejected);
      return wish;
    }
    const own = membership.members.filter((member) => member.pool === pool.name);
    const alone = desiredLayout({ pools: [pool], members: own });
    if (alone.kind === 'impossible') {
      holds.push({ pool: pool.name, reason: 'LayoutImpossible', message: `${alone.message}. Remove the pool, then add it again` });
      return wish;
    }
    added.push(...own);
    warnings.set(pool.name, alone.warnings);
    return { ...wish, state: 'Joining', sets: decodeSets(alone.layout) };
  });
  return { wishes, added, holds, rejected, warnings };
}

function decide(input: PoolsInput, proposal: Proposal): PoolsDecision {
  const { cluster, reports } = input;
  const current = decodeLayout(input.layout);
  const next = nextLayout(current, proposal.wishes, reports);
  const isPlaced = ({ pool }: MemberStatus): boolean => next.layout.sets.some((set) => set.pool === pool);
  const isFilling = (pool: string): boolean => next.pools.some(({ name, state }) => name === pool && state === 'Filling');
  const added = proposal.added.filter(isPlaced).map((member) => ({ ...member, joining: true }));
  const addedNames = added.map(({ nodeName }) => nodeName);
  const kept = input.members.filter(isPlaced).map((member) => {
    const { joining, ...joined } = member;
    return withoutPrevious(joining === true && isFilling(member.pool) ? joined : member, addedNames);
  });
  const members = [...kept, ...added];
  let { layout } = input;
  if (next.layout !== current) {
    const nextNodeId = [...input.members, ...added].reduce((most, { id }) => Math.max(most, id + 1), layout.nextNodeId ?? 0);
    const retiredNodes = retireNodes(input, members);
    const encoded = { ...encodeLayout(next.layout), nextNodeId, ...(retiredNodes.length > 0 && { retiredNodes }) };
    const described = desiredLayout({ pools: withPlacedPools(cluster, encoded).spec.pools, members }, encoded);
    layout = described.kind === 'ok' ? described.layout : encoded;
  }
  const waiting = next.pools.flatMap(({ name, reason, message }) => (reason === undefined ? [] : [{ pool: name, reason, message }]));
  const holds = [...proposal.holds, ...waiting];
  return {
    members,
    layout,
    hasChanged: layout !== input.layout || members.some((member, index) => member !== input.members[index]),
    pools: describePools(cluster.spec.pools, { members, layout }, reports).map((pool) => {
      const hold = holds.find((candidate) => candidate.pool === pool.name);
      return hold === undefined ? pool : { ...pool, message: hold.message.slice(0, 512) };
    }),
    holds,
    rejected: proposal.rejected,
    warnings: [...new Set(added.map(({ pool }) => pool))].flatMap((pool) => proposal.warnings.get(pool) ?? []),
  };
}
