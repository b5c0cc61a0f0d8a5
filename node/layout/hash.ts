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

/** An unfinished move: the epoch in which it began, and the weight of each set of the layout before it. */
export type Move = { readonly epoch: number; readonly weights: readonly number[] };

export type Layout = {
  readonly epoch: number;
  readonly hash: string;
  readonly sets: readonly ErasureSet[];
  readonly writeOffs?: readonly WriteOff[] | undefined;
  /** The epoch in which weights or moves last changed. Absent until the first move. */
  readonly placementEpoch?: number | undefined;
  /** The unfinished moves, oldest first. Never empty. */
  readonly moves?: readonly Move[] | undefined;
  /** The IDs of all sets whose decommission ever began, ascending. They never get a weight again, and are not reused. */
  readonly retiredSets?: readonly number[] | undefined;
};

/**
 * SHA-256 in hex of the text
 *
 *     openlake-layout-1 \n epoch \n
 *     set id, pool, data, parity, weight, node/drive ... \n       one line a set, by ascending id
 *     write-quorum, set id, W \n                                 one line a set that does not have the default, by ascending id
 *     write-off, epoch, set id ... \n                            one line a write-off
 *     placement, epoch \n                                        only with a placement epoch
 *     move, epoch, weight ... \n                                 one line a move, with weights by ascending set id
 *     retired, set id ... \n                                     only with retired sets
 *
 * with single spaces between fields. A release that does not know one of these lines computes another hash, and so rejects the layout.
 */
export function layoutHash(layout: Omit<Layout, 'hash'>): string {
  const { placementEpoch, moves = [], retiredSets = [] } = layout;
  const order = layout.sets.map(({ id }, index) => ({ id, index })).toSorted((left, right) => left.id - right.id);
  const placements = [
    ...(placementEpoch === undefined ? [] : [['placement', placementEpoch]]),
    ...moves.map(({ epoch, weights }) => ['move', epoch, ...order.map(({ index }) => weights[index])]),
    ...(retiredSets.length === 0 ? [] : [['retired', ...retiredSets]]),
  ].map((fields) => fields.join(' '));
  const writeOffs = (layout.writeOffs ?? []).map(({ epoch, sets }) => ['write-off', epoch, ...sets].join(' '));
  const sets = layout.sets.toSorted((left, right) => left.id - right.id);
  const writeQuorums = sets.flatMap(({ id, writeQuorum }) => (writeQuorum === undefined ? [] : [`write-quorum ${id} ${writeQuorum}`]));
  const lines = sets.map((set) => {
    const slots = set.slots.map((slot) => `${slot.node}/${slot.drive}`);
    return [set.id, set.pool, set.data, set.parity, set.weight, ...slots].join(' ');
  });
  return createHash('sha256')
    .update(['openlake-layout-1', layout.epoch, ...lines, ...writeQuorums, ...writeOffs, ...placements, ''].join('\n'))
    .digest('hex');
}
