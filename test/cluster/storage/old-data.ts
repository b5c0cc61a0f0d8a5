/**
 * The drives that released versions wrote, and the checks of what a client reads from them.
 *
 * test/fixtures/old-data holds, for each released version, the data directory of a local cluster whose processes were all killed
 * while it was in use (COMMIT.tar.zst, sparse files), and what a client must read from it ever after (COMMIT.json). Each began as four
 * nodes with 2 + 2, except for `WIDE_SAMPLE`.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import {
  type CompletedPart,
  CompleteMultipartUploadCommand,
  GetBucketVersioningCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListBucketsCommand,
  ListPartsCommand,
  paginateListObjectsV2,
  S3Client,
} from '@aws-sdk/client-s3';
import { until } from '../../node/engine/node-process.ts';
import { runProgram, startClusterIn, type TestCluster } from '../cluster.ts';
import { textIn } from '../iam-requests.ts';
import { rawClient } from '../signed-request.ts';

const fixtures = join(import.meta.dirname, '..', '..', 'fixtures', 'old-data');

type StoredObject = {
  readonly bucket: string;
  readonly key: string;
  readonly size: number;
  readonly sha256: string;
  readonly etag: string;
  readonly type: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly modified: string;
  readonly checksums: Readonly<Record<string, string>>;
  /** Sizes of the parts of an upload. */
  readonly parts?: readonly number[];
};

type Wanted = {
  readonly buckets: readonly string[];
  readonly objects: readonly StoredObject[];
  readonly absent: readonly { readonly bucket: string; readonly key: string }[];
  /** Objects whose content is the number in their key. */
  readonly many: { readonly bucket: string; readonly prefix: string; readonly count: number };
  readonly uploads: readonly {
    readonly bucket: string;
    readonly key: string;
    readonly id: string;
    readonly parts: CompletedPart[];
    readonly sha256: string;
  }[];
  /** Calls about versions, locks, encryption, settings and identities, with their replies. */
  readonly answers?: readonly unknown[];
  /** Texts that the document of each linked bucket contains. */
  readonly links?: Readonly<Record<string, readonly string[]>>;
  /** The name of a cache bucket. */
  readonly cache?: string;
  /** The keys of a user. A sample that has them also has the buckets that old_records.py changes. */
  readonly user?: unknown;
  /** By name, the elements of each limit's document. */
  readonly rateLimits?: Readonly<Record<'users' | 'buckets', Readonly<Record<string, Readonly<Record<string, string>>>>>>;
};

export function clientOf({ env }: TestCluster): S3Client {
  return new S3Client({
    endpoint: env['AWS_ENDPOINT_URL'] as string,
    region: env['AWS_REGION'] as string,
    forcePathStyle: true,
    credentials: { accessKeyId: env['AWS_ACCESS_KEY_ID'] as string, secretAccessKey: env['AWS_SECRET_ACCESS_KEY'] as string },
  });
}

/** What a client sees of an object, in the words of the fixture. */
async function read(client: S3Client, { bucket: Bucket, key: Key, parts }: StoredObject): Promise<StoredObject> {
  const reply = await client.send(new GetObjectCommand({ Bucket, Key, ChecksumMode: 'ENABLED' }));
  const bytes = (await reply.Body?.transformToByteArray()) ?? new Uint8Array();
  const checksums = Object.entries(reply).filter(([name]) => name.startsWith('Checksum'));
  const head = async (PartNumber: number): Promise<number> =>
    (await client.send(new HeadObjectCommand({ Bucket, Key, PartNumber }))).ContentLength ?? -1;
  return {
    bucket: Bucket,
    key: Key,
    size: bytes.length,
    sha256: createHash('sha256').update(bytes).digest('hex'),
    etag: reply.ETag ?? '',
    type: reply.ContentType ?? '',
    metadata: reply.Metadata ?? {},
    modified: (reply.LastModified ?? new Date(0)).toISOString().replace('.000Z', '+00:00'),
    checksums: Object.fromEntries(checksums) as Record<string, string>,
    ...(parts === undefined ? {} : { parts: await Promise.all(parts.map((_, index) => head(index + 1))) }),
  };
}

export async function isAsItWas(client: S3Client, wanted: Wanted): Promise<void> {
  const { Buckets = [] } = await client.send(new ListBucketsCommand({}));
  assert.deepEqual(
    Buckets.map(({ Name }) => Name),
    wanted.buckets.toSorted(),
  );
  for (const object of wanted.objects) assert.deepEqual(await read(client, object), object);
  for (const { bucket, key } of wanted.absent) {
    await assert.rejects(client.send(new HeadObjectCommand({ Bucket: bucket, Key: key })), { name: 'NotFound' }, `${key} is back`);
  }
  const { bucket: Bucket, prefix: Prefix, count } = wanted.many;
  const keys: string[] = [];
  for await (const page of paginateListObjectsV2({ client }, { Bucket, Prefix }))
    keys.push(...(page.Contents ?? []).map(({ Key }) => Key ?? ''));
  assert.equal(keys.length, count);
  for (const Key of keys.filter((_, index) => index % 37 === 0)) {
    const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
    assert.equal(await Body?.transformToString(), String(Number(basename(Key))));
  }
}

/** Objects of linked buckets that are listed, but stored only at the remote. */
const STUBS: ReadonlySet<string> = new Set(['linked/stub']);

/** What the buckets use is known, though those who wrote the drives did not count it. */
export async function isCounted(client: S3Client, cluster: TestCluster, { buckets }: Wanted): Promise<void> {
  using raw = rawClient(cluster.env);
  for (const Bucket of buckets) {
    // The counts of a versioned bucket include what a list of objects does not show.
    if ((await client.send(new GetBucketVersioningCommand({ Bucket }))).Status !== undefined) continue;
    const sizes: number[] = [];
    for await (const page of paginateListObjectsV2({ client }, { Bucket }))
      sizes.push(...(page.Contents ?? []).flatMap(({ Key, Size = 0 }) => (STUBS.has(`${Bucket}/${Key}`) ? [] : [Size])));
    const wanted = [String(sizes.length), String(sizes.reduce((sum, size) => sum + size, 0))];
    await until(
      async () => {
        const { headers } = await raw.send('HEAD', `/${Bucket}`);
        return headers['x-rgw-object-count'] === wanted[0] && headers['x-rgw-bytes-used'] === wanted[1];
      },
      `bucket ${Bucket} to be counted: ${wanted.join(' objects, ')} bytes`,
    );
  }
}

export async function hasLinks(cluster: TestCluster, { links = {} }: Wanted): Promise<void> {
  using raw = rawClient(cluster.env);
  for (const [bucket, texts] of Object.entries(links)) {
    const document = String((await raw.send('GET', `/${bucket}`, { query: 'remote' })).body);
    for (const text of texts) assert.ok(document.includes(text), `${document} lacks ${text}`);
    assert.equal(document.includes('GuardInherited'), texts.join().includes('GuardInherited'), document);
  }
}

export async function hasCache(cluster: TestCluster, { cache }: Wanted): Promise<void> {
  if (cache === undefined) return;
  using raw = rawClient(cluster.env);
  assert.ok('x-openlake-cache-max-bytes' in (await raw.send('HEAD', `/${cache}`)).headers, `${cache} has become a durable bucket`);
}

function assertRates(document: string, rates: Readonly<Record<string, string>>): void {
  for (const name of ['RequestsPerSecond', 'BytesPerSecond']) assert.equal(textIn(document, name), rates[name] ?? '', document);
}

export async function hasRateLimits(cluster: TestCluster, { rateLimits }: Wanted): Promise<void> {
  if (rateLimits === undefined) return;
  using raw = rawClient(cluster.env);
  for (const [bucket, rates] of Object.entries(rateLimits.buckets))
    assertRates(String((await raw.send('GET', `/${bucket}`, { query: 'rate-limit' })).body), rates);
  for (const [UserName, rates] of Object.entries(rateLimits.users)) {
    const body = new URLSearchParams({ Action: 'GetUserRateLimit', Version: '2010-05-08', UserName }).toString();
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const payload = createHash('sha256').update(body).digest('hex');
    assertRates(String((await raw.send('POST', '/', { body, headers, payload, service: 'iam' })).body), rates);
  }
}

/** An upload that was in progress when the processes died can be finished. */
export async function finishUploads(client: S3Client, wanted: Wanted): Promise<void> {
  for (const { bucket: Bucket, key: Key, id: UploadId, parts, sha256 } of wanted.uploads) {
    const { Parts = [] } = await client.send(new ListPartsCommand({ Bucket, Key, UploadId }));
    assert.deepEqual(
      Parts.map(({ ETag }) => ETag),
      parts.map(({ ETag }) => ETag),
    );
    await client.send(new CompleteMultipartUploadCommand({ Bucket, Key, UploadId, MultipartUpload: { Parts: parts } }));
    const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
    const bytes = (await Body?.transformToByteArray()) ?? new Uint8Array();
    assert.equal(createHash('sha256').update(bytes).digest('hex'), sha256);
  }
}

export async function checkRecords(cluster: TestCluster, commit: string, step: 'read' | 'change'): Promise<void> {
  const { answers, user } = wantedOf(commit);
  if (answers === undefined) return;
  const { code, stdout, stderr } = await cluster.python(
    'old_records.py',
    user === undefined ? 'replay' : step,
    join(fixtures, `${commit}.json`),
  );
  assert.equal(code, 0, stdout + stderr);
}

/** Eight nodes with 12 + 4, whose small objects are stored as 3 + 13. It also has rate limits, and folders of the Python package. */
export const WIDE_SAMPLE = '9a85f234-wide';

export const commits: readonly string[] = readdirSync(fixtures).flatMap((name) =>
  name.endsWith('.json') ? [basename(name, '.json')] : [],
);

export function wantedOf(commit: string): Wanted {
  return JSON.parse(readFileSync(join(fixtures, `${commit}.json`), 'utf8')) as Wanted;
}

/** Starts a cluster on a copy of the drives that a commit wrote. */
export async function startOldCluster(commit: string): Promise<TestCluster> {
  const dataFolder = mkdtempSync(join(tmpdir(), 'openlake-old-'));
  const unpacked = await runProgram('tar', { args: ['-C', dataFolder, '--zstd', '-xf', join(fixtures, `${commit}.tar.zst`)] });
  assert.equal(unpacked.code, 0, unpacked.stderr);
  return await startClusterIn(dataFolder);
}
