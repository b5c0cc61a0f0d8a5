/** Merges the nodes' reports of load into the busiest users and buckets of the cluster. Pure. */
import { LOAD_PERIOD_SECONDS, type LoadRates, type LoadSummary, principalOf } from '../../text/load-summary.ts';
import type { LoadReport, ReportedLoad } from '../report.ts';
import { addCounts, busiest, type Counts, NO_COUNTS } from './counts.ts';

/** Room for the first three by each measure. */
export const MAX_SHOWN = 10;
/** Fewer requests without bytes or refusals are not a load, such as the operator's checks of an idle cluster. */
const MINIMUM_REQUESTS_PER_SECOND = 0.5;

type Part = ReportedLoad & { readonly seconds: number };
/** Its counts are per second. */
type Merged = Counts & { readonly name: string; readonly parts: readonly Part[] };

/** `nodes` has each node's report, or undefined if it has no current one. */
export function mergeLoad(nodes: readonly (LoadReport | undefined)[]): LoadSummary {
  const reports = nodes.filter((report) => report !== undefined);
  const busiestOf = (kind: 'users' | 'buckets'): Merged[] => {
    const parts = reports.flatMap((report) => report[kind].map((load): Part => ({ ...load, seconds: report.seconds })));
    const merged = [...Map.groupBy(parts, ({ name }) => name)].map(([name, own]) => ({ name, parts: own, ...estimate(own) }));
    return busiest(merged.filter(isNotable), MAX_SHOWN);
  };
  return {
    periodSeconds: LOAD_PERIOD_SECONDS,
    missingNodes: nodes.length - reports.length,
    users: busiestOf('users').map((user) => Object.assign(principalOf(user.name), ratesOf(user))),
    buckets: busiestOf('buckets').map((bucket) => Object.assign({ name: bucket.name }, ratesOf(bucket))),
  };
}

/** The largest weight is not applied, so that a light user whom one node happened to sample does not look busy. */
function estimate(parts: readonly Part[]): Counts {
  return parts
    .toSorted((left, right) => (right.weight ?? 1) - (left.weight ?? 1))
    .reduce((total, part, index) => addCounts(total, part, (index === 0 ? 1 : (part.weight ?? 1)) / part.seconds), NO_COUNTS);
}

function isNotable({ requests, readBytes, writeBytes, refusals }: Counts): boolean {
  return requests >= MINIMUM_REQUESTS_PER_SECOND || readBytes + writeBytes + refusals > 0;
}

function ratesOf({ requests, readBytes, writeBytes, refusals, parts }: Merged): LoadRates {
  // Nodes differ only for a few seconds after a limit has changed.
  const requestsPerSecondLimit = parts.find((part) => part.requestsPerSecondLimit !== undefined)?.requestsPerSecondLimit;
  const bytesPerSecondLimit = parts.find((part) => part.bytesPerSecondLimit !== undefined)?.bytesPerSecondLimit;
  return {
    requestsPerSecond: Number(requests.toFixed(2)),
    readBytesPerSecond: Math.ceil(readBytes),
    writeBytesPerSecond: Math.ceil(writeBytes),
    refusalsPerSecond: Number(refusals.toFixed(2)),
    ...(requestsPerSecondLimit !== undefined && { requestsPerSecondLimit }),
    ...(bytesPerSecondLimit !== undefined && { bytesPerSecondLimit }),
    ...(parts.some(({ weight }) => weight !== undefined) && { isEstimate: true }),
  };
}
