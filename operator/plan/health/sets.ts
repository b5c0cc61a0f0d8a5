/**
 * The state of every erasure set: merges the views of all nodes into the facts that node/layout/health.ts assesses.
 *
 * A single node may be partitioned from the others, so a state needs two nodes that agree on it. In a cluster of one node, its view is
 * enough. If no two agree, or their views are older than 10 s, the state is Unknown.
 */

import { assessSet, isRedundant, isVoting, type SetAssessment, type SlotFacts, withoutHealing } from '../../../node/layout/health.ts';
import type { ErasureSet } from '../../../node/layout/layout.ts';
import { setsInUse } from '../../../node/layout/moves.ts';
import { codingOf, quorums } from '../../../node/layout/quorum.ts';
import type { DisputableSet } from '../../../node/layout/safety.ts';
import {
  factsByOwners,
  ownSlots,
  type SetReport,
  type SlotReport,
  slotFacts,
  withMissedWrites,
} from '../../../node/layout/slot-reports.ts';
import { mergeSlowMembers, withSlowSlots } from '../../../node/layout/slow-members.ts';
import { writtenOffSets } from '../../../node/layout/write-off.ts';
import type { LayoutStatus } from '../../api/status.ts';
import { decodeLayout, decodeSets } from '../../desired/layout.ts';
import type { NodeView, SetView } from '../snapshot.ts';

export type SetState = 'Healthy' | 'Degraded' | 'ReadOnly' | 'Offline' | 'Unknown';

/** Also an entry of `sets` in `openlake status --json`. */
export type SetHealth = DisputableSet &
  Omit<SetAssessment, 'state'> & {
    readonly pool: string;
    readonly writeQuorum: number;
    readonly readQuorum: number;
    readonly state: SetState;
    /** Number of voting slots, by node ID. */
    readonly serving: Readonly<Record<number, number>>;
    /** Number of those that are fully redundant (nothing to heal), as their nodes report. */
    readonly whole: Readonly<Record<number, number>>;
    /** The nodes that agree on this state. */
    readonly agreeing: readonly number[];
  };

const MAX_AGE_MS = 10_000;

export function isRecent(view: NodeView, nowMs: number): boolean {
  return nowMs - view.atMs <= MAX_AGE_MS;
}

/** The health of every set of the layout that is not written off. `nowMs` is of the clock that stamped the views. */
export function mergeSetViews(
  layout: LayoutStatus,
  seen: { readonly views: readonly NodeView[]; readonly nowMs: number; readonly nodes: number },
): SetHealth[] {
  const reported = seen.views.filter((view) => isRecent(view, seen.nowMs));
  // Reported views come first, because only they say why a slot is unreachable.
  const recent = [...reported, ...viewsOfOtherSets(layout, reported)];
  const viewsBySet = Map.groupBy(
    recent.flatMap(({ nodeId, sets }) => sets.map(({ id, slots }) => ({ id, nodeId, slots }))),
    ({ id }) => id,
  );
  const writtenOff = writtenOffSets(layout.writeOffs);
  const placed = decodeSets(layout).filter(({ id }) => !writtenOff.includes(id));
  const slow = mergeSlowMembers(reported);
  const merged = placed.map((set) => withSlowSlots(mergeViews(set, viewsBySet.get(set.id) ?? [], Math.min(2, seen.nodes)), slow));
  const hints = recent.reduce((sum, view) => sum + (view.hintsHeld ?? 0), 0);
  return withMissedWrites(merged, hints).map(healthOf);
}

/** What nodes see of the sets that they omitted, from their links (node/admin/sets.ts). */
function viewsOfOtherSets(layout: LayoutStatus, views: readonly NodeView[]): NodeView[] {
  const decoded = decodeSets(layout);
  // Nodes that reach the same members see the same, so there are few distinct views.
  const known = new Map<string, Map<number, SetView>>();
  return views.flatMap(({ nodeId, atMs, peers = [], otherSets = [] }) => {
    if (otherSets.length === 0) return [];
    const reached = new Set([nodeId, ...peers.flatMap((peer) => (peer.connected ? [peer.nodeId] : []))]);
    const name = [...reached].toSorted((left, right) => left - right).join();
    const sets = known.get(name) ?? new Map(decoded.map((set) => [set.id, viewByLinks(set, reached)]));
    known.set(name, sets);
    return [{ nodeId, atMs, sets: otherSets.flatMap((id) => sets.get(id) ?? []) }];
  });
}

function viewByLinks(set: ErasureSet, reached: ReadonlySet<number>): SetView {
  const slots = set.slots.map(({ node, drive }, slot) => ({
    slot,
    nodeId: node,
    drive,
    state: reached.has(node) ? 'Serving' : 'Unreachable',
  }));
  return { id: set.id, voting: slots.filter(({ state }) => state === 'Serving').length, slots };
}

/** The sets that may hold objects. Those of a pool that joins or has been drained do not affect clients. */
export function withObjects<Set extends { readonly id: number }>(sets: readonly Set[], layout: LayoutStatus | undefined): Set[] {
  const used = new Set(layout === undefined ? [] : setsInUse(decodeLayout(layout)).map(({ id }) => id));
  return sets.filter(({ id }) => used.has(id));
}

type MergedSet = DisputableSet & Pick<SetHealth, 'pool' | 'agreeing'>;

/** The nodes must agree on the links. The state of a drive is what its own node reports. */
function mergeViews(set: ErasureSet, views: readonly SetReport[], needed: number): MergedSet {
  const own = ownSlots(views);
  const withDrive = (link: SlotReport): SlotReport => {
    const drive = own.get(link.slot) ?? link;
    return link.state === 'Serving' && drive.state !== 'Unreachable' ? drive : link;
  };
  // In a large cluster, most nodes share a few views (viewsOfOtherSets).
  const known = new Map<SetReport['slots'], SlotFacts[]>();
  const seen = views.map(({ nodeId, slots }) => {
    const facts = known.get(slots) ?? slots.map((slot) => slotFacts(withDrive(slot)));
    known.set(slots, facts);
    return { nodeId, facts, voting: facts.filter(isVoting).length };
  });
  // The largest group of views that agree on the number of voting slots. Of groups of equal size, the one that sees fewer.
  const groups = [...Map.groupBy(seen, ({ voting }) => voting)].toSorted(([left, a], [right, b]) => b.length - a.length || left - right);
  const [, agreeing = []] = groups[0] ?? [];
  const { id, pool } = set;
  if (agreeing[0] !== undefined && agreeing.length >= needed)
    return { id, pool, ...codingOf(set), slots: agreeing[0].facts, agreeing: agreeing.map(({ nodeId }) => nodeId) };
  const counts = seen.map(({ nodeId, voting }) => `node ${nodeId} reports ${voting} slots available`).join(', ');
  const dispute = views.length === 0 ? 'no node responds' : `${views.length} nodes respond, no ${needed} agree: ${counts}`;
  return { ...factsByOwners(set, views), pool, agreeing: [], dispute };
}

function healthOf(set: MergedSet): SetHealth {
  const { write, read } = quorums(set);
  const assessed = { ...set, writeQuorum: write, readQuorum: read, ...assessSet(set) };
  const { dispute, slots } = set;
  if (dispute !== undefined)
    return { ...assessed, state: 'Unknown', reason: dispute, healing: dispute, full: false, minShards: 0, serving: {}, whole: {} };
  const byNode = (isCounted: (slot: SlotFacts) => boolean): Record<number, number> =>
    Object.fromEntries([...Map.groupBy(slots.filter(isCounted), ({ node }) => node)].map(([node, { length }]) => [node, length]));
  return { ...assessed, state: withoutHealing(assessed.state), serving: byNode(isVoting), whole: byNode(isRedundant) };
}

/**
 * A set that the nodes do not agree on is Offline if it would be even with all slots in order but those of the `stopped` nodes.
 * Stopped nodes count only after the bootstrap.
 */
export function withStoppedNodes(
  sets: readonly SetHealth[],
  nodes: { readonly stopped: readonly number[]; readonly bootstrapped: boolean },
): readonly SetHealth[] {
  if (!nodes.bootstrapped) return sets;
  const stopped = new Set(nodes.stopped);
  const atBest = ({ node, drive }: SlotFacts): SlotFacts => ({ node, drive, condition: stopped.has(node) ? 'Unreachable' : 'Redundant' });
  return sets.map((set) => {
    if (set.state !== 'Unknown') return set;
    const { state, reason } = assessSet({ ...set, slots: set.slots.map(atBest) });
    return state === 'Offline' ? { ...set, state, reason } : set;
  });
}

/** Whether a set accepts new data. */
export function isWritable({ state }: SetHealth): boolean {
  return state === 'Healthy' || state === 'Degraded';
}

/**
 * Whether a new cluster can enter service without the members that never started: every set has write quorum, and no pod has become ready
 * for `deadlineMs`.
 */
export function isUsable(
  sets: readonly SetHealth[],
  from: { readonly nowMs: number; readonly deadlineMs: number; readonly readySinceMs: readonly number[] },
): boolean {
  const takesWrites = sets.length > 0 && sets.every((set) => isWritable(set) || set.full);
  return takesWrites && from.nowMs - Math.max(...from.readySinceMs) >= from.deadlineMs;
}

/** Whether all slots of all sets served at the same time once. Stays true from then on. */
export function isBootstrapped(latched: boolean, sets: readonly SetHealth[]): boolean {
  return latched || (sets.length > 0 && sets.every(({ dispute, slots }) => dispute === undefined && slots.every(isVoting)));
}
