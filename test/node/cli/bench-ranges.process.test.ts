/** `openlake bench range` against a real node, and against a server that records its requests. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { HeadObjectCommand, ListObjectsV2Command } from '@aws-sdk/client-s3';
import { runProgram } from '../../cluster/cluster.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../engine/node-process.ts';
import { listen } from '../listen.ts';

const PROGRAM = join(import.meta.dirname, '../../../node/cli/bench.ts');
const Bucket = 'openlake-bench';
/** With parts of 5 MiB, a third of the ranges span both. */
const OBJECTS = '--size 7MiB --objects 2 --payload unsigned';
const RANGE = `range ${OBJECTS} --range-size 1800001 --count 20 --concurrency 3`;

type Figures = { readonly name: string; readonly count: number; readonly bytes: number; readonly perSecond?: number };
type Report = { readonly operations: readonly Figures[]; readonly failures: readonly string[]; readonly violations: number };

async function bench(endpoint: string, line: string): Promise<Report & { readonly code: number }> {
  const env = { AWS_ACCESS_KEY_ID: 'AKIASAMPLE', AWS_SECRET_ACCESS_KEY: 'sample-secret-key' };
  const args = [PROGRAM, ...line.split(' '), '--endpoint', endpoint, '--json'];
  const { code, stdout, stderr } = await runProgram(process.execPath, { args, env });
  assert.notEqual(stdout, '', stderr);
  return { code, ...(JSON.parse(stdout) as Report) };
}

test('ranges of single-part, multipart and prepared objects are verified, and the objects removed', async () => {
  using folder = temporaryFolder();
  const [config] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  assert.ok(config !== undefined);
  await using node = new NodeProcess(folder.path, config);
  await node.ready();
  const run = (line: string) => bench(`http://${config.listen.s3}`, line);
  const client = node.client();

  const single = await run(`${RANGE} --threads 2 --verify`);
  assert.deepEqual([single.code, single.failures], [0, []]);
  const timed = single.operations.filter(({ perSecond = 0 }) => perSecond > 0).map(({ name, count, bytes }) => [name, count, bytes]);
  assert.deepEqual(timed, [['range', 20, 20 * 1_800_001]]);
  assert.equal((await client.send(new ListObjectsV2Command({ Bucket }))).KeyCount, 0);

  const multipart = await run(`${RANGE} --part-size 5MiB --verify --seed 1 --keep`);
  assert.deepEqual([multipart.code, multipart.failures], [0, []]);
  assert.match((await client.send(new HeadObjectCommand({ Bucket, Key: 'bench/0000000001' }))).ETag ?? '', /-2"$/);
  const batches = `range ${OBJECTS} --batch 100 --count 5 --prepared --keep --verify`;
  const batched = await run(`${batches} --seed 1`);
  const read = batched.operations.find(({ name }) => name === 'range');
  assert.deepEqual([batched.failures, read?.count, Math.floor((read?.bytes ?? 0) / 500 / 4096)], [[], 5, 1]);
  assert.equal((await run(`${batches} --seed 2`)).violations, 5);
  assert.match((await run(`${batches} --seed 1 --prefix missing/`)).failures.join(), /the entry is '404 0 0 NoSuchKey'/);
  const other = await run(`${RANGE} --prepared --verify --seed 2`);
  assert.deepEqual([other.code, other.violations], [1, 20]);
  assert.match(other.failures.join(), /bytes=\d+-\d+: received other bytes than were written/);

  const missing = await run(`${RANGE} --prepared`);
  assert.equal(missing.code, 1);
  assert.match(missing.failures.join(), /status 404/);
  assert.equal((await run(`prepare ${OBJECTS} --concurrency 2 --seed 3 --keep`)).code, 0);
  assert.deepEqual((await run(`range ${OBJECTS} --duration 200ms --prepared --verify --seed 3`)).failures, []);
});

test('one connection reads every offset of every object, and a server that ignores the range fails the run', async () => {
  const asked = new Set<string>();
  await using server = createServer(({ method, url, headers }, response) => {
    if (method === 'GET') asked.add(`${url?.slice(-1)} ${headers.range}`);
    response.end(method === 'GET' ? '123456' : '');
  });
  const line = 'range --size 6 --range-size 4 --objects 2 --count 100 --concurrency 1 --prepared --seed 1';
  const { code, failures } = await bench(`http://127.0.0.1:${await listen(server)}`, line);
  const expected = [0, 1].flatMap((object) => ['0-3', '1-4', '2-5'].map((range) => `${object} bytes=${range}`));
  assert.deepEqual([code, [...asked].toSorted()], [1, expected]);
  assert.match(failures.join(), /received 6 bytes, expected 4/);
});
