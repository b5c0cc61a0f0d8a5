/**
 * Bucket metrics. They are cluster-wide, so only the connected node with the lowest ID exports them. Beyond a limit, the smallest buckets
 * are summed into one series.
 */
import type { BucketUsage, EngineStatus } from '../engine/addon.ts';
import { within } from '../engine/clock.ts';
import type { Sample } from '../metrics/definitions.ts';
import type { NodeState } from './node-state.ts';
import { sample } from './samples.ts';

/** Bounds the cardinality: each bucket has up to eight series. */
const MAX_BUCKETS = 1000;
/** No bucket or user has this name. */
export const OTHERS = '(others)';
/** Usage is normally cached. The other metrics must not wait for the drives. */
const USAGE_TIMEOUT_MS = 1000;

/** Empty on the other nodes. Usage is omitted while an erasure set is missing from the totals. */
export async function bucketSamples(state: NodeState, status: EngineStatus): Promise<readonly Sample[]> {
  const own = state.config().node.id;
  if (!state.readiness().ready || status.peers.some((peer) => peer.connected && peer.node < own)) return [];
  const usage = await within(USAGE_TIMEOUT_MS, state.usage()).catch(() => undefined);
  if (usage === undefined || usage === 'timeout') return [];
  const caches = usage.buckets.flatMap(cacheSamplesOf);
  if (usage.missingSets > 0) return caches;
  const sorted = usage.buckets.toSorted((left, right) => right.bytes - left.bytes);
  const rest = sorted.slice(MAX_BUCKETS);
  return [...sorted.slice(0, MAX_BUCKETS), ...(rest.length === 0 ? [] : [together(rest)])].flatMap(samplesOf).concat(caches);
}

function cacheSamplesOf({ name: bucket, cache }: BucketUsage): Sample[] {
  if (cache === undefined) return [];
  return [
    sample('cacheMaxBytes', { bucket }, cache.limits.maxBytes),
    sample('cacheUnavailableDrives', { bucket }, cache.unavailableDrives),
  ];
}

function samplesOf(usage: BucketUsage): Sample[] {
  const { name: bucket, maxBytes, maxObjects } = usage;
  return [
    sample('bucketObjects', { bucket, kind: 'current' }, usage.objects),
    sample('bucketBytes', { bucket, kind: 'current' }, usage.bytes),
    ...(usage.noncurrentVersions === 0
      ? []
      : [
          sample('bucketObjects', { bucket, kind: 'older' }, usage.noncurrentVersions),
          sample('bucketBytes', { bucket, kind: 'older' }, usage.noncurrentVersionBytes),
        ]),
    ...(usage.uploadBytes === 0 ? [] : [sample('bucketBytes', { bucket, kind: 'upload' }, usage.uploadBytes)]),
    ...(typeof maxBytes === 'number' ? [sample('bucketQuotaBytes', { bucket }, maxBytes)] : []),
    ...(typeof maxObjects === 'number' ? [sample('bucketQuotaObjects', { bucket }, maxObjects)] : []),
  ];
}

function together(buckets: readonly BucketUsage[]): BucketUsage {
  const sum = (count: (usage: BucketUsage) => number): number => buckets.reduce((total, usage) => total + count(usage), 0);
  return {
    name: OTHERS,
    objects: sum(({ objects }) => objects),
    bytes: sum(({ bytes }) => bytes),
    noncurrentVersions: sum(({ noncurrentVersions }) => noncurrentVersions),
    noncurrentVersionBytes: sum(({ noncurrentVersionBytes }) => noncurrentVersionBytes),
    uploadParts: sum(({ uploadParts }) => uploadParts),
    uploadBytes: sum(({ uploadBytes }) => uploadBytes),
  };
}
