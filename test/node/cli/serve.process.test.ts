/** `openlake serve`: a folder of plain files that is a bucket too. */
import assert from 'node:assert/strict';
import { readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  CreateBucketCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  GetObjectTaggingCommand,
  HeadObjectCommand,
  ListBucketsCommand,
  ListObjectsV2Command,
  PutBucketTaggingCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  PutObjectTaggingCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { temporaryFolder } from '../engine/node-process.ts';
import { runServe, ServedFolder } from './served-folder.ts';

const Bucket = 'bucket';
let served: ServedFolder;
let client: S3Client;

before(async () => {
  served = await ServedFolder.start();
  client = served.client();
});
after(async () => served?.[Symbol.asyncDispose]());

async function read(Key: string): Promise<string> {
  return (await (await client.send(new GetObjectCommand({ Bucket, Key }))).Body?.transformToString()) ?? '';
}

async function keys(): Promise<readonly (string | undefined)[]> {
  return ((await client.send(new ListObjectsV2Command({ Bucket }))).Contents ?? []).map(({ Key }) => Key);
}

test('objects are plain files, and plain files are objects at once', async () => {
  await client.send(
    new PutObjectCommand({ Bucket, Key: 'runs/1/a b.txt', Body: 'by S3', ContentType: 'text/plain', Metadata: { step: '7' } }),
  );
  assert.equal(readFileSync(join(served.path, 'runs/1/a b.txt'), 'utf8'), 'by S3');
  writeFileSync(join(served.path, 'runs/by-hand'), 'by hand');
  assert.equal(await read('runs/by-hand'), 'by hand');
  assert.deepEqual(await keys(), ['runs/1/a b.txt', 'runs/by-hand']);
  const head = await client.send(new HeadObjectCommand({ Bucket, Key: 'runs/1/a b.txt' }));
  assert.deepEqual([head.ContentType, head.Metadata], ['text/plain', { step: '7' }]);
  const Tagging = { TagSet: [{ Key: 'kept', Value: 'yes' }] };
  await client.send(new PutObjectTaggingCommand({ Bucket, Key: 'runs/by-hand', Tagging }));
  assert.deepEqual((await client.send(new GetObjectTaggingCommand({ Bucket, Key: 'runs/by-hand' }))).TagSet, Tagging.TagSet);
  await client.send(new DeleteObjectCommand({ Bucket, Key: 'runs/1/a b.txt' }));
  assert.throws(() => statSync(join(served.path, 'runs/1')), /ENOENT/);
});

test('what a file system cannot hold is refused with the reason', async () => {
  writeFileSync(join(served.path, 'file'), '');
  const outside = join(served.path, '..', 'outside');
  writeFileSync(outside, 'secret');
  symlinkSync(outside, join(served.path, 'link'));
  const refused = {
    'a//b': /needs a name/,
    'a/../../b': /not a valid file name/,
    'file/below': /'file' is a file/,
    link: /symbolic link/,
    '.openlake-serve/x': /reserved/,
  };
  for (const [Key, message] of Object.entries(refused)) {
    await assert.rejects(client.send(new PutObjectCommand({ Bucket, Key, Body: 'x' })), { name: 'InvalidArgument', message });
    await assert.rejects(client.send(new GetObjectCommand({ Bucket, Key })), { name: 'NoSuchKey' });
  }
  const tooLong = client.send(new PutObjectCommand({ Bucket, Key: 'n'.repeat(256), Body: 'x' }));
  await assert.rejects(tooLong, { name: 'KeyTooLongError' });
  assert.equal(readFileSync(outside, 'utf8'), 'secret');
});

test('there is one bucket, without settings', async () => {
  assert.deepEqual(
    (await client.send(new ListBucketsCommand({}))).Buckets?.map(({ Name }) => Name),
    [Bucket],
  );
  // As S3 answers in this region for a bucket that one has already.
  await client.send(new CreateBucketCommand({ Bucket }));
  await assert.rejects(client.send(new CreateBucketCommand({ Bucket: 'other' })), {
    name: 'NotImplemented',
    message: /one bucket, bucket/,
  });
  await assert.rejects(client.send(new DeleteBucketCommand({ Bucket })), { name: 'NotImplemented', message: /cannot be deleted/ });
  const Tagging = { TagSet: [] };
  await assert.rejects(client.send(new PutBucketTaggingCommand({ Bucket, Tagging })), {
    name: 'NotImplemented',
    message: /no bucket settings/,
  });
  const VersioningConfiguration = { Status: 'Enabled' } as const;
  await assert.rejects(client.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration })), { name: 'NotImplemented' });
});

test('a folder that is served read-only is read, and nothing else', async () => {
  await using other = await ServedFolder.start('--read-only');
  writeFileSync(join(other.path, 'a'), 'x');
  const reader = other.client();
  assert.equal((await reader.send(new HeadObjectCommand({ Bucket, Key: 'a' }))).ContentLength, 1);
  await assert.rejects(reader.send(new PutObjectCommand({ Bucket, Key: 'b', Body: 'x' })), { name: 'AccessDenied', message: /read-only/ });
  await assert.rejects(reader.send(new DeleteObjectCommand({ Bucket, Key: 'a' })), { name: 'AccessDenied' });
  assert.equal(await other.end(), 0);
});

test('what cannot be served gets a message and an exit code', async () => {
  using home = temporaryFolder();
  const { code, errors } = await runServe(['missing'], home.path);
  assert.deepEqual([code, /missing can't be served: ENOENT/.test(errors)], [2, true], errors);
});
