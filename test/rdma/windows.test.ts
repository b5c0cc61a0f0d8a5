/**
 * S3 over RDMA with a third-party client, over libfabric's software providers, while a node is killed: all data is correct, and no transfer
 * is declined.
 */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { startCluster, type TestCluster } from '../cluster/cluster.ts';
import { pythonEnvironment, WINDOW_CLIENT } from '../provision/python-clients.mjs';

const OBJECTS = 500;

/** A small client, which the tests build upon. */
const examples = join(import.meta.dirname, '..', '..', 'docs', 'examples', 'rdma');

let cluster: TestCluster;
let folder: string;
let library: string;

before(async () => {
  folder = mkdtempSync(join(tmpdir(), 'openlake-rdma-'));
  library = join(folder, 'window.so');
  const words = ['-shared', '-fPIC', '-O1', '-Wall', '-o', library, join(examples, 'window.c'), '-lfabric', '-lpthread'];
  const built = spawnSync('cc', words, { encoding: 'utf8' });
  assert.equal(built.status, 0, built.stderr);
  cluster = await startCluster();
  await cluster.waitHealthy();
});
after(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
});

type Seen = { readonly objects: number; readonly ranges: number; readonly wrong: number; readonly failed: readonly string[] };

/** Runs the client; `atHalf` is called when half of its objects are done. */
async function storeAndRead(bucket: string, provider: Readonly<Record<string, string>>, atHalf: () => Promise<void>): Promise<Seen> {
  await cluster.awsMust('s3api', 'create-bucket', '--bucket', bucket);
  const python = join(pythonEnvironment(WINDOW_CLIENT), 'bin', 'python');
  const client = spawn(python, [join(import.meta.dirname, 'storage_client.py'), bucket, String(OBJECTS)], {
    env: { ...process.env, ...cluster.env, WINDOW_LIBRARY: library, PYTHONPATH: examples, ...provider },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let printed = '';
  let errors = '';
  let half: Promise<void> | undefined;
  client.stderr.setEncoding('utf8').on('data', (text: string) => {
    errors += text;
  });
  client.stdout.setEncoding('utf8').on('data', (text: string) => {
    printed += text;
    if (printed.startsWith('half\n')) half ??= atHalf();
  });
  const code = await new Promise((resolve) => client.on('close', resolve));
  await half;
  assert.equal(code, 0, errors);
  console.log(errors.trim());
  return JSON.parse(printed.replace('half\n', '')) as Seen;
}

const WHOLE: Seen = { objects: OBJECTS, ranges: OBJECTS, wrong: 0, failed: [] };

test('over TCP, while a node is killed', async () => {
  const provider = { WINDOW_PROVIDER: 'tcp;ofi_rxm', WINDOW_ADDRESS: '127.0.0.1' };
  const seen = await storeAndRead('over-tcp', provider, () => cluster.stopNode('p0-3', 'KILL'));
  assert.deepEqual(seen, WHOLE);
});

test('over shared memory, while the node comes back', async () => {
  const seen = await storeAndRead('over-memory', { WINDOW_PROVIDER: 'shm' }, () => cluster.startNode('p0-3'));
  assert.deepEqual(seen, WHOLE);
});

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
  const requests = ['moved', 'declined', 'failed'].map((outcome) => value(`openlake_rdma_requests_total{outcome="${outcome}"}`));
  // Each test stored the objects, and read each of them and a range of it.
  assert.deepEqual(requests, [6 * OBJECTS, 0, 0]);
  const [written, read] = ['write', 'read'].map((direction) => value(`openlake_rdma_transfer_bytes_total{direction="${direction}"}`));
  const others = [...metrics.matchAll(/^openlake_peer_rdma_bytes_total\{.*direction="delivered"\} (\S+)$/gm)];
  const delivered = others.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  assert.ok(delivered > 0, 'other nodes write their blocks themselves');
  assert.ok(written !== undefined && read !== undefined && written + delivered > read && read > 0, `${written} ${delivered} ${read}`);
  const devices = asked.rdma?.devices.map(({ name, provider }) => `${name} by ${provider}`);
  assert.deepEqual(devices, ['shm by shm', 'lo by tcp;ofi_rxm']);
  assert.match(cluster.log(asked.name), /S3 over RDMA is ready library="libfabric /);
});
