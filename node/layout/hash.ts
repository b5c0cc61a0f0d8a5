/**
 * The hash of a layout, which ties an epoch to exactly one layout.
 *
 * Peers and the layout record on each drive reject the same epoch with a different hash. So two operators, or one that was restored from a
 * backup, cannot silently assign one slot to two drives.
 */
import { createHash } from 'node:crypto';
import type { ErasureSet } from './layout.ts';

/** Sets that were given up as lost, and the epoch of that change. */
export type WriteOff = { readonly epoch: number; readonly sets: readonly number[] };

/**
 * SHA-256 in hex of the text
 *
 *     openlake-layout-1 \n epoch \n
 *     set id, pool, data, parity, weight, node/drive ... \n       one line a set, by ascending id
 *     write-off, epoch, set id ... \n                            one line a write-off
 *
 * with single spaces between fields. A release that knows no write-offs computes another hash, and so rejects such a layout.
 */
export function layoutHash(layout: {
  readonly epoch: number;
  readonly sets: readonly ErasureSet[];
  readonly writeOffs?: readonly WriteOff[] | undefined;
}): string {
  const writeOffs = (layout.writeOffs ?? []).map(({ epoch, sets }) => ['write-off', epoch, ...sets].join(' '));
  const lines = layout.sets
    .toSorted((left, right) => left.id - right.id)
    .map((set) => {
      const slots = set.slots.map((slot) => `${slot.node}/${slot.drive}`);
      return [set.id, set.pool, set.data, set.parity, set.weight, ...slots].join(' ');
    });
  return createHash('sha256')
    .update(['openlake-layout-1', layout.epoch, ...lines, ...writeOffs, ''].join('\n'))
    .digest('hex');
}
