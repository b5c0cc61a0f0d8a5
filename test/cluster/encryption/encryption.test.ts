/** Encryption at rest on real nodes: authorized clients read back what was stored, and drives hold no plaintext. */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { createReadStream, readdirSync } from 'node:fs';
import path from 'node:path';
import { after, before, test } from 'node:test';
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutBucketEncryptionCommand,
  PutObjectCommand,
  type S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { clientOf, clusterConfigs, NodeProcess, temporaryFolder, until } from '../../node/engine/node-process.ts';
import { openlake } from '../cluster.ts';

const MIB = 1024 ** 2;
const masterKey = (id: string): string => `${id}:${randomBytes(32).toString('base64')}`;
const FIRST = masterKey('first');
/** Repeats throughout the bodies, so that any plaintext fragment contains it. */
const MARK = `in clear ${randomBytes(8).toString('hex')} `;
const folder = temporaryFolder();
let configs: readonly NodeConfig[];
let nodes: readonly NodeProcess[];
let client: S3Client;

const body = (bytes: number): Buffer => Buffer.alloc(bytes, MARK);

before(async () => {
  const made = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  configs = made.map((config) => ({ ...config, encryption: { keys: [FIRST] } }));
  nodes = configs.map((config) => new NodeProcess(folder.path, config));
  await Promise.all(nodes.map((node) => node.ready()));
  client = clientOf(configs[0] as NodeConfig);
  for (const Bucket of ['plain', 'encrypted']) await client.send(new CreateBucketCommand({ Bucket }));
  const byDefault = { SSEAlgorithm: 'AES256' } as const;
  const ServerSideEncryptionConfiguration = { Rules: [{ ApplyServerSideEncryptionByDefault: byDefault }] };
  await client.send(new PutBucketEncryptionCommand({ Bucket: 'encrypted', ServerSideEncryptionConfiguration }));
});
after(async () => {
  client?.destroy();
  await Promise.all((nodes ?? []).map((node) => node[Symbol.asyncDispose]()));
  folder[Symbol.dispose]();
});

type Place = { readonly Bucket: string; readonly Key: string };
type CustomerKey = { readonly SSECustomerAlgorithm: 'AES256'; readonly SSECustomerKey: string; readonly SSECustomerKeyMD5: string };

function customerKey(): CustomerKey {
  const key = randomBytes(32);
  const SSECustomerKeyMD5 = createHash('md5').update(key).digest('base64');
  return { SSECustomerAlgorithm: 'AES256', SSECustomerKey: key.toString('base64'), SSECustomerKeyMD5 };
}

async function read(place: Place, options: Partial<CustomerKey> & { readonly Range?: string } = {}): Promise<Buffer> {
  const { Body } = await client.send(new GetObjectCommand({ ...place, ...options }));
  return Buffer.from((await Body?.transformToByteArray()) ?? []);
}

/** The environment of the root user. */
function ownersEnv(): Readonly<Record<string, string>> {
  const [config] = configs;
  return {
    AWS_ENDPOINT_URL: `http://${config?.listen.s3}`,
    AWS_ACCESS_KEY_ID: config?.credentials[0]?.access_key ?? '',
    AWS_SECRET_ACCESS_KEY: config?.credentials[0]?.secret_key ?? '',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  };
}

/** Whether any file of the drives has a text. */
async function isInClear(text = MARK): Promise<boolean> {
  const drives = configs.flatMap((config) => config.drives.map((drive) => String(drive.path)));
  const files = drives.flatMap((drive) =>
    readdirSync(drive, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => path.join(entry.parentPath, entry.name)),
  );
  for (const file of files) {
    let end = Buffer.alloc(0);
    for await (const chunk of createReadStream(file, { highWaterMark: 4 * MIB })) {
      const bytes = Buffer.concat([end, chunk as Buffer]);
      if (bytes.includes(text)) return true;
      end = bytes.subarray(-text.length);
    }
  }
  return false;
}

test('drives hold nothing in clear of what was stored encrypted, and everything of the rest', async () => {
  const customer = customerKey();
  for (const bytes of [0, 100, 300_000, 5 * MIB + 3]) {
    const byBucket = await client.send(new PutObjectCommand({ Bucket: 'encrypted', Key: `bucket-${bytes}`, Body: body(bytes) }));
    assert.equal(byBucket.ServerSideEncryption, 'AES256');
    await client.send(
      new PutObjectCommand({ Bucket: 'plain', Key: `request-${bytes}`, Body: body(bytes), ServerSideEncryption: 'AES256' }),
    );
    const own = await client.send(new PutObjectCommand({ Bucket: 'plain', Key: `customer-${bytes}`, Body: body(bytes), ...customer }));
    assert.equal(own.SSECustomerKeyMD5, customer.SSECustomerKeyMD5);
    for (const [place, key] of [
      [{ Bucket: 'encrypted', Key: `bucket-${bytes}` }, {}],
      [{ Bucket: 'plain', Key: `request-${bytes}` }, {}],
      [{ Bucket: 'plain', Key: `customer-${bytes}` }, customer],
    ] as const) {
      assert.ok((await read(place, key)).equals(body(bytes)), place.Key);
      const head = await client.send(new HeadObjectCommand({ ...place, ...key }));
      const isMd5 = head.ETag === `"${createHash('md5').update(body(bytes)).digest('hex')}"`;
      assert.deepEqual([head.ContentLength, isMd5], [bytes, key !== customer], place.Key);
    }
  }
  assert.equal(await isInClear(), false);
  await client.send(new PutObjectCommand({ Bucket: 'plain', Key: 'open', Body: body(300_000) }));
  assert.equal(await isInClear(), true, 'the search finds what is there');
});

test('drives hold no secret key of a user in clear', async () => {
  const made = await openlake(['user', 'alice', '--create'], ownersEnv());
  const [, secret = ''] = /AWS_SECRET_ACCESS_KEY=(\S+)/.exec(made.stdout) ?? [];
  assert.ok(secret.length >= 40, made.stdout + made.stderr);
  assert.equal(await isInClear(secret), false);
});

test('an SSE-C object is readable only with its key', async () => {
  const [key, other] = [customerKey(), customerKey()];
  const place = { Bucket: 'plain', Key: 'private' };
  await client.send(new PutObjectCommand({ ...place, Body: body(100_000), ...key }));
  assert.ok((await read(place, { ...key, Range: 'bytes=70000-70009' })).equals(body(100_000).subarray(70_000, 70_010)));
  await assert.rejects(read(place), { name: 'InvalidRequest' });
  await assert.rejects(read(place, other), { name: 'AccessDenied' });
  await assert.rejects(read({ ...place, Key: 'open' }, key), { name: 'InvalidRequest' });
  const source = {
    CopySource: 'plain/private',
    CopySourceSSECustomerAlgorithm: key.SSECustomerAlgorithm,
    CopySourceSSECustomerKey: key.SSECustomerKey,
    CopySourceSSECustomerKeyMD5: key.SSECustomerKeyMD5,
  };
  await assert.rejects(client.send(new CopyObjectCommand({ Bucket: 'encrypted', Key: 'copy', CopySource: 'plain/private' })));
  const copied = await client.send(new CopyObjectCommand({ Bucket: 'encrypted', Key: 'copy', ...source }));
  assert.equal(copied.ServerSideEncryption, 'AES256');
  assert.ok((await read({ Bucket: 'encrypted', Key: 'copy' })).equals(body(100_000)), 'the copy is as its own bucket has it');
});

test('parts are encrypted too, and read across their borders', async () => {
  const key = customerKey();
  const place = { Bucket: 'plain', Key: 'parts' };
  const whole = randomBytes(12 * MIB);
  const upload = await client.send(new CreateMultipartUploadCommand({ ...place, ...key }));
  assert.equal(upload.SSECustomerAlgorithm, 'AES256');
  const Parts = [];
  for (const [index, bytes] of [whole.subarray(0, 6 * MIB), whole.subarray(6 * MIB)].entries()) {
    const part = { ...place, UploadId: upload.UploadId, PartNumber: index + 1, Body: bytes };
    await assert.rejects(client.send(new UploadPartCommand(part)), { name: 'InvalidRequest' });
    const { ETag } = await client.send(new UploadPartCommand({ ...part, ...key }));
    Parts.push({ ETag, PartNumber: index + 1 });
  }
  const done = { ...place, UploadId: upload.UploadId, MultipartUpload: { Parts } };
  await client.send(new CompleteMultipartUploadCommand(done));
  assert.ok((await read(place, key)).equals(whole));
  const [first, last] = [6 * MIB - 100, 6 * MIB + 99];
  assert.ok((await read(place, { ...key, Range: `bytes=${first}-${last}` })).equals(whole.subarray(first, last + 1)));
});

/** The ids of the master keys that a node has. */
const idsOf = async (node: NodeProcess): Promise<string> =>
  ((await node.admin('/v1/config')) as { readonly masterKeys: readonly string[] }).masterKeys.join();

test('a new master key is taken over while nodes run, and older objects stay readable', async () => {
  const place = { Bucket: 'encrypted', Key: 'older' };
  await client.send(new PutObjectCommand({ ...place, Body: body(1000) }));
  const second = masterKey('second');
  // First all nodes know it, then it is used.
  for (const keys of [
    [FIRST, second],
    [second, FIRST],
  ]) {
    for (const [index, node] of nodes.entries()) node.writeConfig({ ...(configs[index] as NodeConfig), encryption: { keys } });
    const expected = keys.map((key) => key.split(':')[0]).join();
    const isEverywhere = async (): Promise<boolean> => (await Promise.all(nodes.map(idsOf))).every((ids) => ids === expected);
    await until(isEverywhere, `all nodes to have the master keys ${expected}`);
  }
  await client.send(new PutObjectCommand({ Bucket: 'encrypted', Key: 'newer', Body: body(2000) }));
  for (const config of configs) {
    const each = clientOf(config);
    for (const [Key, bytes] of [
      ['older', 1000],
      ['newer', 2000],
    ] as const) {
      const { Body } = await each.send(new GetObjectCommand({ Bucket: 'encrypted', Key }));
      assert.ok(Buffer.from((await Body?.transformToByteArray()) ?? []).equals(body(bytes)), Key);
    }
    each.destroy();
  }
});
