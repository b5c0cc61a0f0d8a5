/** A cache bucket while nodes are killed or frozen: no request fails, and no read returns an overwritten or deleted value. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NodeProcess } from '../../node/engine/node-process.ts';
import { waitForDrives } from '../four-nodes.ts';
import { CheckedBucket, cacheCluster, cacheTags, expectNoHits, expectStatus, KIB, keysOf } from './cache-bucket.ts';

const KEYS = keysOf('block-', 64);
const SIZE_BYTES = 96 * KIB;

test('a cache bucket loses only the objects of a lost node', async (context) => {
  await using cluster = await cacheCluster();
  await using restarted = new AsyncDisposableStack();
  const { senders } = cluster;
  const survivors = senders.slice(0, 3);
  const bucket = new CheckedBucket('blocks');
  await expectStatus(200, cluster.send('PUT', '/blocks', cacheTags('256MiB')));
  let last = cluster.nodes[3] ?? assert.fail('no fourth node');
  const reconnect = (): Promise<unknown> => Promise.all([...cluster.nodes.slice(0, 3), last].map(waitForDrives));
  const restart = async (): Promise<void> => {
    last = restarted.use(new NodeProcess(cluster.folder, last.config));
    await last.ready();
  };
  const readOnEveryNode = async (): Promise<void> => {
    for (const send of senders) await bucket.read([send], KEYS);
  };
  await bucket.writeUntilStored(senders, KEYS, SIZE_BYTES);
  let surviving: readonly string[] = [];
  let lost: readonly string[] = [];

  await context.test('a killed node', async () => {
    await last.end('SIGKILL');
    surviving = await bucket.read(survivors, KEYS);
    lost = KEYS.filter((key) => !surviving.includes(key));
    assert.ok(lost.length > 1 && lost.length < KEYS.length / 2, `${lost.length} misses`);
    await bucket.write(survivors, KEYS, SIZE_BYTES);
    assert.deepEqual(await bucket.read(survivors, KEYS), surviving);
    assert.equal((await cluster.send('PUT', `/blocks/${lost[0]}`, { body: 'lost' })).headers['x-openlake-cache-write'], 'declined');
    await restart();
    // Its drive serves from the moment that it is ready, although those writes have closed its slot.
    await bucket.write(senders.slice(3), lost, SIZE_BYTES);
    assert.deepEqual(await bucket.read(senders.slice(3), lost), lost);
    await reconnect();
    await readOnEveryNode();
    await bucket.writeUntilStored(senders, KEYS, SIZE_BYTES);
  });

  await context.test('a frozen node, which still has the old values when it resumes', async () => {
    last.signal('SIGSTOP');
    try {
      const startedMs = performance.now();
      assert.deepEqual(await bucket.read(survivors, lost.slice(0, 1)), []);
      context.diagnostic(`a read waited ${Math.round(performance.now() - startedMs)} ms for the frozen node`);
      await Promise.all([bucket.delete(survivors, lost.slice(0, 1)), bucket.write(survivors, lost.slice(1), SIZE_BYTES)]);
      assert.deepEqual(await bucket.read(survivors, surviving), surviving);
    } finally {
      last.signal('SIGCONT');
    }
    // The node itself is asked first, before the others have a reason to contact it.
    await expectNoHits(senders[3] ?? assert.fail('no fourth node'), 'blocks', lost);
    await reconnect();
    await readOnEveryNode();
    // Its drive is in use again, and has forgotten what was overwritten or deleted meanwhile.
    await bucket.writeUntilStored(senders, lost.slice(-1), SIZE_BYTES);
    await readOnEveryNode();
  });

  await context.test('without a write quorum, writes are refused and reads still answer', async () => {
    await Promise.all([last.end('SIGKILL'), cluster.nodes[2]?.end('SIGKILL')]);
    await expectStatus(503, cluster.send('PUT', `/blocks/${lost[0]}`, { body: 'refused' }));
    await bucket.read(senders.slice(0, 2), KEYS);
  });
});
