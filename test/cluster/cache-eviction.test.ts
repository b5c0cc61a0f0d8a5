/** What a cache bucket on four nodes evicts, and what it keeps. Each drive holds a quarter, so the buckets have many objects. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitForValue } from '../support/wait.ts';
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
import { textIn, xml } from './policy-bench.ts';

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

test('a lower size and a lower maximum age evict without further writes', async () => {
  const { send, senders } = cluster;
  const bucket = await create('shrinking', '64MiB', '1h');
  const keys = keysOf('block-', 256);
  const listed = (): Promise<readonly string[]> => listKeys(send, 'shrinking', '');
  await bucket.write(senders, keys, 32 * KIB);
  assert.deepEqual(await listed(), keys);
  await resize('shrinking', `<MaxBytes>${4 * MIB}</MaxBytes>`);
  const kept = await waitForValue('half of the objects to be evicted', listed, ({ length }) => length <= 128);
  assert.ok(kept.length >= 112, `${kept.length} objects`);
  await resize('shrinking', `<MaxBytes>${4 * MIB}</MaxBytes><MaxAgeSeconds>1</MaxAgeSeconds>`);
  await waitForValue('all objects to expire', listed, ({ length }) => length === 0);
  assert.deepEqual(await bucket.read(senders, keys), []);
});

test('a write that is larger than the bucket succeeds, and evicts the previous value', async () => {
  const { send, senders } = cluster;
  const bucket = await create('small', '1MiB');
  await bucket.write(senders, ['single', 'parts'], 4 * KIB);
  assert.deepEqual(await bucket.read(senders, ['single', 'parts']), ['single', 'parts']);
  await bucket.write(senders, ['single'], 2 * MIB);
  const upload = `uploadId=${textIn(await expectStatus(200, send('POST', '/small/parts?uploads')), 'UploadId')}`;
  const elements: string[] = [];
  for (const number of [1, 2]) {
    const { headers } = await expectStatus(200, send('PUT', `/small/parts?partNumber=${number}&${upload}`, { body: randomBytes(5 * MIB) }));
    elements.push(`<Part><PartNumber>${number}</PartNumber><ETag>${String(headers['etag'])}</ETag></Part>`);
  }
  const body = `<CompleteMultipartUpload>${elements.join('')}</CompleteMultipartUpload>`;
  assert.equal((await expectStatus(200, send('POST', `/small/parts?${upload}`, { body }))).code, '');
  assert.deepEqual(await bucket.read(senders, ['single', 'parts']), []);
});
