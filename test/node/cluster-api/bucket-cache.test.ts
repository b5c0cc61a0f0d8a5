/** A list of many buckets must not read each bucket's settings every time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BucketCache } from '../../../node/cluster-api/bucket-settings.ts';

const rows = (length: number, createdMs = 1) => Array.from({ length }, (_, index) => ({ name: `b${index}`, createdMs }));

test('concurrent long lists share their reads, and short lists and recreated buckets are read again', async () => {
  let reads = 0;
  const cache = new BucketCache(async (name) => {
    reads += 1;
    return name;
  });
  const [names] = await Promise.all([cache.of(rows(2000)), cache.of(rows(2000))]);
  assert.deepEqual([reads, names.at(-1)], [2000, 'b1999']);
  await cache.of(rows(100));
  await cache.of(rows(200, 2));
  assert.equal(reads, 2300);
});

test('a failure ends the reads of its list, and is not remembered', async () => {
  let [reads, isDown] = [0, true];
  const cache = new BucketCache(async (name) => {
    reads += 1;
    if (isDown) throw new Error('no quorum');
    return name;
  });
  await assert.rejects(cache.of(rows(2000)), /no quorum/);
  await new Promise(setImmediate);
  assert.ok(reads < 100, `${reads} reads`);
  isDown = false;
  assert.equal((await cache.of(rows(2000))).length, 2000);
});
