/**
 * Quorums of an erasure set, and what they tolerate.
 *
 * With k data and m parity shards on N = k + m slots, a write is acknowledged by W slots, any M = N - W + 1 answers meet
 * every acknowledged write, and a read asks R = max(k, M). Losing a node costs up to r slots of a set, where r is the most
 * drives that one node has in it, so tolerances in nodes follow from those in drives.
 */

/** k and m of a set, and its choice of W. None of them ever changes. */
export type Coding = {
  readonly data: number;
  readonly parity: number;
  /** Absent: the default. */
  readonly writeQuorum?: number;
  /** Keeps a set of a node's configuration from passing for one with the default. `layoutOf` converts it. */
  readonly write_quorum?: never;
};

export type Quorums = {
  /** N: slots of the set. */
  readonly size: number;
  /** W: slots that must accept a write before it is acknowledged. */
  readonly write: number;
  /** M: answers that meet every acknowledged write (HEAD, LIST, prepare). */
  readonly meet: number;
  /** R: answers that a read of data needs. */
  readonly read: number;
};

export type Tolerance = {
  readonly writesLose: { readonly drives: number; readonly nodes: number };
  readonly readsLose: { readonly drives: number; readonly nodes: number };
  /** Shards to spare of a version that only W slots took. */
  readonly spareShards: number;
};

/** Only the coding of a set. */
export function codingOf({ data, parity, writeQuorum }: Coding): Coding {
  return { data, parity, ...(writeQuorum !== undefined && { writeQuorum }) };
}

type Shards = Pick<Coding, 'data' | 'parity'>;

/** max(N - ceil(m/2), floor(N/2) + 1): a write has half of the parity to spare. */
export function defaultWriteQuorum({ data, parity }: Shards): number {
  return Math.max(data + Math.floor(parity / 2), Math.floor((data + parity) / 2) + 1);
}

/** The smallest majority with which a write has a shard to spare. Only with four or more parity shards is it below the default. */
export function minimalWriteQuorum({ data, parity }: Shards): number {
  return Math.max(data + 1, Math.floor((data + parity) / 2) + 1);
}

/** The coding of a pool. It names no write quorum unless that is below the default, so that equal layouts have equal hashes. */
export function chooseCoding({ data, parity }: Shards, isMinimal: boolean): Coding {
  const writeQuorum = minimalWriteQuorum({ data, parity });
  return isMinimal && writeQuorum < defaultWriteQuorum({ data, parity }) ? { data, parity, writeQuorum } : { data, parity };
}

/** `12+4`, or `12+4 (write quorum 13)`. */
export function describeCoding({ data, parity, writeQuorum }: Coding): string {
  return `${data}+${parity}${writeQuorum === undefined ? '' : ` (write quorum ${writeQuorum})`}`;
}

/** M = N - W + 1, R = max(k, M). */
export function quorums(coding: Coding): Quorums {
  const size = coding.data + coding.parity;
  const write = coding.writeQuorum ?? defaultWriteQuorum(coding);
  const meet = size - write + 1;
  return { size, write, meet, read: Math.max(coding.data, meet) };
}

/** Slots with data that a blank drive needs: k to rebuild from, and the ownership quorum (protocol.md, "Slot ownership"). */
export function slotsToRebuild({ data, parity }: Coding): number {
  return Math.max(data, Math.ceil((data + parity) / 2));
}

/** What a set survives; `drivesPerNode` is r, the most slots of the set on one node. */
export function tolerance(coding: Coding, drivesPerNode: number): Tolerance {
  const { size, write, read } = quorums(coding);
  return {
    writesLose: { drives: size - write, nodes: Math.floor((size - write) / drivesPerNode) },
    readsLose: { drives: size - read, nodes: Math.floor((size - read) / drivesPerNode) },
    spareShards: write - coding.data,
  };
}

/** Largest set that the default choice considers. */
const MAX_DEFAULT_SIZE = 16;

/** From this many nodes on, a second node is likely to be down while the first is replaced. */
const LARGE_POOL_NODES = 16;
/** Parity 4 would cost smaller sets more than a third of their capacity. */
const LARGE_SET_SIZE = 12;
const LARGE_POOL_PARITY = 4;

/** The default coding of a new pool: `minimalCoding`, with enough parity in large pools that writes tolerate two node failures. */
export function defaultCoding(nodes: number, drivesPerNode: number): Coding | undefined {
  const minimal = minimalCoding(nodes, drivesPerNode);
  if (minimal === undefined || nodes < LARGE_POOL_NODES) return minimal;
  const size = minimal.data + minimal.parity;
  return size < LARGE_SET_SIZE ? minimal : { data: size - LARGE_POOL_PARITY, parity: LARGE_POOL_PARITY };
}

/**
 * The most space-efficient coding of a pool of `nodes` with `drivesPerNode` drives each.
 * Stored pools of release 0.1.0 have it as their default.
 *
 * For each set size up to 16 that divides the number of drives, takes the smallest parity of at least 2 with which writes tolerate the loss
 * of one node. A version that is stored on only W slots may be unreadable after the loss of a further node; a rolling restart waits until
 * it is healed (docs/internals/decisions/0008). Picks the candidate with the most usable capacity, then the larger. Undefined if there is
 * none (one or two nodes): the user must then set the numbers explicitly, and so accept the lower fault tolerance.
 */
export function minimalCoding(nodes: number, drivesPerNode: number): Coding | undefined {
  const drives = nodes * drivesPerNode;
  let best: Coding | undefined;
  for (let size = 3; size <= Math.min(MAX_DEFAULT_SIZE, drives); size += 1) {
    if (drives % size !== 0) continue;
    const coding = smallestParity(size, Math.ceil(size / nodes));
    if (coding !== undefined && (best === undefined || isBetter(coding, best))) best = coding;
  }
  return best;
}

function smallestParity(size: number, drivesPerNode: number): Coding | undefined {
  for (let parity = 2; parity < size; parity += 1) {
    const coding = { data: size - parity, parity };
    if (tolerance(coding, drivesPerNode).writesLose.nodes >= 1) return coding;
  }
  return undefined;
}

function isBetter(candidate: Coding, best: Coding): boolean {
  const candidateSize = candidate.data + candidate.parity;
  const bestSize = best.data + best.parity;
  // Usable shares compared as cross products, so that 2/4 and 4/8 are equal.
  const gain = candidate.data * bestSize - best.data * candidateSize;
  return gain > 0 || (gain === 0 && candidateSize > bestSize);
}
