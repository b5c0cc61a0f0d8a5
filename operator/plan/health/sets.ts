/**
 * The state of every erasure set, from the views of all nodes.
 *
 * A single node may be partitioned from the others, so a state needs two nodes that agree on it. In a cluster of one node, its view is
 * enough. If no two agree, or their views are older than 10 s, the state is Unknown.
 */

import type { ErasureSet } from '../../../node/layout/layout.ts';
import { setsInUse } from '../../../node/layout/moves.ts';
import { type Coding, quorums } from '../../../node/layout/quorum.ts';
import { writtenOffSets } from '../../../node/layout/write-off.ts';
import type { LayoutStatus } from '../../api/status.ts';
import { decodeLayout, decodeSets } from '../../desired/layout.ts';
import type { NodeView, SetView } from '../snapshot.ts';

export type SetState = 'Healthy' | 'Degraded' | 'ReadOnly' | 'Offline' | 'Unknown';

export type SetHealth = {
  readonly id: number;
  readonly pool: string;
  readonly data: number;
  readonly parity: number;
  readonly writeQuorum: number;
  readonly readQuorum: number;
  readonly state: SetState;
  /** Slots that count toward the quorums: their drive works and their node is reachable. */
  readonly voting: number;
  /** Which slots do not serve, or why the state is Unknown. */
  readonly reason: string;
  /** Number of voting slots, by node ID. */
  readonly serving: Readonly<Record<number, number>>;
  /** Number of those that are fully redundant (nothing to heal), as their nodes report. A key of `openlake status --json`. */
  readonly whole: Readonly<Record<number, number>>;
  /** The nodes that agree on this state. */
  readonly agreeing: readonly number[];
  /** The fewest shards that an acknowledged version may have on slots that serve. */
  readonly minShards: number;
  /** Why a version may be missing shards; empty if all are fully redundant. */
  readonly healing: string;
};

const MAXIMUM_AGE_MS = 10_000;

export function isRecent(view: NodeView, nowMs: number): boolean {
  return nowMs - view.atMs <= MAXIMUM_AGE_MS;
}

/** What one node sees of one set. */
type NodeSetView = { readonly nodeId: number; readonly set: SetView };

/** The health of every set of the layout that is not written off. `nowMs` is of the clock that stamped the views. */
export function mergeSetViews(
  layout: LayoutStatus,
  seen: { readonly views: readonly NodeView[]; readonly nowMs: number; readonly nodes: number },
): SetHealth[] {
  const reported = seen.views.filter((view) => isRecent(view, seen.nowMs));
  // Reported views come first, because only they say why a slot is unreachable.
  const recent = withFailedDrives([...reported, ...viewsOfOtherSets(layout, reported)]);
  const viewsBySet = Map.groupBy(
    recent.flatMap(({ nodeId, sets }): NodeSetView[] => sets.map((set) => ({ nodeId, set }))),
    ({ set }) => set.id,
  );
  const hints = recent.reduce((sum, view) => sum + (view.hintsHeld ?? 0), 0);
  // Nodes do not report which slots their hints are for. A serving slot receives its hints within seconds, so the remaining ones are for
  // sets with an unavailable slot.
  const incomplete = new Set(
    [...viewsBySet].flatMap(([id, views]) => (views.some(({ set }) => set.voting < set.slots.length) ? [id] : [])),
  );
  const writtenOff = writtenOffSets(layout.writeOffs);
  const sets = layout.sets.filter(({ id }) => !writtenOff.includes(id));
  return sets.map((set) =>
    healthOf(set, {
      views: viewsBySet.get(set.id) ?? [],
      needed: Math.min(2, seen.nodes),
      hints: incomplete.size === 0 || incomplete.has(set.id) ? hints : 0,
    }),
  );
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

function healthOf(
  set: LayoutStatus['sets'][number],
  from: { readonly views: readonly NodeSetView[]; readonly needed: number; readonly hints: number },
): SetHealth {
  const { views, needed, hints } = from;
  const { write, read } = quorums(set);
  const base = { id: set.id, pool: set.pool, data: set.data, parity: set.parity, writeQuorum: write, readQuorum: read };
  // The largest group of views that agree on the number of voting slots. Of groups of equal size, the one that sees fewer.
  const groups = [...Map.groupBy(views, (view) => view.set.voting)].toSorted(
    ([left, a], [right, b]) => b.length - a.length || left - right,
  );
  const [voting, agreeing] = groups[0] ?? [0, []];
  if (agreeing.length < needed) {
    const seen = views.map((view) => `node ${view.nodeId} reports ${view.set.voting} slots available`).join(', ');
    const reason = views.length === 0 ? 'no node responds' : `${views.length} nodes respond, no ${needed} agree: ${seen}`;
    return { ...base, state: 'Unknown', voting, reason, serving: {}, whole: {}, agreeing: [], minShards: 0, healing: reason };
  }
  const slots = agreeing[0]?.set.slots ?? [];
  const serving: Record<number, number> = {};
  for (const { nodeId, state } of slots) if (state === 'Serving') serving[nodeId] = (serving[nodeId] ?? 0) + 1;
  return {
    ...base,
    state: setState(set, voting),
    voting,
    reason: slots
      .filter(({ state }) => state !== 'Serving')
      .map(
        ({ slot, nodeId, drive, state, reason }) =>
          `slot ${slot} (node ${nodeId}, drive ${drive}) is ${state}${reason ? `: ${reason}` : ''}`,
      )
      .join('; '),
    serving,
    agreeing: agreeing.map(({ nodeId }) => nodeId),
    ...redundancyOf({ coding: set, slots, views, hints }),
  };
}

/**
 * The minimum number of shards of an acknowledged version. If no slot needs healing and no node holds hints, every serving slot has one.
 * Otherwise a version may have only the W shards of its write quorum, or fewer if fewer slots are serving. A replaced drive counts as empty
 * until its backfill completes.
 */
function redundancyOf(set: {
  readonly coding: Coding;
  readonly slots: SetView['slots'];
  /** Each node's view of the set. */
  readonly views: readonly NodeSetView[];
  /** How many keys its slots may have missed, by the hints of other nodes. */
  readonly hints: number;
}): Pick<SetHealth, 'whole' | 'minShards' | 'healing'> {
  const own = new Map(set.views.map(({ nodeId, set: view }) => [nodeId, view]));
  const gaps: string[] = [];
  const redundant: Record<number, number> = {};
  let filled = 0;
  for (const { slot, nodeId, state } of set.slots) {
    const heal = own.get(nodeId)?.slots.find((candidate) => candidate.slot === slot)?.heal;
    if (state !== 'Serving') gaps.push(`slot ${slot} is ${state}`);
    else if (heal === 'Whole') redundant[nodeId] = (redundant[nodeId] ?? 0) + 1;
    else gaps.push(`slot ${slot} is ${heal ?? 'not known to be fully redundant'}`);
    if (state === 'Serving' && heal !== 'Blank' && heal !== 'Dirty') filled += 1;
  }
  const healing = [...gaps, ...(set.hints === 0 ? [] : [`${set.hints} missed writes are not healed yet`])].join('; ');
  return { whole: redundant, minShards: healing === '' ? filled : Math.min(quorums(set.coding).write, filled), healing };
}

/**
 * Merges drive failures into every node's view: only a drive's own node detects its failure, while peers see only the link state.
 */
function withFailedDrives(views: readonly NodeView[]): NodeView[] {
  const failed = new Map<number, Map<number, SetView['slots'][number]>>();
  for (const view of views) {
    for (const set of view.sets) {
      for (const slot of set.slots) {
        if (slot.nodeId !== view.nodeId || slot.state !== 'Failed') continue;
        const ofSet = failed.get(set.id) ?? new Map<number, SetView['slots'][number]>();
        failed.set(set.id, ofSet.set(slot.slot, slot));
      }
    }
  }
  const correct = (set: SetView): SetView => {
    const ofSet = failed.get(set.id);
    if (ofSet === undefined) return set;
    const slots = set.slots.map((slot) => (slot.state === 'Serving' ? (ofSet.get(slot.slot) ?? slot) : slot));
    return { ...set, slots, voting: slots.filter((slot) => slot.state === 'Serving').length };
  };
  return views.map((view) => ({ ...view, sets: view.sets.map(correct) }));
}

/** Healthy: all slots are available. Degraded: write quorum. ReadOnly: read quorum only. Offline: no quorum. */
export function setState(coding: Coding, voting: number): SetState {
  const { size, write, read } = quorums(coding);
  if (voting >= size) return 'Healthy';
  if (voting >= write) return 'Degraded';
  return voting >= read ? 'ReadOnly' : 'Offline';
}

/**
 * Whether a new cluster can enter service without the members that never started: every set has write quorum, and no pod has become ready
 * for `deadlineMs`.
 */
export function isUsable(
  sets: readonly SetHealth[],
  from: { readonly nowMs: number; readonly deadlineMs: number; readonly readySinceMs: readonly number[] },
): boolean {
  const takesWrites = sets.length > 0 && sets.every(({ state }) => state === 'Healthy' || state === 'Degraded');
  return takesWrites && from.nowMs - Math.max(...from.readySinceMs) >= from.deadlineMs;
}

/** Whether every set was Healthy at the same time once. Stays true from then on. */
export function isBootstrapped(latched: boolean, sets: readonly SetHealth[]): boolean {
  return latched || (sets.length > 0 && sets.every((set) => set.state === 'Healthy'));
}
