/** What a cache bucket on four nodes evicts, and what it keeps. Each drive holds a quarter, so the buckets have many objects. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitForValue } from '../../support/wait.ts';
import { type Send, tagging, textIn, xml } from '../policy-bench.ts';
import type { Parts, Reply } from '../signed-request.ts';
import {
  type CacheCluster,
  CheckedBucket,
  cacheCluster,
  cacheTags,
  describeCache,
  expectStatus,
  KIB,
  keysOf,
  listKeys,
  MIB,
} from './cache-bucket.ts';

/** How long a lookup and a GET protect an object from eviction. */
const [LOOKUP_PIN_MS, READ_PIN_MS] = [10_000, 2000];

let cluster: CacheCluster;

before(async () => {
  cluster = await cacheCluster();
});
after(() => cluster?.[Symbol.asyncDispose]());

async function create(name: string, size: string, maxAge?: string): Promise<CheckedBucket> {
  await expectStatus(200, cluster.send('PUT', `/${name}`, cacheTags(size, maxAge)));
  return new CheckedBucket(name);
}

async function resize(name: string, elements: string): Promise<void> {
  const { status, body } = await cluster.send('PUT', `/${name}?cache`, xml(`<CacheConfiguration>${elements}</CacheConfiguration>`));
  assert.ok(status < 300, body.toString());
}

test('ten times the size is written: the newest objects stay, and other buckets lose nothing', async () => {
  const { send, senders } = cluster;
  const [bucket, neighbor] = [await create('turnover', '16MiB'), await create('neighbor', '16MiB')];
  const [keys, others] = [keysOf('block-', 1280), keysOf('block-', 16)];
  await neighbor.write(senders, others, 128 * KIB);
  await bucket.write(senders, keys, 128 * KIB);
  const usage = await describeCache(send, 'turnover');
  assert.ok(usage('Bytes') <= 16 * MIB && usage('Bytes') >= 14 * MIB, `${usage('Bytes')} bytes`);
  assert.equal(usage('Objects') + usage('Evictions'), keys.length);
  assert.deepEqual(await bucket.read(senders, keys.slice(0, -256)), []);
  assert.deepEqual(await bucket.read(senders, keys.slice(-16)), keys.slice(-16));
  assert.deepEqual(await neighbor.read(senders, others), others);
  assert.equal((await cluster.totals('turnover'))('declined_total'), 0);
});

test('each drive keeps one object that is larger than its share, so only a size of one object for each drive is not exceeded', async () => {
  const drives = 4;
  for (const [name, objectBytes] of [
    ['one-share', MIB / drives],
    ['three-shares', (3 * MIB) / drives],
  ] as const) {
    const bucket = await create(name, '1MiB');
    // One at a time, because such writes to one drive decline each other. Each drive gets some of these keys.
    for (const key of keysOf('block-', 64)) await bucket.write(cluster.senders, [key], objectBytes);
    const usage = await describeCache(cluster.send, name);
    assert.deepEqual([usage('Objects'), usage('Bytes'), usage('Declined')], [drives, drives * objectBytes, 0], name);
  }
});

test('an object that was read gets a second chance', async () => {
  const { senders } = cluster;
  const bucket = await create('second-chance', '8MiB');
  const [read, unread] = [keysOf('read-', 16), keysOf('unread-', 16)];
  await bucket.write(senders, [...read, ...unread], 16 * KIB);
  await bucket.read(senders, read);
  // Otherwise the pins would keep them.
  await sleep(READ_PIN_MS + 500);
  // Each drive gets more than its share, and less than twice as much.
  await bucket.write(senders, keysOf('later-', 740), 16 * KIB);
  assert.deepEqual(await bucket.read(senders, [...read, ...unread]), read);
});

test('what HEAD or exists found stays for 10 s', async (context) => {
  const { send, senders } = cluster;
  const bucket = await create('pinned', '4MiB');
  const keys = ['by-head', 'by-exists', 'unseen'];
  await bucket.write(senders, keys, 32 * KIB);
  const startedMs = performance.now();
  await expectStatus(200, send('HEAD', '/pinned/by-head'));
  assert.deepEqual([...(await expectStatus(200, send('POST', '/pinned?exists', { body: 'by-exists' }))).body], [1]);
  // More than a second chance survives.
  await bucket.write(senders, keysOf('later-', 4 * 128), 32 * KIB);
  const hits = await bucket.read(senders, keys);
  if (performance.now() - startedMs < LOOKUP_PIN_MS) assert.deepEqual(hits, ['by-head', 'by-exists']);
  else context.diagnostic('the writes outlasted the pins');
});

test('a lower size and a lower maximum age evict without any request for an object', async () => {
  const { send, senders } = cluster;
  const bucket = await create('shrinking', '64MiB', '1h');
  const keys = keysOf('block-', 256);
  const objects = async (): Promise<number> => (await describeCache(send, 'shrinking'))('Objects');
  await bucket.write(senders, keys, 32 * KIB);
  assert.deepEqual(await listKeys(send, 'shrinking', ''), keys);
  await resize('shrinking', `<MaxBytes>${4 * MIB}</MaxBytes>`);
  const kept = await objects();
  assert.ok(kept >= 112 && kept <= 128, `${kept} objects`);
  await resize('shrinking', `<MaxBytes>${4 * MIB}</MaxBytes><MaxAgeSeconds>1</MaxAgeSeconds>`);
  await waitForValue('all objects to expire', objects, (count) => count === 0);
  assert.deepEqual(await bucket.read(senders, keys), []);
});

const outcomeOf = async (reply: Promise<Reply>): Promise<unknown> => (await expectStatus(200, reply)).headers['x-openlake-cache-write'];

test('every kind of write says whether it was stored, and a declined one evicts the previous value', async () => {
  const { send, senders } = cluster;
  const bucket = await create('small', '1MiB');
  await expectStatus(200, send('PUT', '/lasting'));
  const multipart = async (via: Send, path: string, part: Parts): Promise<readonly unknown[]> => {
    const upload = `uploadId=${textIn(await expectStatus(200, via('POST', `${path}?uploads`)), 'UploadId')}`;
    // The second time, an upload whose part was declined has been evicted.
    const first = await outcomeOf(via('PUT', `${path}?partNumber=1&${upload}`, part));
    const again = await expectStatus(200, via('PUT', `${path}?partNumber=1&${upload}`, part));
    const etag = again.headers['etag'] ?? textIn(again, 'ETag').replaceAll('&quot;', '');
    const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${String(etag)}</ETag></Part></CompleteMultipartUpload>`;
    return [first, again.headers['x-openlake-cache-write'], await outcomeOf(via('POST', `${path}?${upload}`, { body }))];
  };
  const keys = ['put', 'copy', 'parts', 'copied-parts'];
  // One of the nodes is the home of each key, and the others reach it over a link.
  for (const via of senders) {
    for (const [sizeBytes, expected] of [
      [4 * KIB, 'stored'],
      [MIB + 1, 'declined'],
    ] as const) {
      const [data, source] = [{ body: randomBytes(sizeBytes) }, { headers: { 'x-amz-copy-source': '/lasting/source' } }];
      assert.equal(await outcomeOf(via('PUT', '/lasting/source', data)), undefined);
      const outcomes = [
        await outcomeOf(via('PUT', '/small/put', data)),
        await outcomeOf(via('PUT', '/small/copy', source)),
        ...(await multipart(via, '/small/parts', data)),
        ...(await multipart(via, '/small/copied-parts', source)),
      ];
      assert.deepEqual(new Set(outcomes), new Set([expected]));
      assert.deepEqual(await listKeys(send, 'small', ''), expected === 'stored' ? keys.toSorted() : []);
    }
  }
  await bucket.write(senders, ['tagged'], 4 * KIB);
  assert.equal(await outcomeOf(send('PUT', '/small/tagged?tagging', tagging('team', 'vision'))), 'stored');
});

test('a bucket whose limits change during its writes evicts nothing of another', async () => {
  const { send, senders } = cluster;
  const [bystander, keys] = [await create('bystander', '16MiB'), keysOf('block-', 32)];
  await create('restless', '16MiB');
  await bystander.write(senders, keys, 4 * KIB);
  const resizes = senders.map(async (via, node) => {
    for (let round = 0; round < 8; round += 1)
      await via(
        'PUT',
        '/restless?cache',
        xml(`<CacheConfiguration><MaxBytes>${(16 + node + round) * MIB}</MaxBytes></CacheConfiguration>`),
      );
  });
  const ended = new AbortController();
  const writes = senders.map(async (via) => {
    while (!ended.signal.aborted) await Promise.all(keys.slice(0, 4).map((key) => via('PUT', `/restless/${key}`, { body: 'value' })));
  });
  await Promise.all([...writes, Promise.all(resizes).finally(() => ended.abort())]);
  assert.deepEqual(await listKeys(send, 'bystander', ''), keys);
});
