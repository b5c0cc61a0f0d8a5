/** Chooses the concurrency of each step of small reads: up to the highest rate, then towards the highest rate within the latency target. Pure. */
import { hasPercentile, highest, type Totals } from './measurement.ts';

export const TARGET_P99_US = 1000;

const GROWTH = 4;
/** With less gain from four times the load, the cluster is saturated. */
const MIN_GAIN = 1.1;
/** The search ends when the concurrencies within and beyond the target are this close. */
const RESOLUTION = 1.25;

type Point = Pick<Totals, 'concurrency' | 'objectsPerSecond' | 'requests' | 'p99Us' | 'errors'>;

export function meetsTarget({ objectsPerSecond, p99Us, errors }: Point): boolean {
  return objectsPerSecond > 0 && errors === 0 && p99Us <= TARGET_P99_US;
}

/** The fastest step that meets the target with enough requests to tell. Nothing is interpolated. */
export function bestWithinTarget<Measured extends Point>(points: readonly Measured[]): Measured | undefined {
  const within = points.filter((point) => meetsTarget(point) && hasPercentile(point, 'p99'));
  return highest(within, ({ objectsPerSecond }) => objectsPerSecond);
}

/** Undefined: the sweep is complete. */
export function nextConcurrency(points: readonly Point[], most: number): number | undefined {
  const sorted = points.toSorted((left, right) => left.concurrency - right.concurrency);
  const top = sorted.at(-1);
  if (top === undefined) return 1;
  const before = Math.max(0, ...sorted.slice(0, -1).map(({ objectsPerSecond }) => objectsPerSecond));
  const gains = top.errors === 0 && top.objectsPerSecond > before * MIN_GAIN;
  if (top.concurrency < most && (gains || meetsTarget(top))) return Math.min(most, top.concurrency * GROWTH);
  const low = sorted.findLast(meetsTarget)?.concurrency;
  const high = sorted.find(({ concurrency }) => concurrency > (low ?? Infinity))?.concurrency;
  if (low === undefined || high === undefined || high - low < 2 || high / low <= RESOLUTION) return undefined;
  return Math.max(low + 1, Math.round(Math.sqrt(low * high)));
}
