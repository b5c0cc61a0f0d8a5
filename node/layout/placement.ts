/** Which sets hold keys. The data plane chooses among them for each key (`native/object/src/set/placement.rs`). */

export type PlacementSet = { readonly id: number; readonly weight: number };

/** A set of weight 0 takes no part, so it can join without moving any key. If no set has a weight, all count as equal. */
export function setsWithKeys<Set extends PlacementSet>(sets: readonly Set[]): readonly Set[] {
  const weighted = sets.filter((set) => set.weight > 0);
  return weighted.length > 0 ? weighted : sets;
}
