/** The hits of a cache bucket on four nodes, compared with exact LRU of the same size. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { random, seed } from '../../support/random.ts';
import { CheckedBucket, cacheCluster, cacheTags, expectStatus, KIB } from './cache-bucket.ts';
import { generateTrace, lruHits, usedOnceRatio } from './cache-trace.ts';

const BLOCK_BYTES = 4 * KIB;
/** Replacing this many takes far longer than a GET pins an object, so the eviction order decides the hits. */
const CAPACITY = 12_288;

test('a workload with shared prefixes gets within 5 % of the hits of exact LRU', async (context) => {
  const trace = generateTrace(4000, random(seed));
  const accesses = trace.flat();
  const expected = lruHits(accesses, CAPACITY);
  assert.ok(Math.abs(usedOnceRatio(accesses) - 0.76) < 0.03, `${usedOnceRatio(accesses)} of the blocks are used once`);
  assert.ok(expected < 0.95 * lruHits(accesses, Number.POSITIVE_INFINITY), 'the size does not limit the hits');

  await using cluster = await cacheCluster();
  await expectStatus(200, cluster.send('PUT', '/blocks', cacheTags(String(CAPACITY * BLOCK_BYTES))));
  const bucket = new CheckedBucket('blocks');
  let hits = 0;
  for (const blocks of trace) {
    const found = new Set(await bucket.read(cluster.senders, blocks));
    const missing = blocks.filter((block) => !found.has(block));
    await bucket.write(cluster.senders, missing, BLOCK_BYTES);
    hits += found.size;
  }
  context.diagnostic(`${hits} hits of ${accesses.length} reads; exact LRU has ${expected}`);
  assert.ok(hits >= 0.95 * expected);
  assert.ok((await cluster.totals('blocks'))('objects') <= CAPACITY);
});
