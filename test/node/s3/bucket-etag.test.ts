/** The ETag algorithm of buckets, and the completion of uploads whose parts have CRC64 ETags. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyBucket } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

const TARGET = '/bucket?etagConfiguration';
const put = (content: string) => controlRequest('PUT', TARGET, { body: `<ETagConfiguration>${content}</ETagConfiguration>` });

test('the algorithm is MD5 by default, and again after MD5 is put or the setting is deleted', async () => {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['bucket', bucket]]));
  const algorithm = async (): Promise<unknown> => documentOf(await send(controlRequest('GET', TARGET)))['Algorithm'];
  assert.equal(await algorithm(), 'MD5');
  // An explicit MD5 is stored, because unlike the default it overrides a client's request for CRC64.
  for (const [reset, stored] of [
    [put('<Algorithm>MD5</Algorithm>'), 1],
    [controlRequest('DELETE', TARGET), 0],
  ] as const) {
    await send(put('<Algorithm> CRC64 </Algorithm>'));
    assert.equal(await algorithm(), 'CRC64');
    await send(reset);
    assert.deepEqual([await algorithm(), bucket.settings.size], ['MD5', stored]);
  }
});

for (const [content, code, named] of [
  ['', 'MalformedXML', /is empty, expected Algorithm/],
  ['<Algorithm>SHA256</Algorithm>', 'InvalidArgument', /Algorithm is .*SHA256.*, expected MD5 or CRC64/],
] as const) {
  test(`an ETag configuration of "${content}" is refused`, async () => {
    const bucket = emptyBucket();
    const reply = await memoryRouter(new Map([['bucket', bucket]])).send(put(content));
    assert.deepEqual([reply.status, documentOf(reply)['Code'], bucket.settings.size], [400, code, 0]);
    assert.match(reply.body, named);
  });
}

for (const [suffix, code] of [
  ['-1', undefined],
  ['-2', 'InvalidPart'],
  ['-1-1', 'InvalidPart'],
] as const) {
  test(`CompleteMultipartUpload ${code === undefined ? 'accepts' : 'refuses'} a part's ETag that ends in ${suffix}`, async () => {
    const [bucket, upload, etag] = [emptyBucket(), '1'.repeat(32), 'a'.repeat(32)];
    bucket.uploads.set(upload, { key: 'key', headers: new Map(), parts: new Map([[1, { size: 5, etag, lastModifiedMs: 0 }]]) });
    const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"${etag}${suffix}"</ETag></Part></CompleteMultipartUpload>`;
    const reply = await memoryRouter(new Map([['bucket', bucket]])).send(
      controlRequest('POST', `/bucket/key?uploadId=${upload}`, { body }),
    );
    assert.deepEqual([documentOf(reply)['Code'], bucket.objects.size], [code, code === undefined ? 1 : 0]);
  });
}
