/**
 * The load of a training cluster, all at once: misses, tiny and multipart objects, one hot file that is read by HTTP and by RDMA, a checkpoint,
 * and a slow node. With 12 + 4, most of these reads are decided before all drives have answered. Nothing is retried, and every byte is compared.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeConfig } from '../../node/config/schema.ts';
import { type Parts, type RawClient, type Reply, rawClient } from '../cluster/signed-request.ts';
import { waitUntil } from '../support/wait.ts';
import { patternByte } from './programs.ts';

const MIB = 2 ** 20;
/** Of 12 + 4. */
export const STRIPE_BYTES: number = 1.5 * MIB;
/** The least that S3 allows for a part that is not the last. */
const PART_BYTES = 5 * MIB;
/** The Python client's for a NIC of 100 Gb/s. */
const CREDIT_BYTES = 2 * MIB;
/** Of each kind in a row, for each endpoint. */
const SMALL_READS = 8;
/** Long enough for reads to be hedged, and well below the timeouts of RDMA. */
const PAUSE_MS = 30;
const BUCKET = '/reference';
const TINY = Buffer.from('ok');

/** A process of window-program.c whose region is as large as the hot file. */
export type Reader = {
  /** What it has printed so far. */
  readonly output: () => string;
};

export type LoadShape = {
  /** The nodes that take requests. */
  readonly nodes: readonly NodeConfig[];
  /** Of the hot file. */
  readonly fileBytes: number;
  readonly checkpointParts: number;
};

export type ReferenceLoad = Disposable & {
  /** `pause` stops the slow node for a time. Throws if a request fails. */
  readonly round: (readers: readonly Reader[], pause: (durationMs: number) => Promise<void>) => Promise<void>;
  /** Reads the hot file by RDMA through one node, on a new connection. */
  readonly readHot: (reader: Reader, node: NodeConfig) => Promise<void>;
};

/** On libfabric's TCP provider. */
export function startReader(program: string, address: string, regionBytes: number): Reader & Disposable {
  const child = spawn(program, ['tcp;ofi_rxm', address, 'rxm.1', String(regionBytes)]);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
  return { output: () => output, [Symbol.dispose]: () => void child.kill('SIGKILL') };
}

export async function tokenOf({ output }: Reader, window: 'source' | 'target' = 'target'): Promise<string> {
  return await waitUntil('the token of a reader', () => new RegExp(`^${window} (\\S+)\n`, 'm').exec(output())?.[1], output);
}

function connect({ listen, credentials: [root] }: NodeConfig): RawClient {
  const keys = { AWS_ACCESS_KEY_ID: root?.access_key ?? '', AWS_SECRET_ACCESS_KEY: root?.secret_key ?? '' };
  return rawClient({ AWS_ENDPOINT_URL: `http://${listen.s3}`, ...keys });
}

async function must(client: RawClient, method: string, key: string, parts: Parts = {}): Promise<Reply> {
  const reply = await client.send(method, `${BUCKET}/${key}`, parts).catch((cause: unknown) => {
    throw new Error(`${method} ${key} broke off`, { cause });
  });
  assert.equal(reply.status, 200, `${method} ${key}: ${reply.body.subarray(0, 400).toString()}`);
  return reply;
}

async function read(client: RawClient, key: string, expected: Buffer): Promise<void> {
  assert.ok((await must(client, 'GET', key)).body.equals(expected), `${key} has other bytes`);
}

/** Sends all parts at once, through the clients in turn. */
async function uploadParts(clients: readonly RawClient[], key: string, content: Buffer): Promise<void> {
  const through = (index: number): RawClient => clients[index % clients.length] ?? assert.fail('no client');
  const created = await must(through(0), 'POST', key, { query: 'uploads' });
  const query = `uploadId=${encodeURIComponent(/<UploadId>(.*)<\/UploadId>/.exec(created.body.toString())?.[1] ?? '')}`;
  const parts = Array.from({ length: Math.ceil(content.length / PART_BYTES) }, async (_, index) => {
    const body = content.subarray(index * PART_BYTES, (index + 1) * PART_BYTES);
    const { headers } = await must(through(index), 'PUT', key, { query: `partNumber=${index + 1}&${query}`, body });
    return `<Part><PartNumber>${index + 1}</PartNumber><ETag>${String(headers['etag'])}</ETag></Part>`;
  });
  const body = `<CompleteMultipartUpload>${(await Promise.all(parts)).join('')}</CompleteMultipartUpload>`;
  assert.equal((await must(through(0), 'POST', key, { query, body })).code, '');
}

async function readHot(reader: Reader, node: NodeConfig): Promise<void> {
  using client = connect(node);
  const token = await tokenOf(reader);
  const from = reader.output().length;
  const { headers } = await must(client, 'GET', 'hot', {
    headers: { 'x-amz-rdma-token': token, 'x-openlake-rdma-credit': String(CREDIT_BYTES) },
  });
  assert.equal(headers['x-amz-rdma-reply'], '200', String(headers['x-amz-rdma-detail']));
  await waitUntil('the hot file to be whole in the memory of a reader', () => reader.output().includes('whole', from));
}

/** Creates the bucket, and the objects that the rounds read. */
export async function prepareLoad({ nodes, fileBytes, checkpointParts }: LoadShape): Promise<ReferenceLoad> {
  using stack = new DisposableStack();
  const clients = nodes.map((node) => stack.use(connect(node)));
  const first = clients[0] ?? assert.fail('no node');
  const file = Buffer.alloc(fileBytes);
  for (let index = 0; index < fileBytes; index++) file[index] = patternByte(index);
  const [multipart, checkpoint] = [randomBytes(PART_BYTES + MIB), randomBytes(checkpointParts * PART_BYTES)];
  await must(first, 'PUT', '');
  for (const [key, body] of Object.entries({ tiny: TINY, hot: file })) await must(first, 'PUT', key, { body });
  await uploadParts(clients, 'multipart', multipart);

  const readAll = async (client: RawClient): Promise<void> => {
    for (let count = 0; count < SMALL_READS; count++) {
      assert.equal((await client.send('GET', `${BUCKET}/missing-${count}`)).code, 'NoSuchKey');
      await read(client, 'tiny', TINY);
    }
    await read(client, 'multipart', multipart);
    await read(client, 'hot', file);
  };
  const saveAndRestore = async (): Promise<void> => {
    await uploadParts(clients, 'checkpoint', checkpoint);
    await read(first, 'checkpoint', checkpoint);
  };
  const round: ReferenceLoad['round'] = async (readers, pause) => {
    const hotReads = readers.map((reader, index) => readHot(reader, nodes[index % nodes.length] ?? assert.fail('no node')));
    const state = { isOver: false };
    const requests = Promise.all([...clients.map(readAll), ...hotReads, saveAndRestore()]).finally(() => {
      state.isOver = true;
    });
    const slowDown = async (): Promise<void> => {
      while (!state.isOver) await pause(PAUSE_MS).then(() => sleep(2 * PAUSE_MS));
    };
    await Promise.all([requests, slowDown()]);
  };
  const kept = stack.move();
  return { round, readHot, [Symbol.dispose]: () => kept.dispose() };
}
