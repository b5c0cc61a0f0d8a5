/** What a layout means for a job, as `openlake plan` prints it: how often writes fail, and how much of the cluster serves one object. */
import { downtimeOf } from './downtime.ts';
import type { Layout } from './hash.ts';
import type { ErasureSet } from './layout.ts';
import { setsWithKeys } from './placement.ts';
import { chooseCoding } from './quorum.ts';

const NODE_DOWN_PERCENT = 2;

type DowntimePercent = {
  /** For the average key. */
  readonly oneKey: number;
  readonly allSets: number;
  /** It avoids a set that is down for all of its keys but `.metadata`. */
  readonly storageWriter: number;
  /** Present if the sets overlap in too many ways to compute `allSets` exactly. */
  readonly allSetsIsUpperBound?: true;
};

export type WriteDowntime = {
  readonly nodeDownPercent: number;
  readonly percentAsPlanned: DowntimePercent;
  readonly percentWithDefaultQuorum: DowntimePercent;
  readonly percentWithMinimalQuorum: DowntimePercent;
};

export type ObjectReadLimit = {
  readonly pool: string;
  readonly drives: number;
  /** Of the set that is on the fewest nodes. */
  readonly nodes: number;
  readonly percentOfAllDrives: number;
};

/** Of the sets that hold keys once all moves have finished. */
export function writeDowntime(layout: Pick<Layout, 'sets'>): WriteDowntime {
  const sets = setsWithKeys(layout.sets);
  const withQuorum = (isMinimal: boolean): ErasureSet[] =>
    sets.map(({ writeQuorum: _planned, ...set }) => ({ ...set, ...chooseCoding(set, isMinimal) }));
  return {
    nodeDownPercent: NODE_DOWN_PERCENT,
    percentAsPlanned: downtimePercent(sets),
    percentWithDefaultQuorum: downtimePercent(withQuorum(false)),
    percentWithMinimalQuorum: downtimePercent(withQuorum(true)),
  };
}

function downtimePercent(sets: readonly ErasureSet[]): DowntimePercent {
  const nodeDown = NODE_DOWN_PERCENT / 100;
  // If no set has a weight, all count as equal.
  const sumByWeight = (of: (set: ErasureSet) => number): number => sets.reduce((sum, set) => sum + (set.weight || 1) * of(set), 0);
  const oneKey = percent(sumByWeight((set) => downtimeOf([set], nodeDown).share) / sumByWeight(() => 1));
  const { share, isUpperBound } = downtimeOf(sets, nodeDown);
  return { oneKey, allSets: percent(share), storageWriter: oneKey, ...(isUpperBound && { allSetsIsUpperBound: true }) };
}

/** An object and all of its parts are in one erasure set, whatever the size of the cluster. */
export function objectReadLimits(layout: Pick<Layout, 'sets'>): ObjectReadLimit[] {
  const sets = setsWithKeys(layout.sets);
  const all = sets.reduce((sum, { slots }) => sum + slots.length, 0);
  return [...Map.groupBy(sets, ({ pool }) => pool)].map(([pool, own]) => {
    const drives = own[0]?.slots.length ?? 0;
    const nodes = Math.min(...own.map(({ slots }) => new Set(slots.map(({ node }) => node)).size));
    return { pool, drives, nodes, percentOfAllDrives: percent(drives / all) };
  });
}

function percent(share: number): number {
  return Number((100 * share).toPrecision(2));
}
