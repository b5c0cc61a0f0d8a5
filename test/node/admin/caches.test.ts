/** What metrics and the admin API show of cache buckets. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bucketSamples } from '../../../node/admin/bucket-samples.ts';
import { viewCache } from '../../../node/admin/caches.ts';
import { engineSamples } from '../../../node/admin/samples.ts';
import type { Sample } from '../../../node/metrics/definitions.ts';
import { renderMetrics } from '../../../node/metrics/registry.ts';
import { cacheCounters } from '../s3/memory-primitives.ts';
import { healthyStatus, nodeState, sampleUsage } from './node-fixture.ts';

const counters = cacheCounters({
  objects: 1,
  bytes: 2,
  hits: 3,
  misses: 4,
  lookupHits: 5,
  lookupMisses: 6,
  memoryHits: 7,
  evictions: 8,
  evictionAgeSeconds: 90,
  declined: 10,
  readBytes: 11,
  writtenBytes: 12,
});
const cache = { limits: { maxBytes: 2_000_000, maxAgeSeconds: 0 }, counters, unavailableDrives: 4 };

/** The series of the bucket `blocks`, without their common prefix and their labels. */
async function seriesOf(samples: readonly Sample[]): Promise<string> {
  const { text } = await renderMetrics(samples);
  return [...text.matchAll(/^openlake_(?:cache_)?(\w+)\{bucket="blocks".*\} (\d+)$/gm)]
    .map(([, name, value]) => `${name}=${value}`)
    .join(' ');
}

test('a node exports each counter of its drives under its own name', async () => {
  assert.equal(
    await seriesOf(engineSamples({ ...healthyStatus(), caches: [{ bucket: 'blocks', counters }] })),
    'objects=1 bytes=2 hits_total=3 misses_total=4 lookup_hits_total=5 lookup_misses_total=6 memory_hits_total=7 evictions_total=8 ' +
      'eviction_age_seconds_total=90 declined_total=10 read_bytes_total=11 written_bytes_total=12',
  );
});

test('borrowed space is a kind of drive space', async () => {
  const status = healthyStatus();
  const drives = status.drives.map((drive) => ({ ...drive, counters: [{ name: 'borrowed_bytes', value: 4096 }] }));
  assert.match(
    (await renderMetrics(engineSamples({ ...status, drives }))).text,
    /^openlake_drive_bytes\{drive="0",kind="borrowed"\} 4096$/m,
  );
});

test('limit and unavailable drives are exported even while an erasure set is missing', async () => {
  const state = nodeState({ usage: async () => ({ buckets: [{ ...sampleUsage('blocks', 1, 2), cache }], missingSets: 1 }) });
  assert.equal(await seriesOf(await bucketSamples(state, healthyStatus())), 'max_bytes=2000000 unavailable_drives=4');
});

test('the admin API shows the mean age at eviction, and null for what there is not', () => {
  const expected = {
    maxBytes: 2_000_000,
    maxAgeSeconds: null,
    hits: 3,
    misses: 4,
    lookupHits: 5,
    lookupMisses: 6,
    declined: 10,
    evictions: 8,
    evictionAgeSeconds: 11,
    unavailableDrives: 4,
  };
  assert.deepEqual(viewCache(cache), expected);
  assert.equal(viewCache({ ...cache, counters: cacheCounters() }).evictionAgeSeconds, null);
});
