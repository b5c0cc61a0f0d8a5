/** The results of all nodes for one step, and their totals. Pure. */
import { BATCH_KEYS, LARGE_BYTES, type Latencies, type Profile, SMALL_BYTES, type StepResult, type Transport } from './contract.ts';
import type { Workload } from './options.ts';

export type NodeResult = StepResult & {
  readonly profile: Profile;
  readonly threads: number;
  /** The node ID of each endpoint of its step. */
  readonly targets: readonly number[];
};

export type Measurement = {
  readonly workload: Workload;
  readonly transport: Transport;
  /** On each node. */
  readonly streams: number;
  readonly durationMs: number;
  readonly nodes: readonly NodeResult[];
};

export type Totals = {
  readonly workload: Workload;
  readonly transport: Transport;
  /** Requests in flight on each node. */
  readonly concurrency: number;
  readonly seconds: number;
  readonly bytesPerSecond: number;
  /** For checkpoints: parts. */
  readonly objectsPerSecond: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
  /** Of all storage nodes, and of all load generators. */
  readonly nodeCpuSeconds: number;
  readonly generatorCpuSeconds: number;
  readonly errors: number;
  readonly retries: number;
};

export function sumOf<Item>(items: readonly Item[], valueOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + valueOf(item), 0);
}

/** The first of the items with the highest value. */
export function highest<Item>(items: readonly Item[], valueOf: (item: Item) => number): Item | undefined {
  return items.reduce<Item | undefined>((best, item) => (best === undefined || valueOf(item) > valueOf(best) ? item : best), undefined);
}

/** The latency that this share of all requests in the histograms does not exceed. 0 without requests. */
export function quantileUs(histograms: readonly Latencies[], quantile: number): number {
  const buckets = histograms.flat().toSorted(([left], [right]) => left - right);
  let left = Math.ceil(sumOf(buckets, ([, count]) => count) * quantile);
  return buckets.find(([, count]) => (left -= count) <= 0)?.[0] ?? 0;
}

export function isSmall(workload: Workload): boolean {
  return workload === 'small' || workload === 'batch';
}

/** A checkpoint is saved when the last node has saved its part. */
export function secondsOf({ workload, durationMs, nodes }: Measurement): number {
  return (workload === 'checkpoint' ? Math.max(1, ...nodes.map(({ load }) => load.elapsedMs)) : durationMs) / 1000;
}

function objectsOf({ workload }: Measurement, { load }: NodeResult): number {
  return load.requests * (workload === 'batch' ? BATCH_KEYS : 1);
}

function bytesOf(measurement: Measurement, node: NodeResult): number {
  return objectsOf(measurement, node) * (isSmall(measurement.workload) ? SMALL_BYTES : LARGE_BYTES);
}

/** The throughput of one node's load generator, for as long as it ran. */
export function nodeBytesPerSecond(measurement: Measurement, node: NodeResult): number {
  return bytesOf(measurement, node) / secondsOf({ ...measurement, nodes: [node] });
}

export function totalsOf(measurement: Measurement): Totals {
  const { workload, transport, streams, nodes } = measurement;
  const seconds = secondsOf(measurement);
  const histograms = nodes.map(({ load }) => load.latencies);
  return {
    workload,
    transport,
    concurrency: streams,
    seconds,
    bytesPerSecond: sumOf(nodes, (node) => bytesOf(measurement, node)) / seconds,
    objectsPerSecond: sumOf(nodes, (node) => objectsOf(measurement, node)) / seconds,
    p50Us: quantileUs(histograms, 0.5),
    p99Us: quantileUs(histograms, 0.99),
    p999Us: quantileUs(histograms, 0.999),
    nodeCpuSeconds: sumOf(nodes, ({ usage }) => usage.cpuSeconds),
    generatorCpuSeconds: sumOf(nodes, ({ load }) => load.cpuSeconds),
    errors: sumOf(nodes, ({ load }) => load.errors),
    retries: sumOf(nodes, ({ load }) => load.retries),
  };
}
