/** A cache bucket that is larger than the drives borrows their free space, and returns all of it to durable data. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { type CacheCluster, CheckedBucket, cacheCluster, cacheTags, describeCache, expectStatus, keysOf, MIB } from './cache-bucket.ts';

const DRIVE_BYTES = 256 * MIB;
const BODY = randomBytes(MIB);

/** Writes durable objects until the store is full, and calls `between` after each. Returns their paths. */
async function fillDurable({ send }: CacheCluster, between?: (index: number) => Promise<void>): Promise<readonly string[]> {
  await expectStatus(200, send('PUT', '/durable'));
  const paths: string[] = [];
  for (;;) {
    const path = `/durable/${paths.length}`;
    const { status, body } = await send('PUT', path, { body: BODY });
    if (status === 507) return paths;
    assert.equal(status, 200, body.toString());
    paths.push(path);
    await between?.(paths.length);
  }
}

async function durableCapacity(): Promise<number> {
  await using cluster = await cacheCluster({}, { capacityBytes: DRIVE_BYTES });
  return (await fillDurable(cluster)).length;
}

test('durable data gets the space of a full cache', async (context) => {
  const withoutCache = await durableCapacity();
  await using cluster = await cacheCluster({}, { capacityBytes: DRIVE_BYTES });
  const { send, senders } = cluster;
  const cachedBytes = async (): Promise<number> => (await describeCache(send, 'blocks'))('Bytes');
  await expectStatus(200, send('PUT', '/blocks', cacheTags('1TiB')));
  const [bucket, keys] = [new CheckedBucket('blocks'), keysOf('block-', 1200)];
  await bucket.write(senders, keys, MIB);
  const borrowedBytes = await cachedBytes();
  assert.ok(borrowedBytes > 2 * DRIVE_BYTES && borrowedBytes < 4 * DRIVE_BYTES, `${borrowedBytes} bytes are cached`);
  assert.deepEqual(await bucket.read(senders, keys.slice(-16)), keys.slice(-16));

  // Cache writes are in flight while durable writes take their segments.
  let writing = Promise.resolve();
  const paths = await fillDurable(cluster, async (index) => {
    await writing;
    writing = bucket.write(senders, keys.slice(2 * index, 2 * index + 2), MIB);
  });
  await writing;
  context.diagnostic(`${paths.length} MiB of durable data beside the cache, ${withoutCache} MiB without it`);
  // The log's share of the space depends on timing.
  assert.ok(paths.length >= 0.97 * withoutCache);

  await bucket.write(senders, keys.slice(0, 64), MIB);
  assert.ok((await bucket.read(senders, keys)).length * MIB < borrowedBytes / 4);
  for (const path of paths) {
    assert.ok((await expectStatus(200, send('GET', path))).body.equals(BODY), path);
    await expectStatus(204, send('DELETE', path));
  }
  await bucket.writeUntilStored(senders, keys.slice(0, 256), MIB);
});
