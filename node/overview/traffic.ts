/** Turns request counters into intervals, and merges the intervals of all nodes into one series. Pure. */
import type { TrafficPoint } from '../cluster-api/contract.ts';
import type { EngineStatus } from '../engine/addon.ts';
import type { Interval } from './report.ts';

export const STEP_MS = 2_000;
export const HISTORY_MS = 300_000;

/** Probes, preflights and the cluster API, so that watching an idle cluster shows no traffic. */
const NOT_TRAFFIC = new Set(['Live', 'Preflight', 'Refused', 'GetClusterStatus', 'ListBucketUsage', 'GetPermissions']);
/** The steps of operations on linked buckets take seconds by design. */
const LINK_STEP = /^(Flush|Sync|Warm|Evict|Verify|Delete)BucketRemote$/;
/** All operations of the control plane share these counters. Their bodies are not object data. */
const CONTROL = 'Control';

export type Totals = {
  readonly atMs: number;
  readonly readBytes: number;
  readonly writeBytes: number;
  readonly errors: number;
  readonly latencies: readonly (readonly [boundUs: number, requests: number])[];
};

export function sum<Item>(items: readonly Item[], of: (item: Item) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}

export function totalsOf({ operations, latencies }: Pick<EngineStatus, 'operations' | 'latencies'>, atMs: number): Totals {
  const counted = operations.filter(({ name }) => !NOT_TRAFFIC.has(name));
  const data = counted.filter(({ name }) => name !== CONTROL);
  const histograms = latencies.operations.filter(({ operation }) => !NOT_TRAFFIC.has(operation) && !LINK_STEP.test(operation));
  // The last bucket has no bound, and JSON has no infinity.
  const boundsUs = [...latencies.boundsUs, 2 * (latencies.boundsUs.at(-1) ?? 0)];
  return {
    atMs,
    readBytes: sum(data, ({ responseBytes }) => responseBytes),
    writeBytes: sum(data, ({ requestBytes }) => requestBytes),
    errors: sum(counted, ({ errors }) => errors),
    latencies: boundsUs.map((boundUs, bucket) => [boundUs, sum(histograms, ({ buckets }) => buckets[bucket] ?? 0)]),
  };
}

/** Counters fall when a data plane thread is lost. That interval counts as idle. */
export function intervalBetween(before: Totals, now: Totals): Interval {
  const rise = (of: (totals: Totals) => number): number => Math.max(0, of(now) - of(before));
  const latencies = now.latencies
    .map(([boundUs], bucket): [number, number] => [boundUs, rise((totals) => totals.latencies[bucket]?.[1] ?? 0)])
    .filter(([, requests]) => requests > 0);
  const requests = sum(latencies, ([, count]) => count);
  const errors = rise((totals) => totals.errors);
  return {
    startMs: before.atMs,
    endMs: now.atMs,
    readBytes: rise((totals) => totals.readBytes),
    writeBytes: rise((totals) => totals.writeBytes),
    errors: Math.min(errors, requests),
    latencies,
  };
}

type Step = { readBytes: number; writeBytes: number; errors: number; readonly latencies: Map<number, number> };

/**
 * One point for each step that ends by `untilMs`. Nodes sample at different moments, so an interval is divided among the steps that it
 * overlaps. `wallOffsetMs` converts the intervals' clock to the time of day.
 */
export function mergeTraffic(
  intervals: readonly Interval[],
  { untilMs, wallOffsetMs }: { readonly untilMs: number; readonly wallOffsetMs: number },
): TrafficPoint[] {
  const end = Math.floor(untilMs / STEP_MS);
  const oldestMs = intervals.reduce((oldest, { startMs }) => Math.min(oldest, startMs), untilMs);
  const first = Math.max(end - HISTORY_MS / STEP_MS, Math.ceil(oldestMs / STEP_MS));
  const steps = Array.from(
    { length: Math.max(0, end - first) },
    (): Step => ({ readBytes: 0, writeBytes: 0, errors: 0, latencies: new Map() }),
  );
  for (const interval of intervals) {
    const { startMs, endMs } = interval;
    for (let number = Math.max(first, Math.floor(startMs / STEP_MS)); number < end && number * STEP_MS < endMs; number += 1) {
      const overlapMs = Math.min(endMs, (number + 1) * STEP_MS) - Math.max(startMs, number * STEP_MS);
      const step = steps[number - first];
      if (step !== undefined && overlapMs > 0) add(step, interval, overlapMs / (endMs - startMs));
    }
  }
  return steps.map((step, index) => pointOf(step, Math.round((first + index + 1) * STEP_MS + wallOffsetMs)));
}

function add(step: Step, interval: Interval, share: number): void {
  step.readBytes += share * interval.readBytes;
  step.writeBytes += share * interval.writeBytes;
  step.errors += share * interval.errors;
  for (const [boundUs, requests] of interval.latencies) step.latencies.set(boundUs, (step.latencies.get(boundUs) ?? 0) + share * requests);
}

function pointOf({ readBytes, writeBytes, errors, latencies }: Step, timeMs: number): TrafficPoint {
  const seconds = STEP_MS / 1000;
  const histogram = [...latencies].toSorted(([left], [right]) => left - right);
  return {
    timeMs,
    readBytesPerSecond: Math.round(readBytes / seconds),
    writeBytesPerSecond: Math.round(writeBytes / seconds),
    requestsPerSecond: sum(histogram, ([, requests]) => requests) / seconds,
    errorsPerSecond: errors / seconds,
    p50Ms: percentileMs(histogram, 0.5),
    p99Ms: percentileMs(histogram, 0.99),
  };
}

/** Interpolates within the bucket. Empty buckets are not sent, so one is taken to begin at half its bound, or at the bound before it. */
function percentileMs(histogram: Totals['latencies'], fraction: number): number | null {
  let rank = fraction * sum(histogram, ([, requests]) => requests);
  let previousUs = 0;
  for (const [boundUs, requests] of histogram) {
    const lowerUs = Math.max(previousUs, boundUs / 2);
    if (rank <= requests) return Math.round(lowerUs + ((boundUs - lowerUs) * rank) / requests) / 1000;
    rank -= requests;
    previousUs = boundUs;
  }
  return null;
}

/** A node's throughput in its last interval. */
export function latestRates(traffic: readonly Interval[]): Pick<TrafficPoint, 'readBytesPerSecond' | 'writeBytesPerSecond'> {
  const { startMs = 0, endMs = 0, readBytes = 0, writeBytes = 0 } = traffic.at(-1) ?? {};
  const seconds = Math.max(1, endMs - startMs) / 1000;
  return { readBytesPerSecond: Math.round(readBytes / seconds), writeBytesPerSecond: Math.round(writeBytes / seconds) };
}
