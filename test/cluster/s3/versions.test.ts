/** Object versions through the SDK for JavaScript: preserved, read, listed and deleted through any node, also while one is down. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetBucketVersioningCommand,
  GetObjectAttributesCommand,
  GetObjectCommand,
  GetObjectTaggingCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  type ListObjectVersionsCommandOutput,
  PutBucketVersioningCommand,
  PutObjectCommand,
  PutObjectTaggingCommand,
  type S3Client,
  S3ServiceException,
  UploadPartCommand,
  UploadPartCopyCommand,
} from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';

const Bucket = 'versions';
const folder = temporaryFolder();
const stack = new AsyncDisposableStack();
let configs: Awaited<ReturnType<typeof clusterConfigs>>;
let nodes: NodeProcess[];
let clients: S3Client[];
let turn = 0;

/** Another node each time. */
function s3(): S3Client {
  turn += 1;
  return clients[turn % clients.length] as S3Client;
}

before(async () => {
  configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  clients = nodes.map((node) => stack.adopt(node.client(), (client) => client.destroy()));
});
after(async () => {
  await stack.disposeAsync();
  folder[Symbol.dispose]();
});

async function newBucket(name: string, Status: 'Enabled' | 'Suspended' | undefined): Promise<void> {
  await s3().send(new CreateBucketCommand({ Bucket: name }));
  if (Status !== undefined) await setVersioning(name, Status);
}

async function setVersioning(name: string, Status: 'Enabled' | 'Suspended'): Promise<void> {
  await s3().send(new PutBucketVersioningCommand({ Bucket: name, VersioningConfiguration: { Status } }));
}

/** Stores a body, and returns its version. */
async function put(Key: string, Body: string | Buffer, bucket = Bucket): Promise<string | undefined> {
  return (await s3().send(new PutObjectCommand({ Bucket: bucket, Key, Body }))).VersionId;
}

async function get(Key: string, VersionId?: string, more: { readonly Range?: string } = {}): Promise<string> {
  const reply = await s3().send(new GetObjectCommand({ Bucket, Key, VersionId, ...more }));
  if (VersionId !== undefined) assert.equal(reply.VersionId, VersionId);
  return (await reply.Body?.transformToString('latin1')) ?? '';
}

/** Name and status of the error that a call ends with, and whether its headers indicate a delete marker. */
async function errorOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
  } catch (error) {
    if (!(error instanceof S3ServiceException)) return String(error);
    const marker = error.$response?.headers['x-amz-delete-marker'] === 'true' ? ' marker' : '';
    return `${error.name} ${error.$metadata.httpStatusCode}${marker}`;
  }
  return 'no error';
}

/** Key, id, and what it is: `*` for the newest version, `x` for a delete marker. */
async function list(name: string, more: { readonly Prefix?: string; readonly MaxKeys?: number } = {}): Promise<string[]> {
  const found: string[] = [];
  let [KeyMarker, VersionIdMarker]: (string | undefined)[] = [];
  for (;;) {
    const page: ListObjectVersionsCommandOutput = await s3().send(
      new ListObjectVersionsCommand({ Bucket: name, KeyMarker, VersionIdMarker, ...more }),
    );
    const rows = [
      ...(page.Versions ?? []).map((row) => ({ ...row, mark: '' })),
      ...(page.DeleteMarkers ?? []).map((row) => ({ ...row, mark: 'x' })),
    ];
    found.push(...rows.map((row) => `${row.Key} ${row.VersionId} ${row.IsLatest === true ? '*' : ''}${row.mark}`.trim()));
    if (page.IsTruncated !== true) return found.toSorted();
    ({ NextKeyMarker: KeyMarker, NextVersionIdMarker: VersionIdMarker } = page);
  }
}

test('an overwritten object is read by its id, through every node', async () => {
  await newBucket(Bucket, undefined);
  assert.equal(await put('k', 'before'), undefined);
  const state = await s3().send(new GetBucketVersioningCommand({ Bucket }));
  assert.equal(state.Status, undefined);
  await setVersioning(Bucket, 'Enabled');
  for (const client of clients) {
    assert.equal((await client.send(new GetBucketVersioningCommand({ Bucket }))).Status, 'Enabled');
  }
  const bodies = ['one', randomBytes(300_000).toString('latin1'), 'three'];
  const ids: string[] = [];
  for (const body of bodies) ids.push((await put('k', Buffer.from(body, 'latin1'))) as string);
  for (const id of ids) assert.match(id, /^[0-9a-f]{32}$/);
  assert.equal(await get('k'), 'three');
  for (const [index, body] of bodies.entries()) assert.equal(await get('k', ids[index]), body);
  assert.equal(await get('k', 'null'), 'before');
  assert.equal(await get('k', ids[1], { Range: 'bytes=200000-200009' }), bodies[1]?.slice(200_000, 200_010));
  const [first, second, third] = ids;
  assert.deepEqual(await list(Bucket), [`k ${first}`, `k ${second}`, `k ${third} *`, 'k null'].toSorted());
  assert.deepEqual(await list(Bucket, { MaxKeys: 1 }), await list(Bucket));
  assert.equal(await errorOf(get('k', 'f'.repeat(32))), 'NoSuchVersion 404');
  assert.equal(await errorOf(get('k', 'nonsense')), 'InvalidArgument 400');
});

test('a deleted object is behind its marker, and back once that is removed', async () => {
  const version = await put('deleted', 'here');
  const marker = await s3().send(new DeleteObjectCommand({ Bucket, Key: 'deleted' }));
  assert.equal(marker.DeleteMarker, true);
  const VersionId = marker.VersionId as string;
  assert.equal(await errorOf(get('deleted')), 'NoSuchKey 404 marker');
  assert.equal(await errorOf(get('deleted', VersionId)), 'MethodNotAllowed 405 marker');
  assert.equal(await errorOf(s3().send(new HeadObjectCommand({ Bucket, Key: 'deleted' }))), 'NotFound 404 marker');
  assert.equal(await errorOf(s3().send(new GetObjectTaggingCommand({ Bucket, Key: 'deleted' }))), 'NoSuchKey 404 marker');
  assert.equal(await get('deleted', version), 'here');
  const listed = await s3().send(new ListObjectsV2Command({ Bucket, Prefix: 'deleted' }));
  assert.equal(listed.KeyCount, 0);
  assert.deepEqual(await list(Bucket, { Prefix: 'deleted' }), [`deleted ${version}`, `deleted ${VersionId} *x`].toSorted());
  const removed = await s3().send(new DeleteObjectCommand({ Bucket, Key: 'deleted', VersionId }));
  assert.deepEqual([removed.DeleteMarker, removed.VersionId], [true, VersionId]);
  assert.equal(await get('deleted'), 'here');
  await put('deleted', 'again', Bucket);
  const again = await s3().send(new PutObjectCommand({ Bucket, Key: 'new', Body: '1', IfNoneMatch: '*' }));
  await s3().send(new DeleteObjectCommand({ Bucket, Key: 'new' }));
  // A marker is no object.
  const created = await s3().send(new PutObjectCommand({ Bucket, Key: 'new', Body: '2', IfNoneMatch: '*' }));
  assert.notEqual(created.VersionId, again.VersionId);
  await s3().send(new DeleteObjectCommand({ Bucket, Key: 'new' }));
  assert.equal(await errorOf(s3().send(new PutObjectCommand({ Bucket, Key: 'new', Body: '3', IfMatch: '*' }))), 'NoSuchKey 404 marker');
});

test('tags, attributes and copies are those of the version that is named', async () => {
  const old = await put('copied', 'old');
  const TagSet = [{ Key: 'age', Value: 'old' }];
  await s3().send(new PutObjectTaggingCommand({ Bucket, Key: 'copied', VersionId: old, Tagging: { TagSet } }));
  const newer = await put('copied', 'newer');
  const tags = async (VersionId?: string): Promise<unknown> =>
    (await s3().send(new GetObjectTaggingCommand({ Bucket, Key: 'copied', VersionId }))).TagSet;
  assert.deepEqual([await tags(old), await tags(newer), await tags()], [TagSet, [], []]);
  await s3().send(new PutObjectTaggingCommand({ Bucket, Key: 'copied', VersionId: old, Tagging: { TagSet: [] } }));
  assert.deepEqual(await tags(old), []);
  const attributes = { Bucket, Key: 'copied', ObjectAttributes: ['ObjectSize' as const] };
  assert.equal((await s3().send(new GetObjectAttributesCommand({ ...attributes, VersionId: old }))).ObjectSize, 3);
  assert.equal((await s3().send(new GetObjectAttributesCommand(attributes))).ObjectSize, 5);
  // The way to bring an older version back.
  const CopySource = `${Bucket}/copied?versionId=${old}`;
  const copy = await s3().send(new CopyObjectCommand({ Bucket, Key: 'copied', CopySource }));
  assert.deepEqual([copy.CopySourceVersionId, await get('copied'), await get('copied', newer)], [old, 'old', 'newer']);
  assert.equal(await get('copied', copy.VersionId), 'old');
  const { VersionId: marker } = await s3().send(new DeleteObjectCommand({ Bucket, Key: 'copied' }));
  const ofMarker = new CopyObjectCommand({ Bucket, Key: 'elsewhere', CopySource: `${Bucket}/copied?versionId=${marker}` });
  assert.equal(await errorOf(s3().send(ofMarker)), 'InvalidRequest 400');
  const ofDeleted = new CopyObjectCommand({ Bucket, Key: 'elsewhere', CopySource: `${Bucket}/copied` });
  assert.equal(await errorOf(s3().send(ofDeleted)), 'NoSuchKey 404 marker');

  const { UploadId } = await s3().send(new CreateMultipartUploadCommand({ Bucket, Key: 'copied' }));
  const upload = { Bucket, Key: 'copied', UploadId };
  const large = randomBytes(5 * 1024 * 1024);
  const part = await s3().send(new UploadPartCommand({ ...upload, PartNumber: 1, Body: large }));
  const last = await s3().send(new UploadPartCopyCommand({ ...upload, PartNumber: 2, CopySource }));
  assert.equal(last.CopySourceVersionId, old);
  const Parts = [part.ETag, last.CopyPartResult?.ETag].map((ETag, index) => ({ ETag, PartNumber: index + 1 }));
  const completed = await s3().send(new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }));
  await put('copied', 'newest');
  assert.equal(await get('copied', completed.VersionId), `${large.toString('latin1')}old`);
  const second = await s3().send(new GetObjectCommand({ Bucket, Key: 'copied', VersionId: completed.VersionId, PartNumber: 2 }));
  assert.equal(await second.Body?.transformToString(), 'old');
});

test('while versioning is suspended, only the version null is replaced', async () => {
  const name = 'suspended';
  await newBucket(name, 'Enabled');
  const kept = await put('k', 'kept', name);
  await setVersioning(name, 'Suspended');
  assert.deepEqual([await put('k', '1', name), await put('k', '2', name)], [undefined, undefined]);
  assert.deepEqual(await list(name), [`k ${kept}`, 'k null *']);
  assert.equal((await s3().send(new HeadObjectCommand({ Bucket: name, Key: 'k' }))).VersionId, 'null');
  const deleted = await s3().send(new DeleteObjectCommand({ Bucket: name, Key: 'k' }));
  assert.deepEqual([deleted.DeleteMarker, deleted.VersionId], [true, 'null']);
  assert.deepEqual(await list(name), [`k ${kept}`, 'k null *x']);
});

test('a list continues behind a null version that was deleted', async () => {
  const name = 'paged';
  await newBucket(name, 'Enabled');
  const oldest = await put('k', 'oldest', name);
  await setVersioning(name, 'Suspended');
  await put('k', 'null', name);
  await setVersioning(name, 'Enabled');
  await put('k', 'newest', name);
  const first = await s3().send(new ListObjectVersionsCommand({ Bucket: name, MaxKeys: 2 }));
  assert.equal(first.Versions?.at(-1)?.VersionId, 'null');
  await s3().send(new DeleteObjectCommand({ Bucket: name, Key: 'k', VersionId: 'null' }));
  const markers = { KeyMarker: first.NextKeyMarker, VersionIdMarker: first.NextVersionIdMarker };
  const { Versions = [] } = await s3().send(new ListObjectVersionsCommand({ Bucket: name, ...markers }));
  assert.deepEqual(
    Versions.map((row) => row.VersionId),
    [oldest],
  );
});

test('versions stay readable while a node is dead, and after all have started again', async () => {
  const ids = [await put('long', 'one'), await put('long', 'two')] as const;
  await nodes[3]?.end('SIGKILL');
  const dead = clients.pop();
  const third = await put('long', 'three');
  const check = async (): Promise<void> => {
    assert.deepEqual(
      [await get('long', ids[0]), await get('long', ids[1]), await get('long', third), await get('long')],
      ['one', 'two', 'three', 'three'],
    );
  };
  await check();
  const Objects: { Key: string; VersionId: string | undefined }[] = [];
  while (Objects.length < 40) Objects.push({ Key: 'many', VersionId: await put('many', 'x') });
  const { Errors } = await s3().send(new DeleteObjectsCommand({ Bucket, Delete: { Objects } }));
  assert.deepEqual([Errors, await list(Bucket, { Prefix: 'many' })], [undefined, []]);
  await s3().send(new DeleteObjectCommand({ Bucket, Key: 'long', VersionId: ids[1] }));
  await Promise.all(nodes.slice(0, 3).map((node) => node.end('SIGTERM')));
  nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  clients.push(dead as S3Client);
  assert.equal(await errorOf(get('long', ids[1])), 'NoSuchVersion 404');
  assert.deepEqual(await list(Bucket, { Prefix: 'long' }), [`long ${ids[0]}`, `long ${third} *`].toSorted());
});

test('a bucket can be deleted when all versions and markers are gone', async () => {
  for (const name of [Bucket, 'suspended']) {
    const { Contents = [] } = await s3().send(new ListObjectsV2Command({ Bucket: name }));
    for (const { Key } of Contents) await s3().send(new DeleteObjectCommand({ Bucket: name, Key }));
    assert.equal(await errorOf(s3().send(new DeleteBucketCommand({ Bucket: name }))), 'BucketNotEmpty 409');
    const Objects = (await list(name)).map((row) => ({ Key: row.split(' ')[0], VersionId: row.split(' ')[1] }));
    const { Deleted = [], Errors } = await s3().send(new DeleteObjectsCommand({ Bucket: name, Delete: { Objects } }));
    assert.deepEqual([Deleted.length, Errors], [Objects.length, undefined]);
    assert.ok(Deleted.some((row) => row.DeleteMarker === true && row.DeleteMarkerVersionId === row.VersionId));
    assert.deepEqual(await list(name), []);
    await s3().send(new DeleteBucketCommand({ Bucket: name }));
  }
});
