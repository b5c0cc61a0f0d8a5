/** Creating, resizing and describing cache buckets. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { answerLogTarget } from '../../../node/s3/access/access-log-bucket.ts';
import { s3Router } from '../../../node/s3/router.ts';
import { emptyBucket, type MemoryBucket, memoryPrimitives } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

const GIB = 2 ** 30;
const LIMITS = { maxBytes: GIB, maxAgeSeconds: 3600 };

type Texts = Readonly<Record<string, string>>;

const tagList = (tags: Texts): string =>
  Object.entries(tags)
    .map(([key, value]) => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`)
    .join('');
const create = (bucket: string, tags: Texts, headers: Texts = {}) =>
  controlRequest('PUT', `/${bucket}`, {
    body: `<CreateBucketConfiguration><Tags>${tagList(tags)}</Tags></CreateBucketConfiguration>`,
    headers,
  });
const resize = (target: string, content: string) =>
  controlRequest('PUT', target, { body: `<CacheConfiguration>${content}</CacheConfiguration>` });
const claim = (bucket: string, content: string) =>
  controlRequest('PUT', `/${bucket}?namespace`, { body: `<BucketNamespace><Name>team</Name>${content}</BucketNamespace>` });

function twoKinds(cache: Partial<MemoryBucket> = {}) {
  const buckets = new Map<string, MemoryBucket>([
    ['cache', { ...emptyBucket(), cache: LIMITS, ...cache }],
    ['durable', emptyBucket()],
  ]);
  // The region in which creating a bucket again succeeds.
  return { buckets, ...memoryRouter(buckets, 'us-east-1') };
}

for (const [size, age, cache] of [
  ['200GiB', '1h30m', { maxBytes: 200 * GIB, maxAgeSeconds: 5400 }],
  ['1048576', '1', { maxBytes: 2 ** 20, maxAgeSeconds: 1 }],
  ['9007199254740991', '365d', { maxBytes: 2 ** 53 - 1, maxAgeSeconds: 31_536_000 }],
] as const) {
  test(`CreateBucket consumes the cache tags ${size} and ${age}, and stores the others`, async () => {
    const { buckets, send } = twoKinds();
    assert.equal((await send(create('new', { 'openlake:cache': size, team: 'ml', 'openlake:cache-max-age': age }))).status, 200);
    assert.deepEqual(buckets.get('new')?.cache, cache);
    assert.deepEqual(documentOf(await send(controlRequest('GET', '/new?tagging'))), { TagSet: { Tag: { Key: 'team', Value: 'ml' } } });
  });
}

for (const [tags, named] of [
  [{ 'openlake:cache': '1048575' }, /openlake:cache is .*1048575.*at least 1MiB/],
  [{ 'openlake:cache': '8PiB' }, /below 8PiB/],
  [{ 'openlake:cache': '' }, /expected a size/],
  [{ 'openlake:cache-max-age': '1h' }, /without openlake:cache/],
  ...['0', '1500ms', '366d', 'soon'].map(
    (age) => [{ 'openlake:cache': '1GiB', 'openlake:cache-max-age': age }, /from 1s to 365d/] as const,
  ),
] as const) {
  test(`the tags ${JSON.stringify(tags)} create nothing`, async () => {
    const { buckets, send } = twoKinds();
    const reply = await send(create('new', tags));
    assert.deepEqual([documentOf(reply)['Code'], buckets.has('new')], ['InvalidArgument', false]);
    assert.match(reply.body, named);
  });
}

test('Object Lock is refused before the cache bucket is created', async () => {
  const { buckets, send } = twoKinds();
  const reply = await send(create('new', { 'openlake:cache': '1GiB' }, { 'x-amz-bucket-object-lock-enabled': 'true' }));
  assert.deepEqual([reply.status, documentOf(reply)['Code'], buckets.has('new')], [409, 'InvalidBucketState', false]);
});

test('creating a cache bucket again succeeds only with the same limits, and changes nothing otherwise', async () => {
  const { buckets, send } = twoKinds();
  const same = { 'openlake:cache': '1GiB', 'openlake:cache-max-age': '1h' };
  for (const [bucket, tags] of [
    ['durable', same],
    ['cache', { ...same, 'openlake:cache': '2GiB' }],
    ['cache', { 'openlake:cache': '1GiB' }],
  ] as const) {
    assert.equal(documentOf(await send(create(bucket, { ...tags, team: 'ml' })))['Code'], 'BucketAlreadyOwnedByYou');
  }
  assert.deepEqual(buckets, twoKinds().buckets);
  assert.equal((await send(create('cache', same))).status, 200);
});

const owned = (): Partial<MemoryBucket> => ({ settings: new Map([['namespace', { text: 'team', etag: '' }]]) });

test('a request for a durable bucket fails on a cache bucket, and changes nothing', async () => {
  const { buckets, send } = twoKinds(owned());
  for (const request of [controlRequest('PUT', '/cache'), create('cache', { team: 'ml' }), claim('cache', '<Create>true</Create>')]) {
    const reply = await send(request);
    assert.deepEqual([reply.status, documentOf(reply)['Code']], [409, 'BucketAlreadyOwnedByYou']);
    assert.match(reply.body, /is a cache bucket/);
  }
  assert.deepEqual(buckets, twoKinds(owned()).buckets);
  assert.equal((await send(controlRequest('PUT', '/durable'))).status, 200);
});

test('PutBucketTagging refuses the cache tags', async () => {
  const { buckets, send } = twoKinds();
  for (const key of ['openlake:cache', 'openlake:cache-max-age']) {
    const body = `<Tagging><TagSet>${tagList({ [key]: '1' })}</TagSet></Tagging>`;
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
    assert.equal(documentOf(await send(controlRequest('PUT', '/durable?tagging', { body, headers })))['Code'], 'InvalidTag');
  }
  assert.equal(buckets.get('durable')?.settings.size, 0);
});

test('GET shows limits and usage, and its document can be put back', async () => {
  const requests = { hits: 5, misses: 7, lookupHits: 8, lookupMisses: 9, declined: 3 };
  const { buckets, send } = twoKinds({ counters: { objects: 2, bytes: 30, ...requests, evictions: 4, evictionAgeSeconds: 242 } });
  const reply = await send(controlRequest('GET', '/cache?cache'));
  assert.deepEqual(documentOf(reply), {
    MaxBytes: String(GIB),
    MaxAgeSeconds: '3600',
    Usage: {
      Objects: '2',
      Bytes: '30',
      Hits: '5',
      Misses: '7',
      LookupHits: '8',
      LookupMisses: '9',
      Declined: '3',
      Evictions: '4',
      EvictionAgeSeconds: '61',
      UnavailableDrives: '0',
    },
  });
  assert.equal((await send(controlRequest('PUT', '/cache?cache', { body: reply.body.replace('3600', '60') }))).status, 200);
  assert.deepEqual(buckets.get('cache')?.cache, { maxBytes: GIB, maxAgeSeconds: 60 });
});

test('PUT replaces both limits, and GET omits what there is not', async () => {
  const { send } = twoKinds();
  assert.equal((await send(resize('/cache?cache', '<MaxBytes>2000000</MaxBytes>'))).status, 200);
  const { body } = await send(controlRequest('GET', '/cache?cache'));
  assert.match(body, /<MaxBytes>2000000</);
  assert.doesNotMatch(body, /AgeSeconds/);
});

test('a cache cannot be removed, emptied of its limits, or added to a durable bucket', async () => {
  const { buckets, send } = twoKinds();
  for (const [request, code] of [
    [controlRequest('DELETE', '/cache?cache'), 'NotImplemented'],
    [resize('/cache?cache', ''), 'MalformedXML'],
    [resize('/cache?cache', '<MaxBytes>0</MaxBytes>'), 'InvalidArgument'],
    [resize('/durable?cache', '<MaxBytes>2000000</MaxBytes>'), 'InvalidBucketState'],
    [controlRequest('GET', '/durable?cache'), 'NoSuchConfiguration'],
    [controlRequest('GET', '/absent?cache'), 'NoSuchBucket'],
  ] as const) {
    assert.equal(documentOf(await send(request))['Code'], code);
  }
  assert.deepEqual(buckets, twoKinds().buckets);
});

test('HeadBucket shows the size of a cache even while usage is incomplete', async () => {
  const memory = memoryPrimitives(twoKinds().buckets);
  const primitives = { ...memory, usage: async (bucket?: string) => ({ ...(await memory.usage(bucket)), missingSets: 1 }) };
  const send = s3Router({ primitives, owner: { id: 'o', displayName: 'o' }, region: 'r' }, () => undefined);
  const sizeOf = async (target: string) => (await send(controlRequest('HEAD', target))).headers['x-openlake-cache-max-bytes'];
  assert.deepEqual([await sizeOf('/cache'), await sizeOf('/durable')], [String(GIB), undefined]);
});

test('a namespace creates a cache bucket in one request, and only that namespace resizes it', async () => {
  const { buckets, send } = twoKinds();
  const limits = `<CacheMaxBytes>${GIB}</CacheMaxBytes><CacheMaxAgeSeconds>3600</CacheMaxAgeSeconds>`;
  assert.equal((await send(claim('durable', limits))).status, 400);
  for (const attempt of ['first', 'retry']) assert.equal((await send(claim('new', `<Create>true</Create>${limits}`))).status, 200, attempt);
  assert.equal((await send(claim('new', '<Create>true</Create><CacheMaxBytes>2000000</CacheMaxBytes>'))).status, 409);
  assert.equal((await send(resize('/new?cache&x-openlake-namespace=other', '<MaxBytes>2000000</MaxBytes>'))).status, 403);
  assert.deepEqual(buckets.get('new')?.cache, LIMITS);
  assert.equal((await send(resize('/new?cache&x-openlake-namespace=team', '<MaxBytes>2000000</MaxBytes>'))).status, 200);
});

test('a cache bucket receives no logs', async () => {
  const { buckets, send } = twoKinds();
  const body = '<BucketLoggingStatus><LoggingEnabled><TargetBucket>cache</TargetBucket></LoggingEnabled></BucketLoggingStatus>';
  assert.equal(documentOf(await send(controlRequest('PUT', '/durable?logging', { body })))['Code'], 'InvalidTargetBucketForLogging');
  const cluster = { primitives: memoryPrimitives(buckets), namespace: undefined };
  const reply = await answerLogTarget({ bucket: 'cache', prefix: 'audit' }, cluster);
  assert.deepEqual([reply.status, reply.body], [403, 'it is a cache bucket, which would evict the log']);
});
