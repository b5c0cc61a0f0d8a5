/** The placements of a layout: the weights before each unfinished move, and those of its sets (rebalancing.md, "Layouts"). */
import { type Layout, layoutHash, type Move } from './hash.ts';
import type { ErasureSet } from './layout.ts';
import { setsWithKeys } from './placement.ts';

/** A set's handoff record has room for this many. */
export const MAX_MOVES = 4;

/** Weights by set ID, without the sets of weight 0. */
export type Weights = ReadonlyMap<number, number>;

type Placed = Pick<Layout, 'sets' | 'moves' | 'writeOffs'>;

/** The placement before each move, oldest first, and then the last one. */
export function placementsOf({ sets, moves = [] }: Placed): Weights[] {
  return [...moves.map(({ weights }) => weights), sets.map(({ weight }) => weight)].map(
    (weights) => new Map(sets.flatMap(({ id }, index) => ((weights[index] ?? 0) > 0 ? [[id, weights[index] ?? 0] as const] : []))),
  );
}

/** The sets that may hold objects: those with a weight in any placement, unless they were written off. */
export function setsInUse(layout: Placed): readonly ErasureSet[] {
  if (layout.moves === undefined) return setsWithKeys(layout.sets);
  const placements = placementsOf(layout);
  const lost = new Set(layout.writeOffs?.flatMap(({ sets }) => sets));
  return layout.sets.filter(({ id }) => !lost.has(id) && placements.some((weights) => weights.has(id)));
}

/** The IDs of the sets that lose objects in an unfinished move. */
export function sourcesOf(layout: Placed): ReadonlySet<number> {
  const placements = placementsOf(layout);
  const sources = placements.slice(1).flatMap((to, index) => {
    const from = [...(placements[index]?.keys() ?? [])];
    const isGrowth = [...to.keys()].some((id) => !from.includes(id));
    return isGrowth ? from : from.filter((id) => !to.has(id));
  });
  return new Set(setsInUse(layout).flatMap(({ id }) => (sources.includes(id) ? [id] : [])));
}

/** The sets of weight 0 that never held objects, and so may be given a weight. */
export function newSets(layout: Omit<Layout, 'hash'>): ErasureSet[] {
  const used = [...setsInUse(layout).map(({ id }) => id), ...(layout.writeOffs ?? []).flatMap(({ sets }) => sets)];
  const taken = new Set([...used, ...(layout.retiredSets ?? [])]);
  return layout.sets.filter(({ id }) => !taken.has(id));
}

/** The lowest set ID that was never used. */
export function nextSetId({ sets, retiredSets = [] }: Pick<Layout, 'sets' | 'retiredSets'>): number {
  return [...sets.map(({ id }) => id), ...retiredSets].reduce((next, id) => Math.max(next, id + 1), 0);
}

/** The layout with its hash, and without other or empty fields. */
export function withHash({ epoch, sets, writeOffs, placementEpoch, moves = [], retiredSets = [] }: Omit<Layout, 'hash'>): Layout {
  const layout = {
    epoch,
    sets,
    ...(writeOffs !== undefined && { writeOffs }),
    ...(placementEpoch !== undefined && { placementEpoch }),
    ...(moves.length > 0 && { moves }),
    ...(retiredSets.length > 0 && { retiredSets }),
  };
  return { ...layout, hash: layoutHash(layout) };
}

/** The next epoch, in which sets of weight 0 have joined or left. */
export function withSets(layout: Layout, sets: readonly ErasureSet[]): Layout {
  const placements = placementsOf(layout);
  const moves = layout.moves?.map(({ epoch }, index): Move => ({ epoch, weights: sets.map(({ id }) => placements[index]?.get(id) ?? 0) }));
  const removed = layout.sets.filter(({ id }) => !sets.some((set) => set.id === id));
  return withHash({ ...layout, epoch: layout.epoch + 1, sets, moves, retiredSets: retire(layout, removed) });
}

/** The next epoch, with a move that gives these sets another weight. */
export function withMove(layout: Layout, changes: ReadonlyMap<number, number>): Layout {
  const epoch = layout.epoch + 1;
  const moves = [...(layout.moves ?? []), { epoch, weights: layout.sets.map(({ weight }) => weight) }];
  const sets = layout.sets.map((set) => ({ ...set, weight: changes.get(set.id) ?? set.weight }));
  const drained = sets.filter(({ id }) => changes.get(id) === 0);
  return withHash({ ...layout, epoch, sets, placementEpoch: epoch, moves, retiredSets: retire(layout, drained) });
}

/** The next epoch, after all moves have finished. */
export function withoutMoves(layout: Layout): Layout {
  return withHash({ ...layout, epoch: layout.epoch + 1, placementEpoch: layout.epoch + 1, moves: [] });
}

function retire({ retiredSets = [] }: Layout, sets: readonly ErasureSet[]): number[] {
  return [...new Set([...retiredSets, ...sets.map(({ id }) => id)])].toSorted((left, right) => left - right);
}
