/**
 * Which layout may follow which (protocol.md, "Layout epochs").
 *
 * Nodes of consecutive epochs serve each other, so a successor must lead to every key where it is: weights change only through a move.
 * Only the keys of a set that is written off get another place at once.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Layout } from './hash.ts';
import type { ErasureSet } from './layout.ts';
import { newSets, placementsOf, setsInUse, type Weights } from './moves.ts';

/** Nodes whose epochs differ by this much do not serve each other. */
export const WRITE_OFF_EPOCHS = 2;

export type { Layout };

/** Why `next` cannot replace `current`; undefined if it can, or if it is the same layout. */
export function whyNotSuccessor(current: Layout, next: Layout): string | undefined {
  if (next.epoch < current.epoch) return `layout.epoch = ${next.epoch}: expected at least ${current.epoch}`;
  if (next.epoch === current.epoch) {
    if (next.hash === current.hash) return undefined;
    return `layout.hash = "${next.hash}": expected ${current.hash}, the hash of epoch ${current.epoch}`;
  }
  const [before, after] = [current.writeOffs ?? [], next.writeOffs ?? []];
  const further = after.slice(before.length);
  if (!isDeepStrictEqual(after.slice(0, before.length), before) || further.some(({ epoch }) => epoch < current.epoch + WRITE_OFF_EPOCHS)) {
    return `layout.write_offs: expected the current ones, then only those of epoch ${current.epoch + WRITE_OFF_EPOCHS} or later`;
  }
  const retired = new Set(next.retiredSets);
  const revived = current.retiredSets?.find((id) => !retired.has(id));
  if (revived !== undefined) return `layout.retired_sets: expected it to include set ${revived}, which was decommissioned`;
  const [was, is] = [current.placementEpoch ?? 0, next.placementEpoch ?? 0];
  const lost = further.flatMap(({ sets }) => sets);
  if (is === was && (was === 0 || lost.length === 0)) return whyKeysAreElsewhere(current, next, lost);
  if (is <= current.epoch)
    return `layout.placement_epoch = ${is}: expected ${lost.length === 0 ? `${was}, or ` : ''}more than ${current.epoch}`;
  // A node that was away cannot check the steps that it missed. The drives refuse its requests until it has the new layout.
  return whySetsDiffer(current, next) ?? (next.epoch > current.epoch + 1 ? undefined : whyNotOneStep(current, next));
}

function whyKeysAreElsewhere(current: Layout, next: Layout, lost: readonly number[]): string | undefined {
  const used = setsInUse(current).filter(({ id }) => !lost.includes(id));
  const willUse = setsInUse(next);
  const added = willUse.find(({ id }) => !used.some((set) => set.id === id));
  if (added !== undefined) return `set ${added.id} has weight ${added.weight}: expected weight 0, or a move that fills it`;
  const removed = used.find(({ id, weight }) => !willUse.some((set) => set.id === id && set.weight === weight));
  if (removed !== undefined) return `set ${removed.id} holds objects: expected it in [[sets]] with weight ${removed.weight}`;
  if (!isDeepStrictEqual(movesOf(current), movesOf(next))) return `moves: expected those of epoch ${current.epoch}`;
  return whySetsDiffer(current, next);
}

/** The order of the sets determines which of them hold the copies of records. */
function whySetsDiffer(current: Layout, next: Layout): string | undefined {
  const remaining = new Set(next.sets.map(({ id }) => id));
  const used = setsInUse(current).filter(({ id }) => remaining.has(id));
  const ids = new Set(used.map(({ id }) => id));
  const kept = next.sets.filter(({ id }) => ids.has(id));
  const changed = used.find((set, position) => !isSame(set, kept[position] ?? set));
  return changed && `set ${changed.id} holds objects: expected it unchanged and in the order of epoch ${current.epoch}`;
}

/** The placements may change by the removal of all moves, by a growth, or by a decommission. */
function whyNotOneStep(current: Layout, next: Layout): string | undefined {
  const [from, to] = [lastOf(current), lastOf(next)];
  if (next.moves === undefined) {
    const isFinished = current.moves !== undefined && isDeepStrictEqual(from, to);
    return isFinished ? undefined : `moves: expected a move from the weights of epoch ${current.epoch}`;
  }
  if (!isDeepStrictEqual(movesOf(next), [...movesOf(current), [next.epoch, from]])) {
    return `moves: expected those of epoch ${current.epoch}, then one of epoch ${next.epoch} from its weights`;
  }
  const fresh = new Set(newSets(current).map(({ id }) => id));
  const isGrowth = to.size > from.size && keeps(to, from) && [...to.keys()].every((id) => from.has(id) || fresh.has(id));
  const isDecommission = current.moves === undefined && to.size > 0 && to.size < from.size && keeps(from, to);
  if (isGrowth || isDecommission) return undefined;
  return 'sets: expected a move that only fills empty sets of the previous epoch or, without other moves, only drains some sets';
}

function lastOf({ sets }: Layout): Weights {
  return placementsOf({ sets })[0] ?? new Map();
}

/** Independent of sets of weight 0. */
function movesOf(layout: Layout): unknown[] {
  const placements = placementsOf(layout);
  return (layout.moves ?? []).map(({ epoch }, index) => [epoch, placements[index]]);
}

function isSame(one: ErasureSet, other: ErasureSet): boolean {
  return isDeepStrictEqual(fields(one), fields(other));
}

function keeps(all: Weights, some: Weights): boolean {
  return [...some].every(([id, weight]) => all.get(id) === weight);
}

function fields({ id, pool, data, parity, writeQuorum, slots }: ErasureSet): unknown[] {
  return [[id, pool, data, parity, writeQuorum], slots.map(({ node, drive }) => [node, drive])];
}
