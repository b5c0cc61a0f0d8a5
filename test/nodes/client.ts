/**
 * A client without retries: it creates a bucket, stores small objects, reads them back and compares every byte.
 *
 * A test runs it on a node, where the Service can be reached. It prints a line of JSON for each request that failed or returned wrong
 * bytes, and from time to time how many requests it made. When its input ends, it reads everything that was acknowledged once more, and
 * prints a summary.
 *
 *     node client.ts BUCKET
 */
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';

export type Said =
  | { readonly kind: 'begun' }
  | { readonly kind: 'failed' | 'wrong'; readonly atMs: number; readonly message: string }
  | { readonly kind: 'made' | 'done'; readonly requests: number };

const WORKERS = 4;
/** How many objects each worker overwrites again and again. */
const KEYS = 20;

const bucket = process.argv[2] ?? '';
const say = (said: Said): void => void process.stdout.write(`${JSON.stringify(said)}\n`);
const digestOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');
const clientOf = (maxAttempts: number): S3Client =>
  new S3Client({
    forcePathStyle: true,
    maxAttempts,
    requestHandler: { connectionTimeout: 3000, requestTimeout: 10_000, throwOnRequestTimeout: true },
  });

/**
 * The digests that a key may have: one, or two after a write without an answer. Such a key is not used further, as that write may still
 * take effect.
 */
const held = new Map<string, readonly string[]>();
let requests = 0;

async function put(client: S3Client, key: string): Promise<void> {
  const body = randomBytes(1 + Math.floor(Math.random() * 60_000));
  const earlier = held.get(key) ?? ['none'];
  try {
    await client.send(new PutObjectCommand({ Bucket: bucket, Key: key, Body: body }));
    held.set(key, [digestOf(body)]);
  } catch (error) {
    held.set(key, [...earlier, digestOf(body)]);
    throw error;
  }
}

async function check(client: S3Client, key: string): Promise<void> {
  const expected = held.get(key) ?? ['none'];
  const reply = await client.send(new GetObjectCommand({ Bucket: bucket, Key: key })).catch((error: unknown) => {
    if (error instanceof Error && error.name === 'NoSuchKey') return undefined;
    throw error;
  });
  const found = reply === undefined ? 'none' : digestOf((await reply.Body?.transformToByteArray()) ?? new Uint8Array());
  if (!expected.includes(found)) say({ kind: 'wrong', atMs: Date.now(), message: `${key} is ${found}, expected ${expected.join(' or ')}` });
}

async function work(worker: number, stop: AbortSignal): Promise<void> {
  const client = clientOf(1);
  const keys = Array.from({ length: KEYS }, (_, index) => `${worker}-${index}`);
  for (let turn = 0; !stop.aborted; turn += 1) {
    const index = turn % KEYS;
    const [key, other] = [keys[index] ?? '', keys[(turn * 7) % KEYS] ?? ''];
    for (const [name, request] of [
      ['put', () => put(client, key)],
      ['get', () => check(client, other)],
    ] as const) {
      requests += 1;
      if (requests % 50 === 0) say({ kind: 'made', requests });
      await request().catch((error: unknown) => say({ kind: 'failed', atMs: Date.now(), message: `${name}: ${String(error)}` }));
    }
    if ((held.get(key)?.length ?? 1) > 1) keys[index] = `${worker}-${turn + KEYS}`;
    await sleep(10);
  }
  client.destroy();
}

const retrying = clientOf(10);
await retrying.send(new CreateBucketCommand({ Bucket: bucket }));
say({ kind: 'begun' });
const stop = new AbortController();
const workers = Array.from({ length: WORKERS }, (_, worker) => work(worker, stop.signal));
process.stdin.resume();
await once(process.stdin, 'end');
stop.abort();
await Promise.all(workers);
for (const key of held.keys()) await check(retrying, key);
say({ kind: 'done', requests });
process.exit(0);
