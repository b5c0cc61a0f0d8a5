/** `openlake bench checkpoint` and `--payload` against a real node, and against a server that fails or stalls. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { HeadObjectCommand, ListMultipartUploadsCommand, ListObjectsV2Command } from '@aws-sdk/client-s3';
import { waitUntil } from '../../support/wait.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../engine/node-process.ts';
import { listen } from '../listen.ts';

const PROGRAM = join(import.meta.dirname, '../../../node/cli/bench.ts');
const Bucket = 'openlake-bench';
/** Two full parts, and one of 3 bytes. */
const SIZE_BYTES = 10 * 1024 ** 2 + 3;
const CHECKPOINT = `checkpoint --size ${SIZE_BYTES} --part-size 5MiB`;

type Figures = { readonly name: string; readonly count: number; readonly bytes: number; readonly perSecond?: number };
type Report = { readonly operations: readonly Figures[]; readonly failures: readonly string[]; readonly violations: number };

function start(endpoint: string, line: string) {
  const env = { ...process.env, AWS_ACCESS_KEY_ID: 'AKIASAMPLE', AWS_SECRET_ACCESS_KEY: 'sample-secret-key' };
  const child = spawn(process.execPath, [PROGRAM, ...line.split(' '), '--endpoint', endpoint, '--json'], { env });
  const output = { stdout: '', stderr: '' };
  child.stdout.on('data', (chunk: Buffer) => (output.stdout += chunk.toString()));
  child.stderr.on('data', (chunk: Buffer) => (output.stderr += chunk.toString()));
  const ended = once(child, 'close').then(() => {
    assert.notEqual(output.stdout, '', output.stderr);
    return { code: child.exitCode, ...(JSON.parse(output.stdout) as Report) };
  });
  return { child, output, ended };
}

test('checkpoints and all kinds of payload are stored, verified and removed', async () => {
  using folder = temporaryFolder();
  const [config] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  assert.ok(config !== undefined);
  await using node = new NodeProcess(folder.path, config);
  await node.ready();
  const bench = (line: string) => start(`http://${config.listen.s3}`, line).ended;
  const client = node.client();

  const both = await bench(`${CHECKPOINT} --count 2 --threads 2 --payload chunked --verify`);
  assert.deepEqual([both.code, both.failures], [0, []]);
  const timed = both.operations.filter(({ perSecond = 0 }) => perSecond > 0);
  assert.deepEqual(Object.fromEntries(timed.map(({ name, count, bytes }) => [name, [count, bytes / SIZE_BYTES]])), {
    save: [2, 2],
    'save-part': [6, 2],
    restore: [2, 2],
    'restore-part': [6, 2],
  });
  for (const payload of ['unsigned', 'chunked']) {
    const put = await bench(`put --size 100000 --objects 4 --concurrency 2 --count 8 --payload ${payload} --verify`);
    assert.deepEqual([put.code, put.failures], [0, []], payload);
  }
  assert.equal((await client.send(new ListObjectsV2Command({ Bucket }))).KeyCount, 0);

  assert.equal((await bench(`${CHECKPOINT} --phase save --payload unsigned --seed 1 --keep`)).code, 0);
  const stored = await client.send(new HeadObjectCommand({ Bucket, Key: 'bench/checkpoint-1' }));
  assert.deepEqual([stored.ContentLength, stored.ETag?.slice(-3)], [SIZE_BYTES, '-3"']);
  const other = await bench(`${CHECKPOINT} --phase restore --verify --seed 2 --keep`);
  assert.ok(other.code === 1 && other.violations > 0);
  assert.match(other.failures.join(), /received other bytes than were saved/);
  assert.equal((await bench(`${CHECKPOINT} --phase restore --verify --seed 1`)).code, 0);
  const missing = await bench(`${CHECKPOINT} --phase restore`);
  assert.equal(missing.code, 1);
  assert.match(missing.failures.join(), /status 404/);
  assert.equal((await client.send(new ListMultipartUploadsCommand({ Bucket }))).Uploads, undefined);
});

/** Accepts every request, but fails to complete an upload. It sends XML in chunks, as Amazon S3 does. */
async function failingServer(beforePart: () => Promise<void>) {
  const requests: string[] = [];
  const respond = async ({ method, url = '', headers }: IncomingMessage, response: ServerResponse): Promise<void> => {
    const isPart = url.includes('partNumber');
    requests.push(`${method} ${url}${isPart ? ` ${headers['x-amz-content-sha256']}` : ''}`);
    if (isPart) await beforePart();
    if (url.endsWith('uploads=')) response.write('<InitiateMultipartUploadResult><UploadId>a/b</UploadId></InitiateMultipartUploadResult>');
    else if (method === 'POST') response.write('<Error><Code>InternalError</Code></Error>');
    else response.setHeader('etag', '"1"');
    response.end();
  };
  const server = createServer((request, response) => request.resume().on('end', () => void respond(request, response)));
  const endpoint = `http://127.0.0.1:${await listen(server)}`;
  return { endpoint, requests, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

const KEY = '/openlake-bench/bench/checkpoint-1';
const CLEANUP = [`DELETE ${KEY}?uploadId=a%2Fb`, `DELETE ${KEY}`];

test('an error in a response with status 200 fails the run, which aborts the upload', async () => {
  await using server = await failingServer(async () => {});
  const { code, failures, operations } = await start(server.endpoint, `${CHECKPOINT} --count 2`).ended;
  assert.equal(code, 1);
  assert.match(failures.join(), /InternalError/);
  assert.ok(!operations.some(({ name }) => name === 'save'));
  assert.deepEqual(server.requests.slice(-3), [`POST ${KEY}?uploadId=a%2Fb`, ...CLEANUP]);
});

test('after a signal no further part begins, and the upload is aborted', async () => {
  await using server = await failingServer(async () => {
    run.child.kill('SIGINT');
    await waitUntil('the signal to be handled', () => run.output.stderr.includes('received SIGINT'));
  });
  const run = start(server.endpoint, `${CHECKPOINT} --concurrency 1 --payload unsigned`);
  assert.equal((await run.ended).code, 130);
  assert.deepEqual(server.requests.slice(2), [`PUT ${KEY}?partNumber=1&uploadId=a%2Fb UNSIGNED-PAYLOAD`, ...CLEANUP]);
});
