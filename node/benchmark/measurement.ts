/** The results of all nodes for one step, and their totals. Pure. */
import { BATCH_KEYS, LARGE_BYTES, type Latencies, type Profile, SMALL_BYTES, type StepResult, type Transport } from './contract.ts';
import { isLarge, type Workload } from './options.ts';

/** A percentile is shown only if ten requests lie beyond it. */
export const MIN_REQUESTS = { p50: 20, p99: 1000 } as const;
export type Percentile = keyof typeof MIN_REQUESTS;

export type NodeResult = StepResult & {
  readonly profile: Profile;
  readonly threads: number;
  /** Those of its step. */
  readonly objects: number;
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
  /** For checkpoints and the shared object: parts. For listings: keys. */
  readonly objectsPerSecond: number;
  /** The number of latencies from which the percentiles are taken, however few. */
  readonly requests: number;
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

export function hasPercentile({ requests }: Pick<Totals, 'requests'>, percentile: Percentile): boolean {
  return requests >= MIN_REQUESTS[percentile];
}

export function isSmall(workload: Workload): boolean {
  return workload === 'small' || workload === 'batch';
}

/** A checkpoint is saved when the last node has saved its part. */
export function secondsOf({ workload, durationMs, nodes }: Measurement): number {
  return (workload === 'checkpoint' ? Math.max(1, ...nodes.map(({ load }) => load.elapsedMs)) : durationMs) / 1000;
}

function objectsOf({ workload }: Measurement, { load }: NodeResult): number {
  if (workload === 'list') return load.listedKeys ?? 0;
  return load.requests * (workload === 'batch' ? BATCH_KEYS : 1);
}

function objectBytes(workload: Workload): number {
  return isLarge(workload) ? LARGE_BYTES : SMALL_BYTES;
}

/** A listing transfers no objects. */
function ratesOf(workload: Workload, objects: number, seconds: number): Pick<Totals, 'bytesPerSecond' | 'objectsPerSecond'> {
  return { bytesPerSecond: workload === 'list' ? 0 : (objects * objectBytes(workload)) / seconds, objectsPerSecond: objects / seconds };
}

/** Those of one node's load generator, for as long as it ran. */
export function nodeRates(measurement: Measurement, node: NodeResult): Pick<Totals, 'bytesPerSecond' | 'objectsPerSecond'> {
  return ratesOf(measurement.workload, objectsOf(measurement, node), secondsOf({ ...measurement, nodes: [node] }));
}

/** The size of all objects that it read from, listed or wrote. */
export function dataBytesOf({ workload, nodes }: Measurement): number {
  const owners = workload === 'shared' ? nodes.slice(0, 1) : nodes;
  return sumOf(owners, ({ load, objects }) => (workload === 'checkpoint' ? load.written : objects)) * objectBytes(workload);
}

export function totalsOf(measurement: Measurement): Totals {
  const { workload, transport, streams, nodes } = measurement;
  const seconds = secondsOf(measurement);
  const histograms = nodes.map(({ load }) => load.latencies);
  const objects = sumOf(nodes, (node) => objectsOf(measurement, node));
  return {
    workload,
    transport,
    concurrency: streams,
    seconds,
    ...ratesOf(workload, objects, seconds),
    requests: sumOf(histograms.flat(), ([, count]) => count),
    p50Us: quantileUs(histograms, 0.5),
    p99Us: quantileUs(histograms, 0.99),
    p999Us: quantileUs(histograms, 0.999),
    nodeCpuSeconds: sumOf(nodes, ({ usage }) => usage.cpuSeconds),
    generatorCpuSeconds: sumOf(nodes, ({ load }) => load.cpuSeconds),
    errors: sumOf(nodes, ({ load }) => load.errors),
    retries: sumOf(nodes, ({ load }) => load.retries),
  };
}
