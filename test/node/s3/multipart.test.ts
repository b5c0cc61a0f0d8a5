/** Multipart uploads, from their first request to Complete or Abort, over memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyBucket, storedObject } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

test('a multipart upload goes from create over its parts to complete', async () => {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['bucket', bucket]]));
  const headers = { 'content-type': 'text/plain', 'x-amz-storage-class': 'STANDARD_IA', 'x-amz-checksum-algorithm': 'crc32' };
  const created = await send(controlRequest('POST', '/bucket/dir/key?uploads', { headers }));
  const { UploadId: upload, Key } = documentOf(created) as Record<string, string>;
  assert.deepEqual([created.status, Key, created.headers['x-amz-checksum-algorithm']], [200, 'dir/key', 'CRC32']);
  const record = bucket.uploads.get(upload ?? '');
  assert.equal(record?.headers.get('content-type'), 'text/plain');
  assert.deepEqual(record.checksum, { algorithm: 'CRC32', type: 'COMPOSITE' });
  const checksum = { header: 'x-amz-checksum-crc32', value: 'AAAAAA==' };
  for (const number of [3, 1, 2]) record.parts.set(number, { ...storedObject(number), checksum });

  const page = documentOf(await send(controlRequest('GET', `/bucket/dir/key?uploadId=${upload}&max-parts=2`))) as Record<string, string>;
  assert.deepEqual([page['IsTruncated'], page['NextPartNumberMarker'], page['StorageClass']], ['true', '2', 'STANDARD_IA']);
  assert.equal(uploadsOf(documentOf(await send(controlRequest('GET', '/bucket?uploads'))))[0]?.['StorageClass'], 'STANDARD_IA');
  const rest = documentOf(await send(controlRequest('GET', `/bucket/dir/key?uploadId=${upload}&part-number-marker=2`))) as Record<
    string,
    Record<string, string>[]
  >;
  assert.deepEqual(
    rest['Part']?.map((row) => [row['PartNumber'], row['Size'], row['ETag']]),
    [['3', '3', `"${storedObject(3).etag}"`]],
  );

  const body = `<CompleteMultipartUpload xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${[1, 2, 3]
    .map(
      (number) =>
        `<Part><ChecksumCRC32>AAAAAA==</ChecksumCRC32><ETag>&quot;${storedObject(number).etag}&quot;</ETag><PartNumber>${number}</PartNumber></Part>`,
    )
    .join('\n')}</CompleteMultipartUpload>`;
  const wrongSize = await send(
    controlRequest('POST', `/bucket/dir/key?uploadId=${upload}`, { body, headers: { 'x-amz-mp-object-size': '7' } }),
  );
  assert.match(wrongSize.body, /header value 7 does not match what was computed: 6/);
  const completed = await send(
    controlRequest('POST', `/bucket/dir/key?uploadId=${upload}`, { body, headers: { 'x-amz-mp-object-size': '6' } }),
  );
  assert.deepEqual(documentOf(completed), {
    Location: 'http://127.0.0.1:9000/bucket/dir/key',
    Bucket: 'bucket',
    Key: 'dir/key',
    ETag: `"${'c'.repeat(32)}-3"`,
  });
  assert.equal(bucket.objects.get('dir/key')?.size, 6);
});

const part = (number: number | string, etag = storedObject(1).etag, checksum = ''): string =>
  `<Part><PartNumber>${number}</PartNumber><ETag>"${etag}"</ETag>${checksum}</Part>`;
const crc32 = (value: string): string => `<ChecksumCRC32>${value}</ChecksumCRC32>`;
const completion = (...parts: readonly string[]): string => `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`;
const { etag: partTag } = storedObject(1);
for (const [name, body, code, headers] of [
  ['no part', completion(), 'MalformedXML'],
  ['parts out of order', completion(part(2), part(1)), 'InvalidPartOrder'],
  ['the same part twice', completion(part(1), part(1)), 'InvalidPartOrder'],
  ['part 0', completion(part(0)), 'InvalidArgument'],
  ['part 10001', completion(part(10_001)), 'InvalidPart'],
  ['a number that is none', completion(part('x')), 'MalformedXML'],
  ['an ETag that is none', completion(part(1, 'x')), 'InvalidPart'],
  ['a part without ETag', completion('<Part><PartNumber>1</PartNumber></Part>'), 'MalformedXML'],
  ['a part that is not there', completion(part(9)), 'InvalidPart'],
  ['another checksum of a part', completion(part(1, partTag, crc32('AAAAAQ=='))), 'InvalidPart'],
  ['a checksum of a part that is none', completion(part(1, partTag, crc32('AAAA'))), 'InvalidArgument'],
  ['two checksums of a part', completion(part(1, partTag, crc32('AAAAAA==').repeat(2))), 'InvalidArgument'],
  ['an unknown checksum of a part', completion(part(1, partTag, '<ChecksumSHA512>AA==</ChecksumSHA512>')), 'InvalidArgument'],
  ['a checksum that the part was not sent with', completion(part(1, partTag, '<ChecksumCRC32C>AAAAAA==</ChecksumCRC32C>')), 'BadDigest'],
  ['a checksum of the whole that is none', completion(part(1)), 'InvalidRequest', { 'x-amz-checksum-crc32': 'x' }],
  ['an unknown type of checksum', completion(part(1)), 'InvalidRequest', { 'x-amz-checksum-type': 'HALF' }],
  ['a size that is none', completion(part(1)), 'InvalidRequest', { 'x-amz-mp-object-size': '-1' }],
  ['another size than that of its parts', completion(part(1)), 'InvalidRequest', { 'x-amz-mp-object-size': '2' }],
] as const) {
  test(`CompleteMultipartUpload with ${name} is ${code} and leaves the upload`, async () => {
    const bucket = emptyBucket();
    const { send } = memoryRouter(new Map([['bucket', bucket]]));
    const upload = documentOf(await send(controlRequest('POST', '/bucket/key?uploads')))['UploadId'];
    const checksum = { header: 'x-amz-checksum-crc32', value: 'AAAAAA==' };
    bucket.uploads.get(String(upload))?.parts.set(1, { ...storedObject(1), checksum });
    const reply = await send(controlRequest('POST', `/bucket/key?uploadId=${String(upload)}`, { body, headers: headers ?? {} }));
    assert.deepEqual([documentOf(reply)['Code'], bucket.uploads.size, bucket.objects.size], [code, 1, 0]);
    const elsewhere = await send(controlRequest('POST', `/none/key?uploadId=x`, { body }));
    assert.equal(documentOf(elsewhere)['Code'], 'NoSuchBucket');
  });
}

test('the location of a completed upload leads to the object, whatever its key', async () => {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['bucket', bucket]]));
  for (const [key, headers, location] of [
    ['a?b#c+d/é', {}, 'http://127.0.0.1:9000/bucket/a%3Fb%23c%2Bd/%C3%A9'],
    ['k', { host: 'lake.example.com', 'x-forwarded-proto': 'https' }, 'https://lake.example.com/bucket/k'],
  ] as const) {
    const at = { ...controlRequest('POST', '/bucket/key?uploads'), key };
    const upload = String(documentOf(await send(at))['UploadId']);
    bucket.uploads.get(upload)?.parts.set(1, storedObject(1));
    const request = controlRequest('POST', `/bucket/key?uploadId=${upload}`, { body: completion(part(1)), headers });
    assert.equal(documentOf(await send({ ...request, key }))['Location'], location);
  }
});

test('conditions of CompleteMultipartUpload are passed on', async () => {
  const bucket = emptyBucket();
  bucket.objects.set('key', storedObject(1));
  const { send } = memoryRouter(new Map([['bucket', bucket]]));
  const upload = documentOf(await send(controlRequest('POST', '/bucket/key?uploads')))['UploadId'];
  bucket.uploads.get(String(upload))?.parts.set(1, storedObject(1));
  const body = `<CompleteMultipartUpload>${part(1)}</CompleteMultipartUpload>`;
  const complete = (headers: Record<string, string>) =>
    send(controlRequest('POST', `/bucket/key?uploadId=${String(upload)}`, { body, headers }));
  const { etag } = storedObject(1);
  const other = storedObject(2).etag;
  for (const [headers, status] of [
    [{ 'if-none-match': '*' }, 412],
    [{ 'if-none-match': `"${etag}"` }, 412],
    [{ 'if-match': `"${other}"` }, 412],
    [{ 'if-none-match': '"x", "y"' }, 501],
    [{ 'if-none-match': '"x"', 'if-match': '"x"' }, 501],
  ] as const) {
    assert.equal((await complete(headers)).status, status, JSON.stringify(headers));
  }
  bucket.objects.delete('key');
  assert.equal((await complete({ 'if-match': '*' })).status, 404);
  bucket.objects.set('key', storedObject(1));
  assert.equal((await complete({ 'if-none-match': `"${other}"` })).status, 200);
});

test('AbortMultipartUpload ends an upload once, and no id that was never given', async () => {
  const { send } = memoryRouter(new Map([['bucket', emptyBucket()]]));
  const upload = documentOf(await send(controlRequest('POST', '/bucket/key?uploads')))['UploadId'];
  assert.equal((await send(controlRequest('DELETE', `/bucket/key?uploadId=${String(upload)}`))).status, 204);
  for (const id of [String(upload), 'x', '../x', '']) {
    assert.equal(documentOf(await send(controlRequest('DELETE', `/bucket/key?uploadId=${id}`)))['Code'], 'NoSuchUpload', id);
  }
});

test('AbortMultipartUpload may name the second in which the upload began', async () => {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['bucket', bucket]]));
  const begun = new Date(1_700_000_000_000);
  const inAnHour = new Date(Date.now() + 3_600_000);
  for (const [time, code] of [
    [begun.toUTCString(), undefined],
    [begun.toISOString(), undefined],
    [inAnHour.toUTCString(), undefined],
    [new Date(begun.getTime() - 1000).toUTCString(), 'PreconditionFailed'],
    ['soon', 'InvalidArgument'],
  ] as const) {
    const upload = String(documentOf(await send(controlRequest('POST', '/bucket/key?uploads')))['UploadId']);
    const abort = controlRequest('DELETE', `/bucket/key?uploadId=${upload}`, { headers: { 'x-amz-if-match-initiated-time': time } });
    const reply = documentOf(await send(abort));
    assert.deepEqual([reply['Code'], bucket.uploads.has(upload)], [code, code !== undefined], time);
    if (code === 'PreconditionFailed') assert.equal(reply['Condition'], 'x-amz-if-match-initiated-time');
  }
});

test('unknown checksums are refused', async () => {
  const { send } = memoryRouter(new Map([['bucket', emptyBucket()]]));
  const unknown = await send(controlRequest('POST', '/bucket/key?uploads', { headers: { 'x-amz-checksum-algorithm': 'MD4' } }));
  assert.equal(documentOf(unknown)['Code'], 'InvalidRequest');
});

function uploadsOf(page: Record<string, unknown>): readonly Record<string, string>[] {
  return (page['Upload'] ?? []) as Record<string, string>[];
}

test('a key that XML cannot hold does not hide the other uploads of its bucket', async () => {
  const { send } = memoryRouter(new Map([['bucket', emptyBucket()]]));
  for (const key of ['plain', 'esc\u001b']) await send({ ...controlRequest('POST', '/bucket/key?uploads'), key });
  const keys = async (query: string): Promise<readonly (string | undefined)[]> =>
    uploadsOf(documentOf(await send(controlRequest('GET', `/bucket?uploads${query}`)))).map((row) => row['Key']);
  assert.deepEqual(await keys(''), ['esc\ufffd', 'plain']);
  assert.deepEqual(await keys('&encoding-type=url'), ['esc%1B', 'plain']);
});

test('uploads in progress are listed by key and id, in pages, with common prefixes', async () => {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['bucket', bucket]]));
  const ids = new Map<string, string>();
  for (const key of ['a', 'dir/x', 'dir/y', 'z', 'a']) {
    const created = documentOf(await send(controlRequest('POST', `/bucket/${key}?uploads`))) as Record<string, string>;
    ids.set(created['UploadId'] ?? '', key);
  }
  const list = async (query: string): Promise<Record<string, unknown>> =>
    documentOf(await send(controlRequest('GET', `/bucket?uploads${query}`)));
  const seen: string[] = [];
  let marker = '';
  for (let pages = 0; pages < 9; pages++) {
    const page = await list(`&max-uploads=2${marker}`);
    for (const row of uploadsOf(page)) {
      assert.equal(ids.get(row['UploadId'] ?? ''), row['Key']);
      seen.push(row['Key'] ?? '');
    }
    if (page['IsTruncated'] === 'false') break;
    marker = `&key-marker=${String(page['NextKeyMarker'])}&upload-id-marker=${String(page['NextUploadIdMarker'])}`;
  }
  assert.deepEqual(seen, ['a', 'a', 'dir/x', 'dir/y', 'z']);
  const grouped = await list('&delimiter=/&encoding-type=url');
  assert.deepEqual(
    uploadsOf(grouped).map((row) => row['Key']),
    ['a', 'a', 'z'],
  );
  assert.deepEqual(grouped['CommonPrefixes'], [{ Prefix: 'dir/' }]);
  for (const place of ['dir/', 'dir/x', `dir/x&upload-id-marker=${'0'.repeat(32)}`]) {
    const behind = await list(`&delimiter=/&key-marker=${place}`);
    assert.deepEqual([uploadsOf(behind).map((row) => row['Key']), behind['CommonPrefixes']], [['z'], undefined]);
  }
  assert.equal((await list('&key-marker=a&upload-id-marker=x'))['ArgumentName'], 'upload-id-marker');
  assert.equal(uploadsOf(await list('&upload-id-marker=x')).length, 5, 'it means nothing without a key');
  assert.equal((await send(controlRequest('GET', '/none?uploads'))).status, 404);
  assert.equal(uploadsOf(await list('&max-uploads=0')).length, 0);
});

test('an upload is not completed with another type of checksum than it began with', async () => {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['bucket', bucket]]));
  const stored = { ...storedObject(1), checksum: { header: 'x-amz-checksum-crc32', value: 'AAAAAA==' } };
  const body = `<CompleteMultipartUpload>${part(1, stored.etag, '<ChecksumCRC32>AAAAAA==</ChecksumCRC32>')}</CompleteMultipartUpload>`;
  for (const [begin, good, bad] of [
    [{ 'x-amz-checksum-algorithm': 'CRC32', 'x-amz-checksum-type': 'FULL_OBJECT' }, 'FULL_OBJECT', 'COMPOSITE'],
    [{ 'x-amz-checksum-algorithm': 'CRC32' }, 'COMPOSITE', 'FULL_OBJECT'],
    [{}, 'FULL_OBJECT', 'COMPOSITE'],
  ] as const) {
    const { UploadId: upload } = documentOf(await send(controlRequest('POST', '/bucket/key?uploads', { headers: begin })));
    bucket.uploads.get(String(upload))?.parts.set(1, stored);
    const complete = (type: string): ReturnType<typeof send> =>
      send(controlRequest('POST', `/bucket/key?uploadId=${String(upload)}`, { body, headers: { 'x-amz-checksum-type': type } }));
    const refused = documentOf(await complete(bad));
    assert.equal(refused['Code'], 'InvalidRequest');
    assert.match(String(refused['Message']), new RegExp(`created using the ${good} checksum mode`));
    assert.equal((await complete(good)).status, 200);
  }
});
