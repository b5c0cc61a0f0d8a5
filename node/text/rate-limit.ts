/** A rate limit of a user, a role or a bucket: its valid values, its stored lines, and how it is shown. */
import type { Line } from './lines.ts';
import { readWholeNumber } from './number.ts';
import { formatSize, readSize } from './size.ts';

/** An absent rate is not limited. */
export type RateLimit = { readonly requestsPerSecond?: number | undefined; readonly bytesPerSecond?: number | undefined };

/** Who has limited a user or role. Each source has a limit of its own, so that none can lift another's. */
export const RATE_LIMIT_SOURCES = ['Administrator', 'OpenLakeCluster', 'OpenLakeUser'] as const;
export type RateLimitSource = (typeof RATE_LIMIT_SOURCES)[number];
export type RateLimits = { readonly [Source in RateLimitSource]?: RateLimit | undefined };

/** At a lower rate, the pauses in a paced body would exceed the timeouts of clients. */
export const MIN_BYTES_PER_SECOND = 65_536;
export const REQUEST_RATE_FORMS = 'a whole number from 1';
export const BYTE_RATE_FORMS = 'a size from 64KiB, such as 100MiB or 1Gi';

const PER_SECOND = /\s*\/\s*s(?:ec(?:ond)?)?\s*$/i;

/** 100 or 100/s. Undefined if it is no valid rate. */
export function readRequestRate(rate: string | number): number | undefined {
  return atLeast(1, readWholeNumber(String(rate).replace(PER_SECOND, '')));
}

/** A size, with or without `/s`. Undefined if it is no valid rate. 10Gb/s and 10gb/s are refused, because they often mean bits. */
export function readByteRate(rate: string | number): number | undefined {
  const size = String(rate).replace(PER_SECOND, '');
  return size !== String(rate) && size.endsWith('b') ? undefined : atLeast(MIN_BYTES_PER_SECOND, readSize(size));
}

function atLeast(least: number, value: number | undefined): number | undefined {
  return value !== undefined && value >= least ? value : undefined;
}

export function isLimited(limit: RateLimit | undefined): limit is RateLimit {
  return (limit?.requestsPerSecond ?? limit?.bytesPerSecond) !== undefined;
}

export function isSameLimit(left: RateLimit = {}, right: RateLimit = {}): boolean {
  return left.requestsPerSecond === right.requestsPerSecond && left.bytesPerSecond === right.bytesPerSecond;
}

/** The lowest of each rate. */
export function effectiveLimit(limits: RateLimits = {}): RateLimit {
  const lowest = (rate: keyof RateLimit): number | undefined => {
    const values = Object.values(limits).flatMap((limit) => limit?.[rate] ?? []);
    return values.length === 0 ? undefined : Math.min(...values);
  };
  return { requestsPerSecond: lowest('requestsPerSecond'), bytesPerSecond: lowest('bytesPerSecond') };
}

export const REQUESTS_KEYWORD = 'requests-per-second';
export const BYTES_KEYWORD = 'bytes-per-second';

/** What the data plane reads, in a bucket's setting and in a signer record. */
export function rateLimitLines({ requestsPerSecond, bytesPerSecond }: RateLimit): readonly Line[] {
  const rates = Object.entries({ [REQUESTS_KEYWORD]: requestsPerSecond, [BYTES_KEYWORD]: bytesPerSecond });
  return rates.flatMap(([keyword, rate]): readonly Line[] => (rate === undefined ? [] : [[keyword, String(rate)]]));
}

/** Such as `100 requests/s, 1.0 GiB/s`. Empty without a limit. */
export function describeLimit({ requestsPerSecond: requests, bytesPerSecond: bytes }: RateLimit = {}): string {
  const rates = [
    requests !== undefined && `${requests} ${requests === 1 ? 'request' : 'requests'}/s`,
    bytes !== undefined && `${formatSize(bytes)}/s`,
  ];
  return rates.filter((rate) => rate !== false).join(', ');
}

/** Such as `10 requests/s (Administrator); 1.0 GiB/s (OpenLakeUser)`. Empty without a limit. */
export function describeLimits(limits: RateLimits): string {
  const sources = RATE_LIMIT_SOURCES.filter((source) => isLimited(limits[source]));
  return sources.map((source) => `${describeLimit(limits[source])} (${source})`).join('; ');
}
