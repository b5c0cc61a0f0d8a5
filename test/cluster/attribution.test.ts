/** The load of users and buckets on real nodes: in the metrics, in the status, and for whom. */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { CLUSTER_API_VERSION, type ClusterStatus } from '../../node/cluster-api/contract.ts';
import { dataPaths } from '../../operator/local/directory/paths.ts';
import { scratchFolder } from '../node/scratch-folder.ts';
import { eventually, waitForValue, waitUntil } from '../support/wait.ts';
import { openlake, startCluster } from './cluster.ts';
import { policyOf, textIn } from './iam-requests.ts';
import { type Parts, type Reply, rawClient } from './signed-request.ts';

type Env = Readonly<Record<string, string>>;

const resource = join(scratchFolder('openlake-attribution-'), 'cluster.yaml');
const minimal = readFileSync(new URL('../../crds/examples/minimal.yaml', import.meta.url), 'utf8');
writeFileSync(resource, `${minimal}  service:\n    bucketMetrics: true\n    userMetrics: true\n`);
const cluster = await startCluster(resource);
after(() => cluster[Symbol.asyncDispose]());
const { nodes } = await cluster.waitHealthy();
const SMALL = randomBytes(2 ** 16);
const BODY = randomBytes(2 * 2 ** 20);

async function send(env: Env, line: string, parts: Parts = {}): Promise<Reply> {
  const [method = '', path = '', query] = line.split(/[ ?]/);
  using client = rawClient(env);
  return await client.send(method, path, { ...parts, ...(query !== undefined && { query }) });
}

function call(env: Env, Action: string, words: Env): Promise<Reply> {
  const body = new URLSearchParams({ Action, Version: '2010-05-08', ...words }).toString();
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  return send(env, 'POST /', { service: 'iam', body, headers, payload: createHash('sha256').update(body).digest('hex') });
}

async function createUser(UserName: string, Action: string | readonly string[], Resource = '*'): Promise<Env> {
  await call(cluster.env, 'CreateUser', { UserName });
  await call(cluster.env, 'PutUserPolicy', {
    UserName,
    PolicyName: 'own',
    PolicyDocument: policyOf({ Effect: 'Allow', Action, Resource }),
  });
  const key = (await call(cluster.env, 'CreateAccessKey', { UserName })).body.toString();
  return { ...cluster.env, AWS_ACCESS_KEY_ID: textIn(key, 'AccessKeyId'), AWS_SECRET_ACCESS_KEY: textIn(key, 'SecretAccessKey') };
}

const through = (env: Env, node: number): Env => ({ ...env, AWS_ENDPOINT_URL: nodes[node]?.endpoints.s3 ?? '' });
const command = async (): Promise<string> => (await openlake(['status', '--data', cluster.dataFolder])).stdout;
const statusFor = (env: Env): Promise<Reply> => call(env, 'GetClusterStatus', { Version: CLUSTER_API_VERSION });

async function scrape(): Promise<string> {
  return (await Promise.all(nodes.map(async ({ endpoints }) => (await fetch(`${endpoints.admin}/metrics`)).text()))).join('\n');
}

/** The requests, read bytes and written bytes of all nodes. */
async function totalsOf(kind: 'user' | 'bucket', name: string): Promise<number[]> {
  const lines = (await scrape()).split('\n');
  const label = `${kind}="${name}"`;
  const series = [`requests_total{${label}}`, ...['read', 'write'].map((to) => `transfer_bytes_total{${label},direction="${to}"}`)];
  return series.map((one) =>
    lines.filter((line) => line.startsWith(`openlake_${kind}_${one} `)).reduce((total, line) => total + Number(line.split(' ')[1]), 0),
  );
}

async function waitForTotals(kind: 'user' | 'bucket', name: string, expected: readonly number[]): Promise<void> {
  const isComplete = ([requests = 0]: readonly number[]): boolean => requests >= (expected[0] ?? 0);
  const [requests, readBytes = 0, writeBytes] = await waitForValue(`the requests of ${name}`, () => totalsOf(kind, name), isComplete);
  // The response to a batch counts with its framing.
  assert.deepEqual([requests, readBytes - (readBytes % 1024), writeBytes], expected);
}

for (const bucket of ['datasets', 'crawl']) assert.equal((await send(cluster.env, `PUT /${bucket}`)).status, 200);
const loader = await createUser('loader', 's3:*', 'arn:aws:s3:::datasets*');
const lister = await createUser('lister', 's3:*', 'arn:aws:s3:::crawl*');

test('uploads, batches and direct transfers count on any node, and bad signatures make no name appear', async () => {
  const forged = { ...(await createUser('victim', 's3:*')), AWS_SECRET_ACCESS_KEY: 'wrong' };
  assert.equal((await send(forged, 'GET /invented')).code, 'SignatureDoesNotMatch');
  assert.ok((await send(loader, 'GET /forbidden')).status >= 400);

  assert.equal((await send(loader, 'PUT /datasets/large', { body: BODY })).status, 200);
  assert.equal((await send(through(loader, 1), 'PUT /datasets/small', { body: SMALL })).status, 200);
  assert.equal((await send(through(loader, 2), 'POST /datasets?batch', { body: 'small\nsmall\nsmall\n' })).status, 200);
  let gets = 0;
  // A node offers shard maps once it has seen that all others support them.
  await waitUntil('a shard map', async () => {
    gets += 1;
    const { headers } = await send(through(loader, 3), 'GET /datasets/large', { headers: { 'x-openlake-direct': '1' } });
    return 'x-openlake-direct-length' in headers;
  });
  const bytes = [3 * SMALL.length + gets * BODY.length, SMALL.length + BODY.length];
  await waitForTotals('user', 'loader', [6 + gets, ...bytes]);
  await waitForTotals('bucket', 'datasets', [5 + gets, ...bytes]);
  assert.doesNotMatch(await scrape(), /victim|invented|forbidden/);
});

test('the status shows the busiest to those who may list them, until the load ends', async (context) => {
  const [watcher, auditor] = [await createUser('watcher', 'openlake:*'), await createUser('auditor', ['openlake:*', 'iam:ListUsers'])];
  assert.equal((await openlake(['user', 'lister', '--requests-per-second', '1'], cluster.env)).code, 0);
  const underLoad = async (what: string, read: () => Promise<string>, wanted: RegExp): Promise<string> => {
    const loadAndRead = async (): Promise<string> => {
      await Promise.all(Array.from({ length: 20 }, (_, index) => send(through(lister, index % nodes.length), 'GET /crawl')));
      await send(loader, 'GET /datasets/small');
      return await read();
    };
    return await waitForValue(what, loadAndRead, (text) => wanted.test(text));
  };
  const text = await underLoad('the command', command, /\n +lister +[\d.,]+ +- +- +[\d.,]+ +1 request\/s\n +loader /);
  context.diagnostic(text.slice(text.indexOf('Busiest')));
  assert.match(text, /^cluster minimal: Ready/);

  const jsonFor = (env: Env) => async () => (await statusFor(env)).body.toString();
  const status = JSON.parse(await underLoad("the auditor's status", jsonFor(auditor), /"lister"/)) as ClusterStatus;
  assert.deepEqual([status.load?.users[0]?.requestsPerSecondLimit, status.load?.missingNodes], [1, 0]);
  assert.ok(status.traffic.every(({ errorsPerSecond }) => errorsPerSecond === 0));
  assert.doesNotMatch(await underLoad("the watcher's status", jsonFor(watcher), /"hasHiddenUsers":true/), /lister|loader/);
  assert.equal((await statusFor(loader)).status, 403);
  for (const route of ['/v1/load', '/report']) assert.equal((await fetch(`${nodes[0]?.endpoints.admin}${route}`)).status, 401);

  await waitForValue('the load to vanish', cluster.status, ({ load }) => load?.users.length === 0 && load.buckets.length === 0);
  assert.doesNotMatch(await command(), /Busiest/);
});

test('a node stops naming users in its metrics without a restart, and then counts them as others', async () => {
  assert.match(await scrape(), /user="lister"/);
  for (const { name } of nodes) {
    const file = join(dataPaths(cluster.dataFolder).node(name).config, `${name}.toml`);
    writeFileSync(file, readFileSync(file, 'utf8').replace('user_metrics = true', 'user_metrics = false'));
  }
  await waitForValue('the names to vanish', scrape, (text) => !/user="(?!\(others\))/.test(text));
  assert.equal((await send(loader, 'GET /datasets/small')).status, 200);
  await eventually(async () => (await totalsOf('user', '(others)'))[1] === SMALL.length);
});
