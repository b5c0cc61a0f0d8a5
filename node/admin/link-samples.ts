/** The metrics of linked buckets. Every node exports its counters, and a link's leader also its state. */
import type { EngineStatus, LinkStatus } from '../engine/addon.ts';
import type { MetricKey, Sample } from '../metrics/definitions.ts';
import { unverifiedSince } from './links.ts';

export function linkSamples({ linkedBuckets = [] }: Pick<EngineStatus, 'linkedBuckets'>): Sample[] {
  return linkedBuckets.flatMap(({ bucket, counters, status }) => {
    const of = (metric: MetricKey, value: number, labels: Sample['labels'] = {}): Sample => ({
      metric,
      labels: { bucket, ...labels },
      value,
    });
    const ofLeader = (led: LinkStatus): Sample[] => [
      of('remoteState', 1, { state: led.state }),
      of('remotePendingObjects', led.pendingObjects + led.pendingDeletes),
      of('remotePendingBytes', led.pendingBytes),
      of('remoteLag', led.lagSeconds),
      of('remoteStuckKeys', led.stuckCount),
      of('remoteDifferentKeys', led.differenceCount),
      of('remoteUnreadableKeys', led.unreadableCount),
      ...[unverifiedSince(led)].flatMap((sinceMs) => (sinceMs === undefined ? [] : [of('remoteVerified', sinceMs / 1000)])),
    ];
    return [
      of('remoteHits', counters.hits),
      of('remoteMisses', counters.misses),
      of('remoteEvictions', counters.evictions),
      of('remoteUploadedObjects', counters.uploadedObjects),
      of('remoteUploadedBytes', counters.uploadedBytes),
      of('remoteDownloadedBytes', counters.downloadedBytes),
      of('remoteRequests', counters.succeededRequests, { outcome: 'succeeded' }),
      of('remoteRequests', counters.throttledRequests, { outcome: 'throttled' }),
      of('remoteRequests', counters.failedRequests, { outcome: 'failed' }),
      ...(status === undefined ? [] : ofLeader(status)),
    ];
  });
}
