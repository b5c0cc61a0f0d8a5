/**
 * Assigns drives to the slots of erasure sets.
 *
 * Takes one drive from each node in round-robin order, and cuts that sequence into sets of N. Any N consecutive drives include at most
 * ceil(N / n) from each of the n nodes, which is optimal. Nodes are ordered by their relative rank in their zone, so the sequence
 * alternates between zones and spreads sets across these failure domains too.
 *
 *     4 nodes in zones a a b b, 2 drives each, N = 4:   walk  a0.0 b0.0 a1.0 b1.0 | a0.1 b0.1 a1.1 b1.1
 *                                                             set 0               | set 1 (rotated by one)
 *
 * The result is computed once, written into status and TOML, and never recomputed by newer code.
 */
import { type Coding, codingOf, type Quorums, quorums, type Tolerance, tolerance } from './quorum.ts';

/** One drive: a node by its id, the drive by its place in that node's list. */
export type SlotAssignment = { readonly node: number; readonly drive: number };

export type ErasureSet = Coding & {
  /** Unique in the cluster, never reused. */
  readonly id: number;
  readonly pool: string;
  /** Share in placement. */
  readonly weight: number;
  /** Indexed by slot; the first `data` slots hold data shards. */
  readonly slots: readonly SlotAssignment[];
};

export type LayoutNode = { readonly id: number; readonly zone: string };

export type PoolLayoutInput = Coding & {
  readonly pool: string;
  readonly nodes: readonly LayoutNode[];
  /** Drives of each node; the same for all nodes of a pool. */
  readonly drivesPerNode: number;
  readonly weight: number;
  /** Sets get this id and the following ones. */
  readonly firstSetId: number;
};

/**
 * The sets of one pool. Deterministic, and independent of the order of `nodes`.
 *
 * Throws RangeError if the number of drives is not a multiple of the set size, or a node id is duplicated.
 */
export function layoutPool(input: PoolLayoutInput): ErasureSet[] {
  const size = input.data + input.parity;
  const drives = input.nodes.length * input.drivesPerNode;
  if (drives === 0 || drives % size !== 0) {
    throw new RangeError(
      `Cannot lay out pool ${input.pool}: ${input.nodes.length} nodes x ${input.drivesPerNode} drives = ${drives} drives ` +
        `do not fill whole sets of ${input.data}+${input.parity} = ${size}`,
    );
  }
  if (new Set(input.nodes.map((node) => node.id)).size !== input.nodes.length) {
    throw new RangeError(`Cannot lay out pool ${input.pool}: duplicate node id in ${input.nodes.map((node) => node.id).join(', ')}`);
  }
  const ordered = alternateZones(input.nodes);
  const walk: SlotAssignment[] = [];
  for (let drive = 0; drive < input.drivesPerNode; drive += 1) {
    for (const node of ordered) walk.push({ node: node.id, drive });
  }
  return Array.from({ length: drives / size }, (_, index) => ({
    id: input.firstSetId + index,
    pool: input.pool,
    ...codingOf(input),
    weight: input.weight,
    slots: rotate(walk.slice(index * size, (index + 1) * size), index % size),
  }));
}

/** A coding, and the drives that it is applied to. */
export type PlacedCoding = Coding & Pick<ErasureSet, 'slots'>;

export type SetDescription = {
  readonly quorums: Quorums;
  readonly tolerance: Tolerance;
  /** r: the most slots that one node has in the set. */
  readonly drivesPerNode: number;
};

/** What a set tolerates as it is laid out: quorums, and losses in drives and nodes. */
export function describeSet(set: PlacedCoding): SetDescription {
  const drivesPerNode = maximumPerNode(set.slots);
  return { quorums: quorums(set), tolerance: tolerance(set, drivesPerNode), drivesPerNode };
}

/** What all of these sets tolerate: of sets with one coding the one that has most slots on one node tolerates least. */
export function describeWorst(sets: readonly PlacedCoding[]): SetDescription {
  return sets.map(describeSet).reduce((left, right) => (right.drivesPerNode > left.drivesPerNode ? right : left));
}

/** r: the most slots that one node has among these. */
export function maximumPerNode(slots: readonly SlotAssignment[]): number {
  const counts = new Map<number, number>();
  for (const slot of slots) counts.set(slot.node, (counts.get(slot.node) ?? 0) + 1);
  return Math.max(0, ...counts.values());
}

/** Nodes by ((rank in zone) + 1/2) / (size of zone), so that each stretch of the walk meets zones in their proportion. */
function alternateZones(nodes: readonly LayoutNode[]): LayoutNode[] {
  const zones = Map.groupBy(
    nodes.toSorted((left, right) => left.id - right.id),
    (node) => node.zone,
  );
  const ranked = [...zones].flatMap(([zone, members]) =>
    members.map((node, rank) => ({ node, zone, place: (2 * rank + 1) / members.length })),
  );
  const walk = ranked.toSorted(
    (left, right) => left.place - right.place || (left.zone < right.zone ? -1 : left.zone > right.zone ? 1 : left.node.id - right.node.id),
  );
  return walk.map((entry) => entry.node);
}

/** Sets start at different nodes, so that data slots, which reads ask first, do not gather on the same ones. */
export function rotate<T>(items: readonly T[], by: number): T[] {
  return [...items.slice(by), ...items.slice(0, by)];
}
