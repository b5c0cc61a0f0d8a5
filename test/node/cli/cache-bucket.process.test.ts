/** `openlake bucket --cache`, as a process, against the control plane's router over memory. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { s3Router } from '../../../node/s3/router.ts';
import { openlake } from '../../cluster/cluster.ts';
import { listen } from '../listen.ts';
import { emptyBucket, type MemoryBucket, memoryPrimitives } from '../s3/memory-primitives.ts';
import { clusterRouter, controlRequest } from '../s3/s3-fixture.ts';

const GIB = 2 ** 30;

/** As the router of a served folder. */
const withoutCluster: typeof clusterRouter = (buckets) =>
  s3Router({ primitives: memoryPrimitives(buckets), owner: { id: 'o', displayName: 'o' }, region: 'us-east-1' }, () => undefined);

async function serve(buckets: Map<string, MemoryBucket>, routerOf = clusterRouter) {
  const send = routerOf(buckets);
  const server = createServer((request, response) => {
    void text(request)
      .then((body) => send(controlRequest(request.method ?? '', request.url ?? '', { body })))
      .then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
  });
  const env = {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${await listen(server)}`,
    AWS_ACCESS_KEY_ID: 'key',
    AWS_SECRET_ACCESS_KEY: 'secret',
  };
  return {
    run: (line: string) => openlake(['bucket', ...line.split(' ')], env),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

test('it creates a cache bucket, and an option that is left out keeps its value', async () => {
  const buckets = new Map<string, MemoryBucket>();
  await using endpoint = await serve(buckets);
  for (const [options, maxBytes, maxAgeSeconds] of [
    ['--cache 200GiB --max-age 1h', 200 * GIB, 3600],
    ['--cache 1GiB', GIB, 3600],
    ['--max-age 90', GIB, 90],
    ['--max-age none', GIB, 0],
  ] as const) {
    const { code, stderr } = await endpoint.run(`blocks ${options}`);
    assert.deepEqual([code, stderr, buckets.get('blocks')?.cache], [0, '', { maxBytes, maxAgeSeconds }], options);
  }
});

test('it shows the columns of caches only if there is one', async () => {
  const requests = { hits: 5, misses: 0, lookupHits: 5, lookupMisses: 7, declined: 3 };
  const counters = { ...requests, evictions: 2, evictionAgeSeconds: 180 };
  const cache = { ...emptyBucket(), cache: { maxBytes: GIB, maxAgeSeconds: 0 }, counters };
  await using endpoint = await serve(new Map<string, MemoryBucket>().set('blocks', cache).set('photos', emptyBucket()));
  const rows = (await endpoint.run('--region us-east-1')).stdout.trim().split('\n');
  assert.deepEqual(
    rows.map((row) => row.split(/ {2,}/).slice(5)),
    [
      ['CACHE', 'MAX AGE', 'LOOKUP HITS', 'GET HITS', 'DECLINED', 'EVICTIONS', 'EVICTION AGE'],
      ['1.0 GiB', '-', '41% of 12', '100% of 5', '3', '2', '1m30s'],
      Array(7).fill('-'),
    ],
  );
  const { buckets } = JSON.parse((await endpoint.run('--json')).stdout) as { readonly buckets: readonly { readonly cache?: object }[] };
  assert.deepEqual(
    buckets.map((bucket) => bucket.cache),
    [{ maxBytes: GIB, maxAgeSeconds: null, ...requests, evictions: 2, evictionAgeSeconds: 90, unavailableDrives: 0 }, undefined],
  );
  assert.doesNotMatch((await endpoint.run('photos')).stdout, /CACHE/);
});

test('it says that the figures leave out unavailable drives', async () => {
  const cache = { ...emptyBucket(), cache: { maxBytes: GIB, maxAgeSeconds: 0 }, counters: { hits: 43 }, unavailableDrives: 2 };
  await using endpoint = await serve(new Map([['blocks', cache]]));
  assert.match((await endpoint.run('blocks')).stdout, /100% of 43.*\n\n2 drives are unavailable\. .* misses/);
});

test('what it refuses changes nothing', async () => {
  const buckets = new Map([['photos', emptyBucket()]]);
  await using endpoint = await serve(buckets, withoutCluster);
  for (const [line, expectedCode, message] of [
    ['blocks --cache 1GiB', 1, /not created: the endpoint does not support cache buckets/],
    ['blocks --max-age 1h', 1, /does not exist: --cache SIZE creates it/],
    ['photos --cache 1GiB', 1, /is durable and cannot become a cache bucket/],
    ['blocks --cache 200', 2, /--cache is '200': expected a size of at least 1MiB/],
    ['blocks --cache 1GiB --max-age 0', 2, /--max-age is '0': expected whole seconds.*, or none/],
    ['blocks --cache 1GiB --no-quota', 2, /cannot be combined/],
    ['blocks --cache 1GiB --max-objects 5', 2, /cannot be combined/],
    ['--cache 1GiB', 2, /require a bucket name/],
  ] as const) {
    const { code, stderr } = await endpoint.run(line);
    assert.match(stderr, message);
    assert.equal(code, expectedCode, line);
  }
  assert.deepEqual(buckets, new Map([['photos', emptyBucket()]]));
});
