/** The busiest users and buckets of a cluster, and how they are written. Pure. */
import { count } from './count.ts';
import { printable } from './escape.ts';
import { describeLimit } from './rate-limit.ts';
import { formatSize } from './size.ts';
import { textTable } from './table.ts';

export const LOAD_PERIOD_SECONDS = 10;

/** The S3 requests of a user or a bucket on all nodes. */
export type LoadRates = {
  /** Includes the refusals. */
  readonly requestsPerSecond: number;
  readonly readBytesPerSecond: number;
  readonly writeBytesPerSecond: number;
  /** Responses with 503 SlowDown, from a rate limit or from overload. */
  readonly refusalsPerSecond: number;
  readonly requestsPerSecondLimit?: number;
  readonly bytesPerSecondLimit?: number;
  /** Some nodes have more users or buckets than they report, so that the rates are extrapolated. */
  readonly isEstimate?: boolean;
};

export type Principal = {
  readonly kind: 'user' | 'role' | 'root' | 'anonymous';
  /** Empty for root and anonymous requests. */
  readonly name: string;
};

/** An OpenLakeUser. `name` is absent if the IAM user's name is too short to contain it. */
export type UserResource = { readonly namespace: string; readonly name?: string };

export type UserLoad = Principal & LoadRates & { readonly resource?: UserResource };
export type BucketLoad = LoadRates & { readonly name: string };

export type LoadSummary = {
  readonly periodSeconds: number;
  /** Nodes whose load is missing, because they did not respond. */
  readonly missingNodes: number;
  /** In turn the next by requests, by bytes and by refusals. */
  readonly users: readonly UserLoad[];
  readonly buckets: readonly BucketLoad[];
  /** Some users or roles are left out, because the caller may not list them. */
  readonly hasHiddenUsers?: boolean;
};

/** Parses the data plane's name of a principal: `root`, `anonymous`, `user NAME` or `role NAME`. */
export function principalOf(who: string): Principal {
  if (who === 'root' || who === 'anonymous') return { kind: who, name: '' };
  return { kind: who.startsWith('role ') ? 'role' : 'user', name: who.replace(/^(user|role) /, '') };
}

/** IAM names contain neither parentheses nor slashes, so no two principals have the same label. */
export function principalLabel({ kind, name }: Principal): string {
  if (kind === 'user') return name;
  return kind === 'role' ? `role/${name}` : `(${kind})`;
}

export const resourceLabel = ({ namespace, name = '*' }: UserResource): string => `${namespace}/${name}`;

/** With one decimal where that matters. */
export function formatRate(perSecond: number): string {
  return perSecond.toLocaleString('en-US', { maximumFractionDigits: perSecond < 10 ? 1 : 0 });
}

/** Empty without a limit. */
export function limitOf({ requestsPerSecondLimit, bytesPerSecondLimit }: LoadRates): string {
  return describeLimit({ requestsPerSecond: requestsPerSecondLimit, bytesPerSecond: bytesPerSecondLimit });
}

/** Such as "last 10 seconds", and what is missing. */
export function describeLoadPeriod({ periodSeconds, missingNodes }: LoadSummary): string {
  const missing = missingNodes === 0 ? '' : ` (not counted: ${count(missingNodes, 'node')} without a response)`;
  return `last ${count(periodSeconds, 'second')}${missing}`;
}

const TITLES = ['REQUESTS/S', 'READ/S', 'WRITE/S', 'REFUSALS/S', 'RATE LIMIT'];

/** A section for a terminal, after an empty line. Nothing for an idle cluster. */
export function loadLines(summary: LoadSummary | undefined): string[] {
  if (summary === undefined || summary.users.length + summary.buckets.length === 0) return [];
  const { users, buckets } = summary;
  const hasResources = users.some(({ resource }) => resource !== undefined);
  const userRows = users.map((user) => [
    principalLabel(user),
    ...cellsOf(user),
    user.resource === undefined ? '' : resourceLabel(user.resource),
  ]);
  const bucketRows = buckets.map((bucket) => [bucket.name, ...cellsOf(bucket)]);
  // One table, so that the columns of both parts are aligned.
  const rows = [
    ...(users.length === 0 ? [] : [['USER', ...TITLES, hasResources ? 'OPENLAKEUSER' : ''], ...userRows]),
    ...(buckets.length === 0 ? [] : [['BUCKET', ...TITLES], ...bucketRows]),
  ];
  const lines = textTable(rows.map((row) => row.map(printable))).split('\n');
  return ['', `Busiest users and buckets, ${describeLoadPeriod(summary)}:`, ...lines.map((line) => `  ${line}`)];
}

function cellsOf(rates: LoadRates): string[] {
  const cell = (value: number, format: (value: number) => string): string =>
    value === 0 ? '-' : `${rates.isEstimate === true ? '~' : ''}${format(value)}`;
  return [
    cell(rates.requestsPerSecond, formatRate),
    cell(rates.readBytesPerSecond, formatSize),
    cell(rates.writeBytesPerSecond, formatSize),
    cell(rates.refusalsPerSecond, formatRate),
    limitOf(rates) || '-',
  ];
}
