/** Cache buckets in the admin API, and the metrics that each node exports for its own drives. */
import type { Type } from 'typebox';
import type { BucketCache, CacheCounters, EngineStatus } from '../engine/addon.ts';
import type { MetricKey, Sample } from '../metrics/definitions.ts';
import type { CacheView } from './schemas.ts';

const METRICS: Readonly<Record<keyof CacheCounters, MetricKey>> = {
  objects: 'cacheObjects',
  bytes: 'cacheBytes',
  hits: 'cacheHits',
  misses: 'cacheMisses',
  lookupHits: 'cacheLookupHits',
  lookupMisses: 'cacheLookupMisses',
  memoryHits: 'cacheMemoryHits',
  evictions: 'cacheEvictions',
  evictionAgeSeconds: 'cacheEvictionAge',
  declined: 'cacheDeclined',
  readBytes: 'cacheReadBytes',
  writtenBytes: 'cacheWrittenBytes',
};

export function viewCache({ limits, counters, unavailableDrives }: BucketCache): Type.Static<typeof CacheView> {
  const { hits, misses, lookupHits, lookupMisses, declined, evictions } = counters;
  return {
    maxBytes: limits.maxBytes,
    maxAgeSeconds: limits.maxAgeSeconds === 0 ? null : limits.maxAgeSeconds,
    hits,
    misses,
    lookupHits,
    lookupMisses,
    declined,
    evictions,
    evictionAgeSeconds: evictions === 0 ? null : Math.round(counters.evictionAgeSeconds / evictions),
    unavailableDrives,
  };
}

export function cacheSamples({ caches = [] }: EngineStatus): Sample[] {
  return caches.flatMap(({ bucket, counters }) =>
    Object.entries(METRICS).map(([name, metric]) => ({ metric, labels: { bucket }, value: counters[name as keyof CacheCounters] })),
  );
}
