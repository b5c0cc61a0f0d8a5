/** Object metadata and attributes, written through one node and read through others. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectTaggingCommand,
  GetObjectAttributesCommand,
  GetObjectCommand,
  GetObjectTaggingCommand,
  HeadObjectCommand,
  type HeadObjectCommandOutput,
  ListObjectsV2Command,
  ListPartsCommand,
  PutObjectCommand,
  PutObjectTaggingCommand,
  type S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';

const Bucket = 'described';
const MIB = 1024 * 1024;
const stack = new AsyncDisposableStack();
/** One of each node, taken by turns. */
let clients: readonly S3Client[] = [];
let turn = 0;

function client(): S3Client {
  turn += 1;
  return clients[turn % clients.length] as S3Client;
}

before(async () => {
  const folder = stack.use(temporaryFolder());
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  clients = nodes.map((node) => stack.adopt(node.client(), (one) => one.destroy()));
  await client().send(new CreateBucketCommand({ Bucket }));
});
after(() => stack.disposeAsync());

const described = {
  ContentType: 'text/x-test; charset=utf-8',
  CacheControl: 'max-age=60',
  ContentDisposition: 'attachment; filename="a b.txt"',
  ContentLanguage: 'de',
  ContentEncoding: 'gzip',
  Metadata: { colour: 'red', empty: '' },
  StorageClass: 'STANDARD_IA',
  WebsiteRedirectLocation: '/elsewhere',
} as const;

/** Stores an object in three parts. Returns its bytes. */
async function putInParts(Key: string): Promise<Buffer> {
  const parts = [randomBytes(5 * MIB), randomBytes(5 * MIB), randomBytes(100)];
  const { UploadId } = await client().send(
    new CreateMultipartUploadCommand({ Bucket, Key, Tagging: 'team=storage&of=parts', ChecksumAlgorithm: 'CRC32', ...described }),
  );
  const Parts = [];
  for (const [index, Body] of parts.entries()) {
    const place = { Bucket, Key, UploadId, PartNumber: index + 1 };
    const { ETag, ChecksumCRC32 } = await client().send(new UploadPartCommand({ ...place, Body, ChecksumAlgorithm: 'CRC32' }));
    Parts.push({ PartNumber: index + 1, ETag, ChecksumCRC32 });
  }
  assert.equal((await client().send(new ListPartsCommand({ Bucket, Key, UploadId }))).StorageClass, 'STANDARD_IA');
  await client().send(new CompleteMultipartUploadCommand({ Bucket, Key, UploadId, MultipartUpload: { Parts } }));
  return Buffer.concat(parts);
}

const head = (Key: string): Promise<HeadObjectCommandOutput> => client().send(new HeadObjectCommand({ Bucket, Key }));

async function tagsOf(Key: string): Promise<unknown> {
  return (await client().send(new GetObjectTaggingCommand({ Bucket, Key }))).TagSet;
}

async function errorOf(call: Promise<unknown>): Promise<string> {
  return await call.then(
    () => 'no error',
    (error: Error) => error.name,
  );
}

for (const kind of ['at once', 'in parts'] as const) {
  test(`an object that is stored ${kind} keeps its description, and everything else when its tags change`, async () => {
    const Key = kind;
    const bytes = kind === 'in parts' ? await putInParts(Key) : randomBytes(MIB);
    if (kind === 'at once')
      await client().send(new PutObjectCommand({ Bucket, Key, Body: bytes, Tagging: 'team=storage&of=parts', ...described }));
    const first = await head(Key);
    assert.partialDeepStrictEqual(first, { ...described, TagCount: 2 });
    assert.deepEqual(await tagsOf(Key), [
      { Key: 'team', Value: 'storage' },
      { Key: 'of', Value: 'parts' },
    ]);
    // Last-Modified has seconds.
    await new Promise((resolve) => setTimeout(resolve, 1100));
    const TagSet = [{ Key: 'käse + brot', Value: 'a=b:c' }];
    await client().send(new PutObjectTaggingCommand({ Bucket, Key, Tagging: { TagSet } }));
    assert.deepEqual(await tagsOf(Key), TagSet);
    const second = await head(Key);
    assert.partialDeepStrictEqual(second, { ...described, TagCount: 1, ETag: first.ETag, LastModified: first.LastModified });
    await client().send(new DeleteObjectTaggingCommand({ Bucket, Key }));
    assert.equal((await head(Key)).TagCount, undefined);
    const { Body, StorageClass } = await client().send(new GetObjectCommand({ Bucket, Key }));
    assert.ok(bytes.equals(Buffer.from((await Body?.transformToByteArray()) ?? [])));
    assert.equal(StorageClass, 'STANDARD_IA');
    const { Contents } = await client().send(new ListObjectsV2Command({ Bucket, Prefix: Key }));
    assert.partialDeepStrictEqual(Contents, [{ Key, StorageClass: 'STANDARD_IA', LastModified: first.LastModified }]);
  });
}

test('a copy has the tags of its source or its own, and a class of its own', async () => {
  await client().send(new PutObjectCommand({ Bucket, Key: 'source', Body: 'x', Tagging: 'a=1', ...described }));
  const copy = { Bucket, Key: 'copy', CopySource: `${Bucket}/source` };
  await client().send(new CopyObjectCommand(copy));
  const copied = await head('copy');
  assert.deepEqual([copied.TagCount, copied.StorageClass, copied.WebsiteRedirectLocation], [1, 'STANDARD', undefined]);
  assert.deepEqual(copied.Metadata, described.Metadata);
  await client().send(new CopyObjectCommand({ ...copy, TaggingDirective: 'REPLACE', Tagging: 'b=2&c=3', StorageClass: 'GLACIER_IR' }));
  assert.deepEqual(await tagsOf('copy'), [
    { Key: 'b', Value: '2' },
    { Key: 'c', Value: '3' },
  ]);
  assert.equal((await head('copy')).StorageClass, 'GLACIER_IR');
});

test('the attributes of an object list its parts, with pagination', async () => {
  const Key = 'attributes';
  const bytes = await putInParts(Key);
  const ask = { Bucket, Key, ObjectAttributes: ['ETag', 'Checksum', 'ObjectParts', 'StorageClass', 'ObjectSize'] } as const;
  const all = await client().send(new GetObjectAttributesCommand({ ...ask, ObjectAttributes: [...ask.ObjectAttributes] }));
  assert.match(all.ETag ?? '', /^[0-9a-f]{32}-3$/);
  assert.deepEqual([all.ObjectSize, all.StorageClass, all.Checksum?.ChecksumType], [bytes.length, 'STANDARD_IA', 'COMPOSITE']);
  assert.deepEqual([all.ObjectParts?.TotalPartsCount, all.ObjectParts?.IsTruncated], [3, false]);
  const page = await client().send(
    new GetObjectAttributesCommand({ Bucket, Key, ObjectAttributes: ['ObjectParts'], MaxParts: 1, PartNumberMarker: '1' }),
  );
  const second = all.ObjectParts?.Parts?.[1];
  assert.deepEqual([second?.PartNumber, second?.Size, typeof second?.ChecksumCRC32], [2, 5 * MIB, 'string']);
  assert.deepEqual(page.ObjectParts?.Parts, [second]);
  assert.deepEqual([page.ObjectParts?.IsTruncated, page.ObjectParts?.NextPartNumberMarker], [true, '2']);
});

test('PutObject and CreateMultipartUpload refuse the same headers with the same errors', async () => {
  const tags = Array.from({ length: 11 }, (_, index) => `k${index}=v`).join('&');
  for (const [wrong, code] of [
    [{ Tagging: tags }, 'BadRequest'],
    [{ Tagging: 'a=1&a=2' }, 'InvalidArgument'],
    [{ Tagging: `a=${'v'.repeat(257)}` }, 'InvalidTag'],
    [{ StorageClass: 'GLACIER' }, 'InvalidStorageClass'],
    [{ WebsiteRedirectLocation: 'elsewhere' }, 'InvalidRedirectLocation'],
    [{ Metadata: { long: 'v'.repeat(2048) } }, 'MetadataTooLarge'],
  ] as const) {
    const name = JSON.stringify(wrong).slice(0, 60);
    assert.equal(await errorOf(client().send(new PutObjectCommand({ Bucket, Key: 'wrong', Body: 'x', ...wrong }))), code, name);
    assert.equal(await errorOf(client().send(new CreateMultipartUploadCommand({ Bucket, Key: 'wrong', ...wrong }))), code, name);
  }
  assert.equal(await errorOf(head('wrong')), 'NotFound');
});
