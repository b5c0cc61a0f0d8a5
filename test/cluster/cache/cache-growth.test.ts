/** A cache bucket of a local cluster is overwritten and read while a pool is added and a node is replaced. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../../support/wait.ts';
import { editPools } from '../availability/pool-changes.ts';
import { openlake, startCluster } from '../cluster.ts';
import type { Send } from '../policy-bench.ts';
import { CheckedBucket, cacheTags, expectStatus, KIB, keysOf, listKeys, sendersTo, waitForCacheSupport } from './cache-bucket.ts';
import { cacheTotals } from './cache-metrics.ts';

const KEYS = keysOf('block-', 128);
const SIZE_BYTES = 32 * KIB;

test('a cache bucket follows replacement and growth', async (context) => {
  await using cluster = await startCluster();
  await using stack = new AsyncDisposableStack();
  const allSenders = async (): Promise<readonly Send[]> => {
    const endpoints = (await cluster.waitHealthy()).nodes.map((node) => node.endpoints.s3);
    return sendersTo(endpoints, cluster.env, stack);
  };
  await cluster.waitFor('the cluster to be in service', ({ bootstrapped }) => bootstrapped);
  // These nodes run throughout.
  const lasting = (await allSenders()).slice(0, 3);
  const [send = assert.fail('no node')] = lasting;
  await waitForCacheSupport(lasting);
  await expectStatus(200, send('PUT', '/blocks', cacheTags('256MiB')));
  const bucket = new CheckedBucket('blocks');

  /** Overwrites and reads the keys until `change` ends. Then every drive must be in use, and no node may have an old value. */
  const underLoad = async (change: () => Promise<unknown>): Promise<void> => {
    await bucket.writeUntilStored(lasting, KEYS, SIZE_BYTES);
    const ended = new AbortController();
    const load = waitUntil('the change to end', async () => {
      await bucket.write(lasting, KEYS, SIZE_BYTES);
      await bucket.read(lasting, KEYS);
      return ended.signal.aborted;
    });
    await Promise.all([load, change().finally(() => ended.abort())]);
    const senders = await allSenders();
    for (const one of senders) await bucket.read([one], KEYS);
    await bucket.writeUntilStored(senders, KEYS, SIZE_BYTES);
    assert.deepEqual(await listKeys(send, 'blocks', ''), KEYS);
    for (const { name, endpoints } of (await cluster.status()).nodes) {
      const objects = async (): Promise<number> => (await cacheTotals([endpoints.admin]))('objects');
      await waitUntil(`${name} to hold objects`, async () => (await objects().catch(() => 0)) > 0);
    }
  };

  await context.test('a pool is added', async () => {
    await cluster.waitRedundant();
    const { first, apply, waitFor } = editPools(cluster);
    const pools = [first, { ...first, name: 'p1' }];
    // These fill two thirds of the bucket, which is more than the first pool's part after the move.
    const [full, keys] = [new CheckedBucket('full'), keysOf('block-', 340)];
    await expectStatus(200, send('PUT', '/full', cacheTags('16MiB')));
    await apply({ pools, rebalance: { paused: true } });
    await waitFor('p1', 'Filling');
    await full.writeUntilStored(lasting, keys, SIZE_BYTES);
    await underLoad(async () => {
      await apply({ pools, rebalance: { ratePerSecond: '1Gi' } });
      await waitFor('p1', 'Active');
    });
  });

  await context.test('a node is replaced', async () => {
    await underLoad(async () => {
      const { code, stderr } = await openlake(['replace', 'p0-3', 'fresh', '--data', cluster.dataFolder]);
      assert.equal(code, 0, stderr);
      await cluster.waitFor('the new node', ({ nodes }) => nodes.some(({ name, ready }) => name === 'fresh' && ready));
      await cluster.waitRedundant();
    });
  });
});
