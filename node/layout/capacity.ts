/** The weights of added sets, and whether the objects fit into a placement. Bytes of a set are those of its data shards. */
import type { ErasureSet } from './layout.ts';
import { setsInUse } from './moves.ts';
import type { DriveReport } from './progress.ts';
import type { Layout } from './succession.ts';

/** The mover stops at 90 %. The difference is for what clients write meanwhile. */
export const MAX_FULL_PERCENT = 85;
const MAX_WEIGHT = 1_000_000;

/** Of one drive of a set: every object takes the same space on each, so the smallest and the fullest count. */
export type SetSpace = Required<Pick<DriveReport, 'capacityBytes' | 'usedBytes' | 'liveBytes' | 'recordBytes'>>;
export type Space = ReadonlyMap<number, SetSpace>;

/** By set ID. Sets without a serving drive are absent. */
export function spaceOf(drives: readonly DriveReport[]): Space {
  const usable = drives.filter(({ serving, capacityBytes }) => serving && capacityBytes > 0);
  return new Map(
    [...Map.groupBy(usable, ({ setId }) => setId)].map(([id, own]) => [
      id,
      {
        capacityBytes: Math.min(...own.map(({ capacityBytes }) => capacityBytes)),
        usedBytes: Math.max(...own.map(({ usedBytes }) => usedBytes)),
        ...contentsOf(own),
      },
    ]),
  );
}

/**
 * What a move would copy from each drive of a set. A drive may hold more: abandoned writes, and separate copies of shared shards that
 * earlier releases made when they healed. So the emptiest drive that has every shard counts, and without one the fullest.
 */
function contentsOf(drives: readonly DriveReport[]): Pick<SetSpace, 'liveBytes' | 'recordBytes'> {
  const sizes = drives.toSorted((left, right) => left.liveBytes - right.liveBytes);
  const { liveBytes = 0, recordBytes = 0 } = sizes.find(({ fullyRedundant }) => fullyRedundant) ?? sizes.at(-1) ?? {};
  return { liveBytes, recordBytes };
}

/** What all objects take. A set divides their content by its number of data shards, and each of its drives holds their records whole. */
export type Stored = { readonly contentBytes: number; readonly recordBytes: number };

/** An upper bound while objects move, because those that are not purged yet count twice. */
export function storedIn(layout: Layout, space: Space): Stored {
  const sum = (bytesOf: (own: SetSpace, set: ErasureSet) => number): number =>
    setsInUse(layout).reduce((total, set) => {
      const own = space.get(set.id);
      return own === undefined ? total : total + bytesOf(own, set);
    }, 0);
  return {
    contentBytes: sum(({ liveBytes, recordBytes }, { data }) => data * Math.max(0, liveBytes - recordBytes)),
    recordBytes: sum(({ recordBytes }) => recordBytes),
  };
}

/**
 * The weights that fill the drives of added sets as fast as those of the first set in use, scaled by the weights that the user gave their
 * pools. All sets of a pool get the same one, which keeps the handoff records small.
 */
export function weightsOfAdded(
  layout: Layout,
  added: readonly ErasureSet[],
  { space, pools }: { readonly space: Space; readonly pools: readonly { readonly name: string; readonly weight: number }[] },
): Map<number, number> {
  const reference = layout.sets.find(({ weight }) => weight > 0);
  if (reference === undefined) return new Map();
  const sizeOf = (pool: string, sets: readonly ErasureSet[]): number => {
    const usable = sets.filter((set) => set.pool === pool).map(({ id, data }) => data * (space.get(id)?.capacityBytes ?? Infinity));
    return Math.min(...usable) * (pools.find(({ name }) => name === pool)?.weight || 100);
  };
  const perByte = reference.weight / sizeOf(reference.pool, layout.sets);
  const weights = [...Map.groupBy(added, ({ pool }) => pool)].flatMap(([pool, sets]) => {
    const weight = Math.min(MAX_WEIGHT, Math.max(1, Math.round(perByte * sizeOf(pool, sets))));
    return sets.map(({ id }) => [id, weight] as const);
  });
  return new Map(weights);
}

/** The target whose drives would be fullest once the layout's sets hold the objects by their weights. */
export function fullestTarget(
  { sets }: Pick<Layout, 'sets'>,
  isTarget: (set: ErasureSet) => boolean,
  { space, stored }: { readonly space: Space; readonly stored: Stored },
): { readonly pool: string; readonly percent: number } {
  const total = sets.reduce((sum, { weight }) => sum + weight, 0);
  return sets
    .filter((set) => set.weight > 0 && isTarget(set))
    .map(({ id, pool, data, weight }) => ({
      pool,
      percent: Math.ceil(
        (100 * (stored.contentBytes + data * stored.recordBytes) * weight) / (total * data * (space.get(id)?.capacityBytes ?? Infinity)),
      ),
    }))
    .reduce((fullest, other) => (other.percent > fullest.percent ? other : fullest), { pool: '', percent: 0 });
}

/** Why a move with this fullest target is refused; undefined if it fits. */
export function whyNoRoom({ pool, percent }: ReturnType<typeof fullestTarget>): string | undefined {
  if (percent <= MAX_FULL_PERCENT) return undefined;
  return `the drives of pool ${pool} would be ${percent}% full: expected at most ${MAX_FULL_PERCENT}%. Add another pool, or delete objects`;
}
