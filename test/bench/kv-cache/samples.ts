/** The rows of `npm run bench:kv-cache`, and the evidence that a sample took the path of its row. */
import type { Traffic } from './buckets.ts';
import type { Answer } from './engines.ts';

export type Row = 'computed' | 'miss' | 'prefix' | 'openlake' | 'lmcache';

/** `reads` and `readBytes` are those of the engine's bucket during the request. */
export type Sample = Answer & Pick<Traffic, 'reads' | 'readBytes'>;

/** Rows that are compared have equally many samples, and those with the same index were taken one after the other. */
export type Samples = Readonly<Record<Row, readonly Sample[]>>;

export const LABELS: Readonly<Record<Row, string>> = {
  computed: 'computed, no connector',
  miss: 'computed, a miss of the connector',
  prefix: "vLLM's prefix cache",
  openlake: 'loaded by the connector',
  lmcache: 'loaded by LMCache from MinIO',
};

/** Attention sums in another order if the last token is computed alone. */
const LOG_PROBABILITY_TOLERANCE = 0.01;

type Expected = { readonly tokens: number; readonly bytes: number; readonly computed: Answer };

/** Undefined if the sample belongs in the row. */
export function whyNotIn(row: Row, sample: Sample, { tokens, bytes, computed }: Expected): string | undefined {
  const isLoad = row === 'openlake' || row === 'lmcache';
  const cachedTokens = isLoad || row === 'prefix' ? tokens : 0;
  if (sample.cachedTokens !== cachedTokens) return `${sample.cachedTokens} tokens were cached, expected ${cachedTokens}`;
  if (isLoad && sample.readBytes < bytes) return `the bucket served ${sample.readBytes} bytes, expected at least ${bytes}`;
  if (!isLoad && sample.reads > 0) return `the bucket served ${sample.reads} reads, expected none`;
  if (sample.token !== computed.token) return `the token is ${sample.token}, expected ${computed.token}`;
  if (!(Math.abs(sample.logProbability - computed.logProbability) <= LOG_PROBABILITY_TOLERANCE)) {
    return `the token's log probability is ${sample.logProbability}, expected ${computed.logProbability}`;
  }
  return undefined;
}
