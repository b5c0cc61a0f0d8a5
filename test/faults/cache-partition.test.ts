/** A node that is cut off keeps its cache, while the others overwrite its objects. Neither side may serve the old values. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CheckedBucket,
  cacheTags,
  expectNoHits,
  expectStatus,
  KIB,
  keysOf,
  sendersTo,
  waitForCacheSupport,
} from '../cluster/cache/cache-bucket.ts';
import { startFaultCluster } from './fault-cluster.ts';

const KEYS = keysOf('block-', 48);
const SIZE_BYTES = 96 * KIB;

test('a partitioned node serves no overwritten object', async (context) => {
  await using on = await startFaultCluster({ data: 2, parity: 2 });
  await using stack = new AsyncDisposableStack();
  const senders = sendersTo(on.endpoints, on.cluster.env, stack);
  const [minority = assert.fail('no node'), ...majority] = senders;
  await waitForCacheSupport(senders);
  await expectStatus(200, minority('PUT', '/blocks', cacheTags('256MiB')));
  const bucket = new CheckedBucket('blocks');

  for (const kind of ['isolate', 'deafen', 'mute'] as const) {
    await context.test(kind, async () => {
      await bucket.writeUntilStored(senders, KEYS, SIZE_BYTES);
      const undo = await on.inflict({ kind, nodes: [0], heldMs: 0 });
      try {
        await bucket.write(majority, KEYS, SIZE_BYTES);
        const hits = await bucket.read(majority, KEYS);
        assert.ok(hits.length > KEYS.length / 2 && hits.length < KEYS.length, `${hits.length} hits`);
        await expectNoHits(minority, 'blocks', KEYS);
      } finally {
        await undo();
      }
      await on.waitHealthy();
      for (const send of senders) await bucket.read([send], KEYS);
    });
  }
  await bucket.writeUntilStored(senders, KEYS, SIZE_BYTES);
});
