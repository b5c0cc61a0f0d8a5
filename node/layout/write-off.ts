/**
 * Writing off erasure sets that are lost for good (protocol.md, "Writing off a set"). They stay in the layout with weight 0, so that their
 * keys fall to the other sets and no other key moves.
 */
import { createHash } from 'node:crypto';
import type { WriteOff } from './hash.ts';
import { setsInUse, withHash } from './moves.ts';
import { type Layout, WRITE_OFF_EPOCHS } from './succession.ts';

export function writtenOffSets(writeOffs: readonly WriteOff[] = []): number[] {
  return writeOffs.flatMap(({ sets }) => sets);
}

/** Ties a request to one layout and to these sets, so that it can neither be mistyped nor take effect later. */
export function writeOffConfirmation(hash: string, sets: readonly number[]): string {
  const text = ['openlake-write-off', hash, ...sets.toSorted((left, right) => left - right)].join(' ');
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** Why these sets cannot be written off; undefined if they can. */
export function whyNotWrittenOff(layout: Pick<Layout, 'sets' | 'moves' | 'writeOffs'>, sets: readonly number[]): string | undefined {
  // Only the lost set knew in which of the moves it has handed off an object.
  if ((layout.moves?.length ?? 0) > 1) return 'a set cannot be written off while an added pool has interrupted another move';
  const used = setsInUse(layout);
  const unused = sets.find((id) => !used.some((set) => set.id === id));
  if (unused !== undefined) return `set ${unused} does not exist, or holds no objects`;
  return used.some(({ id, weight }) => weight > 0 && !sets.includes(id)) ? undefined : 'no set would be left';
}

/** The layout without these sets. They keep their weights before an unfinished move, which lead to the objects that they handed off. */
export function writeOff(layout: Omit<Layout, 'hash'>, lost: readonly number[]): Layout {
  const epoch = layout.epoch + WRITE_OFF_EPOCHS;
  const sets = layout.sets.map((set) => (lost.includes(set.id) ? { ...set, weight: 0 } : set));
  const writeOffs = [...(layout.writeOffs ?? []), { epoch, sets: [...new Set(lost)] }];
  // Drives that have taken part in a move admit keys by the weights of their placement epoch.
  return withHash({ ...layout, epoch, sets, writeOffs, placementEpoch: layout.placementEpoch === undefined ? undefined : epoch });
}
