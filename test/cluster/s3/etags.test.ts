/** CRC64 ETags on real nodes: every operation reports the same one, and objects keep theirs when the bucket's algorithm changes. */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { crc32 } from 'node:zlib';
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectsCommand,
  GetObjectAttributesCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  ListPartsCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  PutObjectTaggingCommand,
  type S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { openlake } from '../cluster.ts';

const DIGITS = Buffer.from('123456789');
/** The check values of CRC-64/NVME and CRC-32, and the size. */
const ETAG_OF_DIGITS = '"ae8b14860a799888cbf4392600000009-1"';
const stack = new AsyncDisposableStack();
let env: Readonly<Record<string, string>>;
/** Of different nodes, and neither is the one that `openlake bucket` calls. */
let writer: S3Client;
let reader: S3Client;

const md5 = (bytes: Buffer, encoding: 'hex' | 'base64' = 'hex'): string => createHash('md5').update(bytes).digest(encoding);
const hex32 = (value: number): string => value.toString(16).padStart(8, '0');
const crcEtag = (bytes: Buffer): RegExp => new RegExp(`^"[0-9a-f]{16}${hex32(crc32(bytes))}${hex32(bytes.length)}-1"$`);

before(async () => {
  const folder = stack.use(temporaryFolder());
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  const encryption = { keys: [`first:${randomBytes(32).toString('base64')}`] };
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, { ...config, encryption })));
  await Promise.all(nodes.map((node) => node.ready()));
  const [config] = configs;
  const [, second, third] = nodes.map((node) => stack.adopt(node.client(), (client) => client.destroy()));
  assert.ok(config !== undefined && second !== undefined && third !== undefined);
  [writer, reader] = [second, third];
  env = {
    AWS_ENDPOINT_URL: `http://${config.listen.s3}`,
    AWS_ACCESS_KEY_ID: config.credentials[0]?.access_key ?? '',
    AWS_SECRET_ACCESS_KEY: config.credentials[0]?.secret_key ?? '',
  };
});
after(() => stack.disposeAsync());

/** The output of `openlake bucket`. */
async function setEtag(bucket: string, algorithm: string, ...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await openlake(['bucket', bucket, '--etag', algorithm, ...words], env);
  assert.equal(code, 0, stderr);
  return stdout;
}

async function createBucket(Bucket: string, algorithm?: string): Promise<string> {
  await writer.send(new CreateBucketCommand({ Bucket }));
  if (algorithm !== undefined) await setEtag(Bucket, algorithm);
  return Bucket;
}

async function put(Bucket: string, Key: string, Body: Buffer): Promise<string> {
  return (await writer.send(new PutObjectCommand({ Bucket, Key, Body }))).ETag ?? '';
}

test('a change of the algorithm applies to new objects at once, and existing ones keep their ETags', async () => {
  const Bucket = await createBucket('switched');
  await put(Bucket, 'first', DIGITS);
  assert.match(await setEtag(Bucket, 'crc64'), /ETAG\s+switched .* crc64/);
  assert.match(await setEtag(Bucket, 'crc64', '--json'), /"etag":"crc64"/);
  await put(Bucket, 'second', DIGITS);
  assert.doesNotMatch(await setEtag(Bucket, 'md5'), /crc64/);
  await put(Bucket, 'third', DIGITS);
  const { Contents = [] } = await reader.send(new ListObjectsV2Command({ Bucket }));
  assert.deepEqual(
    Contents.map(({ ETag }) => ETag),
    [`"${md5(DIGITS)}"`, ETAG_OF_DIGITS, `"${md5(DIGITS)}"`],
  );
});

test('an upload can ask for CRC64, unless the bucket is set to MD5', async () => {
  const Bucket = await createBucket('asked');
  const ask = async (): Promise<string | undefined> => {
    const command = new PutObjectCommand({ Bucket, Key: 'key', Body: DIGITS });
    command.middlewareStack.add(
      (next) => (input) => {
        Object.assign((input.request as { headers: object }).headers, { 'x-openlake-etag': 'CRC64' });
        return next(input);
      },
      { step: 'build' },
    );
    return (await writer.send(command)).ETag;
  };
  assert.equal(await ask(), ETAG_OF_DIGITS);
  await setEtag(Bucket, 'md5');
  assert.equal(await ask(), `"${md5(DIGITS)}"`);
  await setEtag(Bucket, 'default');
  assert.equal(await ask(), ETAG_OF_DIGITS);
});

test('reads, listings and copies report the ETag of the upload, also after tagging and for a noncurrent version', async () => {
  const Bucket = await createBucket('versioned', 'crc64');
  await writer.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  const plain = await createBucket('with-md5');
  for (const Body of [Buffer.alloc(0), DIGITS, randomBytes(3_000_000)]) {
    const place = { Bucket, Key: `size-${Body.length}.bin` };
    const { ETag = '', VersionId } = await writer.send(new PutObjectCommand({ ...place, Body }));
    assert.match(ETag, crcEtag(Body));
    await writer.send(new PutObjectTaggingCommand({ ...place, Tagging: { TagSet: [{ Key: 'a', Value: 'b' }] } }));
    const copy = async (target: string, Key: string, CopySource = `${Bucket}/${place.Key}`): Promise<string | undefined> =>
      (await writer.send(new CopyObjectCommand({ Bucket: target, Key, CopySource }))).CopyObjectResult?.ETag;
    assert.deepEqual([await copy(Bucket, 'copy'), await copy(plain, 'copy')], [ETag, `"${md5(Body)}"`]);
    assert.equal(await copy(Bucket, 'back', `${plain}/copy`), ETag);

    await put(Bucket, place.Key, Buffer.from('newer'));
    const object = await reader.send(new GetObjectCommand({ ...place, VersionId, PartNumber: 1, IfMatch: ETag }));
    assert.ok(Body.equals((await object.Body?.transformToByteArray()) ?? DIGITS.subarray(1)));
    const attributes = await reader.send(new GetObjectAttributesCommand({ ...place, VersionId, ObjectAttributes: ['ETag'] }));
    const { Versions = [] } = await reader.send(new ListObjectVersionsCommand({ Bucket, Prefix: place.Key }));
    assert.deepEqual([object.ETag, `"${attributes.ETag}"`, Versions[1]?.ETag], [ETag, ETag, ETag]);
  }
});

test('conditional writes and deletes detect a change, and Content-MD5 is verified', async () => {
  const place = { Bucket: await createBucket('conditional', 'crc64'), Key: 'state' };
  const IfMatch = await put(place.Bucket, place.Key, DIGITS);
  const wrongDigest = new PutObjectCommand({ ...place, Body: 'other', ContentMD5: md5(DIGITS, 'base64') });
  await assert.rejects(writer.send(wrongDigest), { name: 'BadDigest' });
  await writer.send(new PutObjectCommand({ ...place, Body: '123456780', IfMatch }));
  await assert.rejects(reader.send(new PutObjectCommand({ ...place, Body: '123456781', IfMatch })), { name: 'PreconditionFailed' });

  const empty = await put(place.Bucket, place.Key, Buffer.alloc(0));
  const errorOfDelete = async (ETag: string): Promise<string | undefined> =>
    (await reader.send(new DeleteObjectsCommand({ Bucket: place.Bucket, Delete: { Objects: [{ Key: place.Key, ETag }] } }))).Errors?.[0]
      ?.Code;
  // The digits of an empty object's ETag are zeros, which a malformed one must not match.
  assert.deepEqual([await errorOfDelete('malformed-1'), await errorOfDelete(empty)], ['PreconditionFailed', undefined]);
});

test('an upload completes although the algorithm changes between its parts', async () => {
  const place = { Bucket: await createBucket('multipart'), Key: 'checkpoint' };
  const upload = { ...place, UploadId: (await writer.send(new CreateMultipartUploadCommand(place))).UploadId };
  const first = randomBytes(5 * 1024 ** 2);
  const sent = [(await writer.send(new UploadPartCommand({ ...upload, PartNumber: 1, Body: first }))).ETag];
  await setEtag(place.Bucket, 'crc64');
  sent.push((await writer.send(new UploadPartCommand({ ...upload, PartNumber: 2, Body: DIGITS }))).ETag);
  const { Parts: listed = [] } = await reader.send(new ListPartsCommand(upload));
  assert.deepEqual([sent, listed.map(({ ETag }) => ETag)], [[`"${md5(first)}"`, ETAG_OF_DIGITS], sent]);
  const Parts = sent.map((ETag, index) => ({ ETag, PartNumber: index + 1 }));
  const { ETag = '' } = await reader.send(new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }));
  assert.match(ETag, /^"[0-9a-f]{32}-2"$/);
  const { Body } = await reader.send(new GetObjectCommand(place));
  assert.ok(Buffer.concat([first, DIGITS]).equals((await Body?.transformToByteArray()) ?? DIGITS));
});

test('SSE-C objects and parts get the suffix in every bucket, and their ETags show no digest of the plaintext', async () => {
  const key = randomBytes(32);
  const customer = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: key.toString('base64'), SSECustomerKeyMD5: md5(key, 'base64') };
  for (const Bucket of [await createBucket('secret'), await createBucket('secret-crc', 'crc64')]) {
    const place = { Bucket, Key: 'object', ...customer };
    await put(Bucket, 'source', DIGITS);
    const { UploadId } = await writer.send(new CreateMultipartUploadCommand(place));
    const etags = [
      (await writer.send(new PutObjectCommand({ ...place, Body: DIGITS }))).ETag,
      (await writer.send(new UploadPartCommand({ ...place, UploadId, PartNumber: 1, Body: DIGITS }))).ETag,
      (await writer.send(new CopyObjectCommand({ ...place, CopySource: `${Bucket}/source` }))).CopyObjectResult?.ETag,
    ];
    assert.equal((await reader.send(new HeadObjectCommand(place))).ETag, etags.at(-1));
    assert.equal(new Set(etags).size, etags.length);
    for (const etag of etags) {
      assert.match(etag ?? '', /^"[0-9a-f]{32}-1"$/);
      assert.doesNotMatch(etag ?? '', new RegExp(`${ETAG_OF_DIGITS.slice(1, 17)}|${md5(DIGITS)}`));
    }
  }
});
