/** Describes the fault tolerance of a layout, for users who choose set size and parity themselves. */
import { count } from '../text/count.ts';
import { describeWorst, type ErasureSet } from './layout.ts';
import { type Coding, quorums } from './quorum.ts';

export type Losses = {
  /** The layout, and the failures that it tolerates. */
  readonly summary: readonly string[];
  /** What the user should know before the cluster holds data. */
  readonly warnings: readonly string[];
};

/** Sentences about a cluster whose sets all have one coding. */
export function describeLosses(sets: readonly ErasureSet[]): Losses {
  const [set] = sets;
  if (set === undefined) return { summary: [], warnings: [] };
  const { data, parity } = set;
  const size = data + parity;
  const nodes = new Set(sets.flatMap((one) => one.slots.map((slot) => slot.node))).size;
  const { tolerance, drivesPerNode } = describeWorst(sets);
  const { writesLose, readsLose } = tolerance;
  const summary = [
    `${count(sets.length * size, 'disk')} of ${count(nodes, 'node')} in ${count(sets.length, 'set')} of ${data} data + ${parity} parity shards`,
    `${Math.round((100 * data) / size)} % of the raw capacity is usable, the rest holds parity`,
    `writes tolerate the loss of: ${tolerated(writesLose)}`,
    `reads tolerate the loss of: ${tolerated(readsLose)}`,
    ...(set.writeQuorum === undefined ? [] : [describeWriteQuorum(set)]),
  ];
  if (writesLose.nodes > 0) return { summary, warnings: [] };
  const stops = readsLose.nodes > 0 ? 'writes stop' : 'reads and writes stop';
  const why = nodes === 1 ? 'all disks are on one node' : `up to ${drivesPerNode} of the ${size} disks of a set are on one node`;
  return { summary, warnings: [`${stops} while a node is down: ${why}, with ${count(parity, 'parity shard')}`] };
}

/** The price of a write quorum below the default. */
export function describeWriteQuorum(coding: Coding): string {
  const { write } = quorums(coding);
  return `with a write quorum of ${write}, a new object may survive the loss of only ${count(write - coding.data, 'drive')} until it is healed`;
}

function tolerated({ nodes, drives }: { readonly nodes: number; readonly drives: number }): string {
  if (drives === 0) return 'nothing';
  return `${nodes === 0 ? '' : `${count(nodes, 'node')}, or `}${count(drives, 'disk')} of each set`;
}
