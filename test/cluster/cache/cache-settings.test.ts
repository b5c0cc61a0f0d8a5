/** Creating, resizing and observing cache buckets on four nodes, and the settings that they refuse. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { clientOf } from '../../node/engine/node-process.ts';
import { waitForValue } from '../../support/wait.ts';
import { tagging, textIn, xml } from '../policy-bench.ts';
import type { Parts } from '../signed-request.ts';
import {
  type CacheCluster,
  CheckedBucket,
  cacheCluster,
  cacheTags,
  describeCache,
  expectStatus,
  KIB,
  keysOf,
  MIB,
} from './cache-bucket.ts';

type Summary = Readonly<Record<string, number | null>>;

let cluster: CacheCluster;

before(async () => {
  cluster = await cacheCluster();
  await expectStatus(200, cluster.send('PUT', '/durable'));
  await expectStatus(200, cluster.send('PUT', '/blocks', cacheTags('64MiB')));
});
after(() => cluster?.[Symbol.asyncDispose]());

/** What `openlake bucket WORDS` reports about the cache. */
async function summary(...words: readonly string[]): Promise<Summary> {
  const output = await cluster.run('bucket', ...words, '--json');
  assert.match(output, /^0 /);
  return (JSON.parse(output.slice(2)) as { readonly buckets: readonly { readonly cache?: Summary }[] }).buckets[0]?.cache ?? {};
}

async function outcome(method: string, target: string, parts?: Parts): Promise<string> {
  const { status, code } = await cluster.send(method, target, parts);
  return `${status} ${code}`;
}

const limitsOf = (maxBytes: number): Parts => xml(`<CacheConfiguration><MaxBytes>${maxBytes}</MaxBytes></CacheConfiguration>`);

const limits = async (...words: readonly string[]): Promise<unknown> => {
  const { maxBytes, maxAgeSeconds } = await summary('by-command', ...words);
  return [maxBytes, maxAgeSeconds];
};

test('the command creates a cache bucket, and changes only the limit that it is given', async () => {
  assert.deepEqual(await limits('--cache', '8MiB', '--max-age', '1h'), [8 * MIB, 3600]);
  assert.deepEqual(await limits('--cache', '200GiB'), [200 * 1024 * MIB, 3600]);
  assert.deepEqual(await limits('--cache', '16MiB', '--max-age', 'none'), [16 * MIB, null]);
  for (const send of cluster.senders) {
    const { headers } = await expectStatus(200, send('HEAD', '/by-command'));
    assert.equal(headers['x-openlake-cache-max-bytes'], String(16 * MIB));
  }
});

test('an SDK creates one with tags, which are not stored', async () => {
  const client = clientOf(cluster.config);
  const tags = { 'openlake:cache': '32MiB', 'openlake:cache-max-age': '90', team: 'serving' };
  const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
  await client.send(new CreateBucketCommand({ Bucket: 'by-sdk', CreateBucketConfiguration: { Tags } })).finally(() => client.destroy());
  const described = await describeCache(cluster.send, 'by-sdk');
  assert.deepEqual(['MaxBytes', 'MaxAgeSeconds', 'Objects', 'UnavailableDrives'].map(described), [32 * MIB, 90, 0, 0]);
  const { body } = await expectStatus(200, cluster.send('GET', '/by-sdk?tagging'));
  assert.deepEqual(body.toString().match(/<Key>.*?<\/Key>/g), ['<Key>team</Key>']);
  await expectStatus(400, cluster.send('PUT', '/by-sdk?tagging', tagging('openlake:cache', '1GiB')));
});

test('a durable bucket never becomes a cache, and CreateBucket does not resize one', async () => {
  assert.equal(await outcome('PUT', '/durable?cache', limitsOf(8 * MIB)), '409 InvalidBucketState');
  assert.equal(await outcome('PUT', '/durable', cacheTags('8MiB')), '409 BucketAlreadyOwnedByYou');
  assert.match(await cluster.run('bucket', 'durable', '--cache', '8MiB'), /^1 .*durable/s);
  assert.equal(await outcome('GET', '/durable?cache'), '404 NoSuchConfiguration');
  assert.equal(await outcome('PUT', '/blocks', cacheTags('8MiB')), '409 BucketAlreadyOwnedByYou');
  assert.equal((await describeCache(cluster.send, 'blocks'))('MaxBytes'), 64 * MIB);
});

test('settings that need durable objects are refused by name', async () => {
  const rule = '<Rule><ID>old</ID><Filter></Filter><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>';
  for (const [setting, name, document] of [
    ['versioning', /versioning/i, '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'],
    ['object-lock', /object lock/i, '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>'],
    ['quota', /quota/i, '<QuotaConfiguration><MaxObjects>7</MaxObjects></QuotaConfiguration>'],
    ['lifecycle', /lifecycle/i, `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`],
    ['etagConfiguration', /etag/i, '<ETagConfiguration><Algorithm>CRC64</Algorithm></ETagConfiguration>'],
  ] as const) {
    const reply = await expectStatus(409, cluster.send('PUT', `/blocks?${setting}`, xml(document)));
    assert.equal(reply.code, 'InvalidBucketState', setting);
    assert.match(textIn(reply, 'Message'), name);
  }
});

test('hits, misses and bytes are the same in the metrics, the S3 API and the command', async () => {
  const [bucket, keys] = [new CheckedBucket('blocks'), keysOf('block-', 20)];
  await bucket.write(cluster.senders, keys, 64 * KIB);
  assert.deepEqual(await bucket.read(cluster.senders, [...keys, ...keysOf('absent-', 7)]), keys);
  const names = ['objects', 'bytes', 'hits_total', 'misses_total', 'evictions_total', 'declined_total', 'written_bytes_total'];
  const exported = await waitForValue(
    'the metrics to include the reads',
    async () => names.map(await cluster.totals('blocks')),
    ([, , hits = 0, misses = 0]) => hits + misses >= 27,
  );
  assert.deepEqual(exported, [20, 20 * 64 * KIB, 20, 7, 0, 0, 20 * 64 * KIB]);
  const described = await describeCache(cluster.send, 'blocks');
  assert.deepEqual(['Objects', 'Bytes', 'Hits', 'Misses', 'Evictions'].map(described), exported.slice(0, 5));
  const { hits, misses, evictions, evictionAgeSeconds } = await summary('blocks');
  assert.deepEqual([hits, misses, evictions, evictionAgeSeconds], [20, 7, 0, null]);
  assert.match(await cluster.run('bucket'), /CACHE +MAX AGE +LOOKUP HITS +GET HITS +DECLINED +EVICTIONS +EVICTION AGE/);

  for (let round = 0; round < 3; round += 1) await bucket.read(cluster.senders, keys);
  await waitForValue(
    'hits from memory',
    async () => (await cluster.totals('blocks'))('memory_hits_total'),
    (fromMemory) => fromMemory >= keys.length,
  );
});

test('the name of a deleted cache bucket is free for a durable one', async () => {
  const { send, senders } = cluster;
  const [bucket, keys] = [new CheckedBucket('reused'), keysOf('block-', 8)];
  await expectStatus(200, send('PUT', '/reused', cacheTags('8MiB')));
  await bucket.write(senders, keys, 4 * KIB);
  assert.equal(await outcome('DELETE', '/reused'), '409 BucketNotEmpty');
  await bucket.delete(senders, keys);
  await expectStatus(204, send('DELETE', '/reused'));
  await expectStatus(200, send('PUT', '/reused'));
  assert.equal(await outcome('GET', '/reused?cache'), '404 NoSuchConfiguration');
  await bucket.write(senders, keys, 4 * KIB);
  assert.deepEqual(await bucket.read(senders, keys), keys);
  assert.equal((await describeCache(send, 'blocks'))('UnavailableDrives'), 0);
  await cluster.nodes[3]?.end('SIGKILL');
  assert.deepEqual(await bucket.read(senders.slice(0, 3), keys), keys);
  assert.equal((await describeCache(send, 'blocks'))('UnavailableDrives'), 1);
});
