/** The queries for bucket usage, and the figures that follow from it. Pages that change objects invalidate the key `buckets`. */
import { queryOptions } from '@tanstack/react-query';
import type { BucketUsage, CacheUsage } from '../../../cluster-api/contract.ts';
import type { Api } from '../api/api.ts';
import { countOf, formatPercent } from '../ui/format.ts';

export const REFRESH_MS = 10_000;

export type Usage = NonNullable<BucketUsage['usage']>;

export const bucketPath = (name: string): string => `/buckets/${encodeURIComponent(name)}`;

export function bucketListQuery(api: Api) {
  return queryOptions({ queryKey: ['buckets', 'list'], queryFn: () => api.call('ListBucketUsage', {}) });
}

/** Dropped with its page, because the bucket may be deleted and created again. */
export function bucketQuery(api: Api, name: string) {
  return queryOptions({ queryKey: ['buckets', 'one', name], queryFn: () => api.call('ListBucketUsage', { BucketName: name }), gcTime: 0 });
}

/** What counts against a quota. */
export function totalBytes({ bytes, noncurrentVersionBytes, uploadBytes }: Usage): number {
  return bytes + noncurrentVersionBytes + uploadBytes;
}

const hitRatio = (found: number, missed: number, noun: string): readonly string[] =>
  found + missed === 0 ? [] : [`${formatPercent(found / (found + missed))} of ${noun}`];

/** Both hit ratios, because a client that looks up its keys first gets only those that it found, and what they leave out. */
export function cacheText({ hits, misses, lookupHits, lookupMisses, declined, unavailableDrives }: CacheUsage): string {
  const ratios = [...hitRatio(lookupHits, lookupMisses, 'lookups'), ...hitRatio(hits, misses, 'GETs')];
  const reads = ratios.length === 0 ? 'No reads counted' : `${ratios.join(' and ')} hit`;
  const omitted = unavailableDrives === 0 ? '' : `, without the misses of ${countOf(unavailableDrives, 'unavailable drive')}`;
  return `${reads}${omitted}${declined === 0 ? '' : ` · ${countOf(declined, 'write')} declined`}`;
}

export type Limit = { readonly unit: 'bytes' | 'objects'; readonly max: number; readonly ratio: number };

/** The cache size, or the limit of the quota that is closest to being reached. */
export function tightestLimit(usage: Usage): Limit | undefined {
  const limit = (unit: Limit['unit'], used: number, max: number | null): readonly Limit[] =>
    max === null ? [] : [{ unit, max, ratio: max === 0 ? 1 : used / max }];
  const limits = [
    ...limit('bytes', totalBytes(usage), usage.cache?.maxBytes ?? usage.maxBytes),
    ...limit('objects', usage.objects + usage.noncurrentVersions, usage.maxObjects),
  ];
  return limits.toSorted((one, other) => other.ratio - one.ratio)[0];
}
