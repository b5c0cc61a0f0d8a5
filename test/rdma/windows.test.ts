/**
 * S3 over RDMA with libfabric's software providers, while a node is killed: all data is correct, and no transfer is declined. Tokens that a
 * node cannot serve are declined without harm.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { openlake, startCluster, type TestCluster } from '../cluster/cluster.ts';
import { exportedKeys } from '../cluster/four-nodes.ts';
import { rawClient } from '../cluster/signed-request.ts';
import { assertRight, bench, startLoad } from '../cluster/steady-load.ts';
import { scratchFolder } from '../node/scratch-folder.ts';
import { reservePort } from '../support/ports.ts';
import { waitForValue } from '../support/wait.ts';
import { sumOf } from './transfers.ts';

const OBJECTS = 16;
/** Several stripes, the last of which is partial. */
const OBJECT_BYTES = 5_000_000;

let cluster: TestCluster;

before(async () => {
  const resource = join(scratchFolder('openlake-windows-'), 'cluster.yaml');
  const minimal = readFileSync(new URL('../../crds/examples/minimal.yaml', import.meta.url), 'utf8');
  writeFileSync(resource, `${minimal}  service:\n    bucketMetrics: true\n    userMetrics: true\n`);
  cluster = await startCluster(resource);
  await cluster.waitHealthy();
});
after(() => cluster?.[Symbol.asyncDispose]());

/** Stores and reads objects by RDMA before, during and after `event`. */
async function loadAround(place: string, event: () => Promise<void>): Promise<void> {
  const objects = ['--size', String(OBJECT_BYTES), '--objects', String(OBJECTS)];
  const words = ['mixed', '--rdma', place, ...objects, '--concurrency', '4', '--count', '60'];
  const load = startLoad(cluster, [cluster.env['AWS_ENDPOINT_URL'] ?? ''], [...words, '--verify', '--retries', '0']);
  try {
    await load.oneRun();
    await event();
    await load.oneRun();
  } finally {
    assertRight(await load.end(), OBJECTS);
  }
}

/** The bytes that all nodes have counted as read and as written. */
async function transferBytesOf(kind: 'user' | 'bucket', name: string): Promise<number[]> {
  const { nodes } = await cluster.status();
  const metrics = await Promise.all(nodes.map(async ({ endpoints }) => (await fetch(`${endpoints.admin}/metrics`)).text()));
  return ['read', 'write'].map((direction) =>
    sumOf(metrics.join('\n'), `openlake_${kind}_transfer_bytes_total`, `${kind}="${name}",direction="${direction}"`),
  );
}

test('the bytes count once for their user and bucket, also those that other nodes deliver', async () => {
  const { code, stdout } = await openlake(['user', 'loader', '--create', '--policy', 'AmazonS3FullAccess'], cluster.env);
  const keys = exportedKeys(`${code} ${stdout}`.trim());
  const asLoader = { ...cluster, env: { ...cluster.env, AWS_ACCESS_KEY_ID: keys.access_key, AWS_SECRET_ACCESS_KEY: keys.secret_key } };
  const objects = ['--bucket', 'datasets', '--size', String(OBJECT_BYTES), '--objects', String(OBJECTS), '--count', String(OBJECTS)];
  const words = ['get', '--rdma', '127.0.0.1', ...objects, '--concurrency', '2', '--verify', '--retries', '0'];
  assertRight([await bench(asLoader, [cluster.env['AWS_ENDPOINT_URL'] ?? ''], words)], OBJECTS);

  // The final check reads each object once more.
  const expected = [2 * OBJECTS * OBJECT_BYTES, OBJECTS * OBJECT_BYTES];
  const isComplete = (counted: readonly number[]): boolean => counted.every((bytes, index) => bytes >= (expected[index] ?? 0));
  assert.deepEqual(await waitForValue("the user's bytes", () => transferBytesOf('user', 'loader'), isComplete), expected);
  assert.deepEqual(await waitForValue("the bucket's bytes", () => transferBytesOf('bucket', 'datasets'), isComplete), expected);
});

test('over TCP, while a node is killed', () => loadAround('127.0.0.1', () => cluster.stopNode('p0-3', 'KILL')));

test('over shared memory, while the node comes back', () => loadAround('shm', () => cluster.startNode('p0-3')));

test('the serving node reports what it transferred, over which provider, and that it declined nothing', async () => {
  const { nodes } = await cluster.status();
  const [asked] = nodes.filter(({ endpoints }) => endpoints.s3 === cluster.env['AWS_ENDPOINT_URL']);
  assert.ok(asked !== undefined);
  const metrics = await (await fetch(`${asked.endpoints.admin}/metrics`)).text();
  const value = (series: string): number =>
    Number(
      metrics
        .split('\n')
        .find((line) => line.startsWith(`${series} `))
        ?.split(' ')[1],
    );
  const requests = (outcome: string): number => value(`openlake_rdma_requests_total{outcome="${outcome}"}`);
  assert.deepEqual([requests('declined'), requests('failed')], [0, 0]);
  assert.ok(requests('moved') >= (3 + 4) * OBJECTS, 'the first test transferred every object three times, and at least four runs once');
  const [written, read] = ['write', 'read'].map((direction) => value(`openlake_rdma_transfer_bytes_total{direction="${direction}"}`));
  const others = [...metrics.matchAll(/^openlake_peer_rdma_bytes_total\{.*direction="delivered"\} (\S+)$/gm)];
  const delivered = others.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  assert.ok(delivered > 0, 'other nodes write their blocks themselves');
  assert.ok(written !== undefined && read !== undefined && written > 0 && read > 0, `${written} ${delivered} ${read}`);
  const devices = asked.rdma?.devices.map(({ name, provider }) => `${name} by ${provider}`);
  assert.deepEqual(devices, ['shm by shm', 'lo by tcp;ofi_rxm']);
  assert.match(cluster.log(asked.name), /S3 over RDMA is ready library="libfabric /);
});

/** As cuObject writes it: address, size, remote key, LID, DCT number, whether a GID follows, and the GID of 127.0.0.1. */
const CUOBJECT_TOKEN = '00007f0000001000:00800000:0000abcd:0000:00012f:1:00000000000000000000ffff7f000001';

test('an unaltered cuObject token is declined: a download arrives in the body, and an upload stores nothing', async () => {
  using client = rawClient(cluster.env);
  const content = randomBytes(300_000);
  assert.equal((await client.send('PUT', '/cuobject')).status, 200);
  assert.equal((await client.send('PUT', '/cuobject/model', { body: content })).status, 200);
  // Older clients append the start and the size of the transfer.
  for (const token of [CUOBJECT_TOKEN, `${CUOBJECT_TOKEN}:00007f0000001000:0000000000800000`]) {
    const headers = { 'x-amz-rdma-token': token };
    const put = await client.send('PUT', '/cuobject/model', { headers });
    assert.deepEqual([put.status, put.headers['x-amz-rdma-reply']], [501, '501']);
    assert.match(put.body.toString(), /<Detail>[^<]*cuObject/);
    const get = await client.send('GET', '/cuobject/model', { headers });
    assert.deepEqual([get.status, get.headers['x-amz-rdma-reply']], [200, '501']);
    assert.match(String(get.headers['x-amz-rdma-detail']), /cuObject/);
    assert.ok(get.body.equals(content), 'the declined upload did not replace the object');
  }
});

test('a client that has only verbs is declined by a node without a NIC at the first refusal, not after a timeout', async () => {
  using client = rawClient(cluster.env);
  assert.equal((await client.send('PUT', '/verbs')).status, 200);
  assert.equal((await client.send('PUT', '/verbs/model', { body: Buffer.from('data') })).status, 200);
  // Such a token names a port of the RDMA connection manager, on which no TCP socket listens.
  const port = (await reservePort()).toString(16).padStart(4, '0');
  const headers = { 'x-amz-rdma-token': `0:4:ofi1:rxm.1:0200${port}7f000001${'0'.repeat(16)}:1` };
  const get = await client.send('GET', '/verbs/model', { headers });
  assert.deepEqual([get.headers['x-amz-rdma-reply'], get.body.toString()], ['501', 'data']);
  assert.match(String(get.headers['x-amz-rdma-detail']), /refuses TCP connections/);
  const put = await client.send('PUT', '/verbs/model', { headers });
  assert.equal(put.status, 501, 'the refusal is remembered');
});
