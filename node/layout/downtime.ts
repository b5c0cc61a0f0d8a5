/**
 * The probability that some erasure set has no write quorum, if each node is down with the same probability and independently.
 *
 * Sets that share nodes fail together, so their probabilities cannot be multiplied. The nodes are decided one after the other, with the
 * probability of each combination of slots that the undecided sets have lost so far.
 */
import type { PlacedCoding } from './layout.ts';
import { quorums } from './quorum.ts';

/** Sets that overlap in a long ring have too many combinations. Groups of nodes that share all their sets have a few. */
const MAX_COMBINATIONS = 5000;

export type Downtime = { readonly share: number; readonly isUpperBound: boolean };

/** A set as its number of slots on each node, and how many it can spare. */
type Exposure = { readonly slots: ReadonlyMap<number, number>; readonly spare: number };

/** Probabilities by the number of slots that each open set can still spare, one character a set. */
type Combinations = ReadonlyMap<string, number>;

export function downtimeOf(sets: readonly PlacedCoding[], nodeDown: number): Downtime {
  const distinct = new Map(sets.map(exposureOf).map((set) => [JSON.stringify([set.spare, ...set.slots]), set]));
  return bounded([...distinct.values()], nodeDown);
}

function exposureOf(set: PlacedCoding): Exposure {
  const { size, write } = quorums(set);
  const nodes = set.slots.map(({ node }) => node).toSorted((left, right) => left - right);
  return { slots: new Map(nodes.map((node) => [node, nodes.filter((other) => other === node).length])), spare: size - write };
}

/** That one set is up only makes it likelier that another is (Harris inequality), so halves taken as independent give an upper bound. */
function bounded(sets: readonly Exposure[], nodeDown: number): Downtime {
  const ordered = byOverlap(sets);
  const share = exact(ordered, nodeDown);
  if (share !== undefined) return { share, isUpperBound: false };
  const half = Math.floor(ordered.length / 2);
  const [first, second] = [bounded(ordered.slice(0, half), nodeDown).share, bounded(ordered.slice(half), nodeDown).share];
  return { share: first + second - first * second, isUpperBound: true };
}

/** Begins at the end of a chain of sets, and continues with the set that shares most nodes with those before, so that few are open at once. */
function byOverlap(sets: readonly Exposure[]): Exposure[] {
  const uses = Map.groupBy(sets.flatMap(nodesOf), (node) => node);
  const crowding = new Map(sets.map((set) => [set, nodesOf(set).reduce((sum, node) => sum + (uses.get(node)?.length ?? 0), 0)]));
  const waiting = sets.toSorted((left, right) => (crowding.get(left) ?? 0) - (crowding.get(right) ?? 0));
  const seen = new Set<number>();
  return sets.flatMap(() => {
    const shared = waiting.map((set) => nodesOf(set).filter((node) => seen.has(node)).length);
    const next = waiting.splice(shared.indexOf(Math.max(...shared)), 1);
    for (const node of next.flatMap(nodesOf)) seen.add(node);
    return next;
  });
}

function nodesOf({ slots }: Exposure): number[] {
  return [...slots.keys()];
}

/** Undefined if there are too many combinations. */
function exact(sets: readonly Exposure[], nodeDown: number): number | undefined {
  const undecided = new Set(sets.flatMap(nodesOf));
  let open: readonly Exposure[] = [];
  let combinations: Combinations = new Map([['', 1]]);
  let failed = 0;
  for (const node of undecided) {
    undecided.delete(node);
    const involved = [...new Set([...open, ...sets.filter(({ slots }) => slots.has(node))])];
    const opened = involved.slice(open.length).map(({ spare }) => spare);
    const losses = involved.map(({ slots }) => slots.get(node) ?? 0);
    const staysOpen = involved.map((set) => nodesOf(set).some((other) => undecided.has(other)));
    const next = new Map<string, number>();
    const add = (spares: readonly number[], probability: number): void => {
      const key = String.fromCharCode(...spares.filter((_, index) => staysOpen[index]));
      next.set(key, (next.get(key) ?? 0) + probability);
    };
    for (const [key, probability] of combinations) {
      const spares = [...Buffer.from(key), ...opened];
      add(spares, probability * (1 - nodeDown));
      const left = spares.map((spare, index) => spare - (losses[index] ?? 0));
      if (left.every((spare) => spare >= 0)) add(left, probability * nodeDown);
      else failed += probability * nodeDown;
    }
    if (next.size > MAX_COMBINATIONS) return undefined;
    [combinations, open] = [next, involved.filter((_, index) => staysOpen[index])];
  }
  return failed;
}
