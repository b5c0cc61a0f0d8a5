/**
 * The load of one user or bucket, and which are the busiest. Pure.
 *
 * No single number ranks them: a lister has requests and no bytes, a checkpoint has bytes and few requests, and a user at a low rate limit
 * has little of either but is refused. So there are three measures.
 */
import type { RawLoad } from '../../engine/addon.ts';

export type Counts = Pick<RawLoad, 'requests' | 'readBytes' | 'writeBytes' | 'refusals'>;
export type Load = Omit<RawLoad, 'kind'>;

export const NO_COUNTS: Counts = { requests: 0, readBytes: 0, writeBytes: 0, refusals: 0 };

export const MEASURES: readonly ((counts: Counts) => number)[] = [
  ({ requests }) => requests,
  ({ readBytes, writeBytes }) => readBytes + writeBytes,
  ({ refusals }) => refusals,
];

/** `total` plus `factor` times `more`. */
export function addCounts(total: Counts, more: Counts, factor = 1): Counts {
  return {
    requests: total.requests + factor * more.requests,
    readBytes: total.readBytes + factor * more.readBytes,
    writeBytes: total.writeBytes + factor * more.writeBytes,
    refusals: total.refusals + factor * more.refusals,
  };
}

/** Up to `limit` entries: the first by each measure, then the second by each, and so on. */
export function busiest<Entry extends Counts & { readonly name: string }>(entries: readonly Entry[], limit: number): Entry[] {
  const rankings = MEASURES.map((of) =>
    entries.filter((entry) => of(entry) > 0).toSorted((left, right) => of(right) - of(left) || (left.name < right.name ? -1 : 1)),
  );
  const inTurn = Array.from({ length: limit }, (_, rank) => rankings.flatMap((ranking) => ranking[rank] ?? []));
  return [...new Set(inTurn.flat())].slice(0, limit);
}
