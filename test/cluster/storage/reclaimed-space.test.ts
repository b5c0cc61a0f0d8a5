/** A small store filled with multipart objects, as SDKs upload large ones: which requests still work, and how soon space is reclaimed. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  type S3Client,
  S3ServiceException,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';

const Bucket = 'small-store';
const MIB = 1024 * 1024;
const CAPACITY_BYTES = 256 * MIB;
const PARTS = 3;
const Body = randomBytes(5 * MIB);
/** Far less than the hour after which a sweep takes parts for left behind. */
const TIMEOUT_MS = 120_000;

function isFull(error: unknown): boolean {
  return error instanceof S3ServiceException && error.$metadata.httpStatusCode === 507;
}

type Part = { readonly PartNumber: number; readonly ETag: string | undefined };

type Upload = { readonly Key: string; readonly UploadId: string | undefined; readonly Parts: readonly Part[] };

/** Begins an upload, and sends parts until there are enough, or no room for more. */
async function begin(client: S3Client, Key: string, count: number): Promise<Upload> {
  const { UploadId } = await client.send(new CreateMultipartUploadCommand({ Bucket, Key }));
  const Parts: Part[] = [];
  for (let PartNumber = 1; PartNumber <= count; PartNumber++) {
    try {
      const { ETag } = await client.send(new UploadPartCommand({ Bucket, Key, UploadId, PartNumber, Body }));
      Parts.push({ PartNumber, ETag });
    } catch (error) {
      if (!isFull(error)) throw error;
      break;
    }
  }
  return { Key, UploadId, Parts };
}

async function end(client: S3Client, { Key, UploadId, Parts }: Upload): Promise<void> {
  if (Parts.length > 0) {
    await client.send(new CompleteMultipartUploadCommand({ Bucket, Key, UploadId, MultipartUpload: { Parts: [...Parts] } }));
  } else await client.send(new AbortMultipartUploadCommand({ Bucket, Key, UploadId }));
}

/** An object of as many parts as there is room for. Returns their number. */
async function upload(client: S3Client, key: string): Promise<number> {
  const begun = await begin(client, key, PARTS);
  await end(client, begun);
  return begun.Parts.length;
}

/** Uploads until the store is full. Returns the number of parts that it took. */
async function fill(client: S3Client): Promise<number> {
  let count = 0;
  for (let number = 0; ; number++) {
    const parts = await upload(client, `object-${number}`);
    count += parts;
    if (parts < PARTS) return count;
  }
}

/** The same, but what is full now may have room in a moment. */
async function uploadWhole(client: S3Client, key: string): Promise<void> {
  const endMs = performance.now() + TIMEOUT_MS;
  while ((await upload(client, key)) < PARTS) {
    assert.ok(performance.now() < endMs, `${key}: still no room after ${TIMEOUT_MS / 1000} s`);
    await sleep(500);
  }
}

/** Runs four nodes with a small drive each, and a client with an empty bucket. */
async function withSmallStore(capacity_bytes: number, work: (client: S3Client) => Promise<void>): Promise<void> {
  using folder = temporaryFolder();
  await using nodes = new AsyncDisposableStack();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  const small = configs.map((config) => ({ ...config, drives: config.drives.map((drive) => ({ ...drive, capacity_bytes })) }));
  const running = small.map((config) => nodes.use(new NodeProcess(folder.path, config)));
  await Promise.all(running.map((node) => node.ready()));
  const client = (running[0] as NodeProcess).client();
  nodes.defer(() => client.destroy());
  await client.send(new CreateBucketCommand({ Bucket }));
  await work(client);
}

async function fillAndEmpty(client: S3Client): Promise<void> {
  const [open, unwanted] = [await begin(client, 'open', 2), await begin(client, 'unwanted', 1)];
  // Two data and two parity shards: half of all space is for data.
  const fits = await fill(client);
  assert.ok(fits * Body.length > CAPACITY_BYTES, `only ${fits} parts fit`);
  await end(client, open);
  await end(client, { ...unwanted, Parts: [] });
  const reply = await client.send(new GetObjectCommand({ Bucket, Key: open.Key }));
  assert.ok(Buffer.concat([Body, Body]).equals((await reply.Body?.transformToByteArray()) ?? Buffer.alloc(0)));

  const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket }));
  const Objects = Contents.map(({ Key }) => ({ Key }));
  const deleted = await client.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects } }));
  assert.deepEqual(deleted.Errors ?? [], []);
  // More than the store holds in all: each takes the place of the one before.
  for (let round = 0; round * PARTS < fits * 1.5; round++) await uploadWhole(client, 'checkpoint');
}

async function sendAgainAndAgain(client: S3Client): Promise<void> {
  const Key = 'key';
  const { UploadId } = await client.send(new CreateMultipartUploadCommand({ Bucket, Key }));
  let ETag: string | undefined;
  for (let sent = 0; sent * Body.length < CAPACITY_BYTES; sent++) {
    ({ ETag } = await client.send(new UploadPartCommand({ Bucket, Key, UploadId, PartNumber: 1, Body })));
  }
  await end(client, { Key, UploadId, Parts: [{ PartNumber: 1, ETag }] });
}

test('a store full of multipart objects lets uploads finish, and accepts new ones soon after deletes or overwrites', async () => {
  await withSmallStore(CAPACITY_BYTES, fillAndEmpty);
});

test('a part that is sent again and again takes the space of one', async () => {
  await withSmallStore(CAPACITY_BYTES / 2, sendAgainAndAgain);
});
