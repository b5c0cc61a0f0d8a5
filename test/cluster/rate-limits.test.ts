/** Rate limits of a user and of a bucket hold across four real nodes. The simulation in test/node/shares checks their accuracy. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { exportedKeys, fourNodes } from './four-nodes.ts';
import { type RawClient, type Reply, rawClient } from './signed-request.ts';
import { awsSettings, type Keys } from './users-page.ts';

const LIMIT_HEADER = 'x-openlake-rate-limit';
const REQUESTS_PER_SECOND = 40;
const SMALL_BYTES = 64 * 1024;
const BYTES_PER_SECOND = REQUESTS_PER_SECOND * SMALL_BYTES;
const SETTLE_MS = 7_000;
const MEASURE_MS = 8_000;

type Measured = { readonly perSecond: number; readonly refusals: readonly Reply[] };

/** Two streams for each client. The result is the rate of successful requests once the shares have settled. */
async function measure(clients: readonly RawClient[], send: (client: RawClient) => Promise<Reply>): Promise<Measured> {
  const startMs = performance.now() + SETTLE_MS;
  const refusals: Reply[] = [];
  let successes = 0;
  const stream = async (client: RawClient): Promise<void> => {
    while (performance.now() < startMs + MEASURE_MS) {
      const reply = await send(client);
      const sinceMs = performance.now() - startMs;
      if (reply.status === 200) successes += sinceMs >= 0 && sinceMs < MEASURE_MS ? 1 : 0;
      else refusals.push(reply);
      if (reply.status !== 200) await sleep(50);
    }
  };
  await Promise.all([...clients, ...clients].map(stream));
  return { perSecond: (1000 * successes) / MEASURE_MS, refusals };
}

function named({ refusals }: Measured): string[] {
  return [...new Set(refusals.map(({ status, code, headers }) => `${status} ${code} ${headers[LIMIT_HEADER]}`))];
}

/** Of the response to a GET that offers a direct transfer. */
async function lengthOf([client]: readonly RawClient[], path: string): Promise<number | undefined> {
  return (await client?.send('GET', path, { headers: { 'x-openlake-direct': '1' } }))?.body.length;
}

test('limits hold for the whole cluster', async (context) => {
  await using cluster = await fourNodes();
  using stack = new DisposableStack();
  const run = async (...words: readonly string[]): Promise<string> => {
    const output = await cluster.run(...words);
    assert.match(output, /^0/);
    return output;
  };
  const clientsOf = (keys: Keys): RawClient[] =>
    cluster.configs.map((config) => stack.use(rawClient({ ...cluster.envOf(keys), ...awsSettings(config) })));
  const user = async (name: string, ...limit: readonly string[]): Promise<RawClient[]> => {
    const keys = exportedKeys(await run('user', name, '--create', '--policy', 'AmazonS3FullAccess'));
    if (limit.length > 0) await run('user', name, ...limit);
    return clientsOf(keys);
  };
  const requestLimit = ['--requests-per-second', String(REQUESTS_PER_SECOND)];
  const byteLimit = ['--bytes-per-second', String(BYTES_PER_SECOND)];
  const [root] = clientsOf(cluster.root);
  assert.ok(root !== undefined);
  const body = Buffer.alloc(SMALL_BYTES, 1);
  for (const bucket of ['free', 'few-requests', 'few-bytes']) {
    assert.equal((await root.send('PUT', `/${bucket}`)).status, 200);
    assert.equal((await root.send('PUT', `/${bucket}/small`, { body })).status, 200);
    assert.equal((await root.send('PUT', `/${bucket}/large`, { body: Buffer.alloc(2 ** 21, 2) })).status, 200);
  }
  await run('bucket', 'few-requests', ...requestLimit);
  await run('bucket', 'few-bytes', ...byteLimit);
  const [alice, bob, carol] = [await user('alice', ...requestLimit), await user('bob', ...byteLimit), await user('carol')];

  // Equal shares that were never adjusted would give a quarter or a half of the limit, and a limit for each node two or four times.
  const [userRequests, userBytes, bucketRequests, bucketBytes] = await Promise.all([
    measure(alice, (client) => client.send('GET', '/free', { query: 'list-type=2' })),
    measure(bob.slice(3), (client) => client.send('PUT', '/free/upload', { body })),
    measure(carol.slice(1, 3), (client) => client.send('GET', '/few-requests/small')),
    measure(carol, (client) => client.send('GET', '/few-bytes/small')),
  ]);

  await context.test('each limit is used, and not exceeded', () => {
    for (const [name, { perSecond }] of Object.entries({ userRequests, userBytes, bucketRequests, bucketBytes })) {
      const ratio = perSecond / REQUESTS_PER_SECOND;
      context.diagnostic(`${name}: ${ratio.toFixed(2)} of the limit`);
      assert.ok(ratio > 0.6 && ratio < 1.4, `${name}: ${ratio} of the limit`);
    }
  });

  await context.test('a refusal names its limit, and bytes are paced instead', () => {
    assert.deepEqual(named(userRequests), ['503 SlowDown user-requests']);
    assert.deepEqual(named(bucketRequests), ['503 SlowDown bucket-requests']);
    assert.match(String(userRequests.refusals[0]?.body), /40 requests per second/);
    assert.deepEqual([...named(userBytes), ...named(bucketBytes)], []);
  });

  await context.test('root is never limited', async () => {
    const replies = await Promise.all(Array.from({ length: 4 * REQUESTS_PER_SECOND }, () => root.send('HEAD', '/few-requests/small')));
    assert.deepEqual(new Set(replies.map(({ status }) => status)), new Set([200]));
    assert.equal((await root.send('GET', '/few-bytes/large')).headers[LIMIT_HEADER], undefined);
  });

  await context.test('there is no shard map under a byte limit', async () => {
    assert.ok(Number(await lengthOf(carol, '/free/large')) < SMALL_BYTES);
    assert.deepEqual([await lengthOf(carol, '/few-bytes/large'), await lengthOf(bob, '/free/large')], [2 ** 21, 2 ** 21]);
  });
});
