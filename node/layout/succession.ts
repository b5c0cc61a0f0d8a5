/**
 * Which layout may follow which (protocol.md, "Layout epochs").
 *
 * Nodes of consecutive epochs serve each other, and no object moves between sets, so a successor must place every key where it is. Only
 * the keys of a set that is written off get another place.
 */
import { isDeepStrictEqual } from 'node:util';
import type { WriteOff } from './hash.ts';
import type { ErasureSet } from './layout.ts';
import { setsWithKeys } from './placement.ts';

/** Nodes whose epochs differ by this much do not serve each other. */
export const WRITE_OFF_EPOCHS = 2;

export type Layout = {
  readonly epoch: number;
  readonly hash: string;
  readonly sets: readonly ErasureSet[];
  readonly writeOffs?: readonly WriteOff[] | undefined;
};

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
  const used = setsWithKeys(current.sets).filter(({ id }) => !further.some(({ sets }) => sets.includes(id)));
  const willUse = setsWithKeys(next.sets);
  const added = willUse.find(({ id }) => !used.some((set) => set.id === id));
  if (added !== undefined) return `set ${added.id} has weight ${added.weight}: expected an empty set of weight 0, as objects cannot move`;
  const removed = used.find(({ id }) => !willUse.some((set) => set.id === id));
  if (removed !== undefined) return `set ${removed.id} holds objects: expected it in [[sets]] with weight ${removed.weight}`;
  // Their order determines which sets hold the copies of records.
  const changed = used.find((set, position) => !isSame(set, willUse[position] ?? set));
  return changed === undefined
    ? undefined
    : `set ${changed.id} holds objects: expected it unchanged and in the order of epoch ${current.epoch}`;
}

function isSame(one: ErasureSet, other: ErasureSet): boolean {
  const fields = ({ id, pool, data, parity, weight, slots }: ErasureSet): unknown[] => [
    [id, pool, data, parity, weight],
    slots.map(({ node, drive }) => [node, drive]),
  ];
  return isDeepStrictEqual(fields(one), fields(other));
}
