/** The queries for bucket usage, and the figures that follow from it. Pages that change objects invalidate the key `buckets`. */
import { queryOptions } from '@tanstack/react-query';
import type { BucketUsage, CacheUsage } from '../../../cluster-api/contract.ts';
import type { Api } from '../api/api.ts';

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

export function isCache({ usage, settings }: BucketUsage): boolean {
  return (usage?.cache ?? null) !== null || settings?.includes('cache') === true;
}

/** Lookups take precedence: a client that looks up its keys first gets only those that it found. Undefined without requests. */
export function hitRate(cache: CacheUsage): { readonly ratio: number; readonly of: 'lookups' | 'GETs' } | undefined {
  const [lookups, gets] = [cache.lookupHits + cache.lookupMisses, cache.hits + cache.misses];
  if (lookups > 0) return { ratio: cache.lookupHits / lookups, of: 'lookups' };
  return gets > 0 ? { ratio: cache.hits / gets, of: 'GETs' } : undefined;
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
