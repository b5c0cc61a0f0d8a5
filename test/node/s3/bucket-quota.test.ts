/** Quotas of buckets: what comes back is what was put, the data plane finds its lines, and bad documents change nothing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyBucket } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

const quotaOf = (content: string): string => `<QuotaConfiguration>${content}</QuotaConfiguration>`;

test('a quota is put, read, replaced as a whole and removed', async () => {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['bucket', bucket]]));
  const missing = await send(controlRequest('GET', '/bucket?quota'));
  assert.deepEqual([missing.status, documentOf(missing)['Code']], [404, 'NoSuchConfiguration']);
  for (const [body, text, document] of [
    ['<MaxBytes>5000000000000</MaxBytes>', 'bytes 5000000000000\n', { MaxBytes: '5000000000000' }],
    ['<MaxObjects> 7 </MaxObjects><MaxBytes>0</MaxBytes>', 'bytes 0\nobjects 7\n', { MaxBytes: '0', MaxObjects: '7' }],
  ] as const) {
    assert.equal((await send(controlRequest('PUT', '/bucket?quota', { body: quotaOf(body) }))).status, 200);
    assert.equal(bucket.settings.get('quota')?.text, text);
    assert.deepEqual(documentOf(await send(controlRequest('GET', '/bucket?quota'))), document);
  }
  assert.equal((await send(controlRequest('DELETE', '/bucket?quota'))).status, 204);
  assert.equal(bucket.settings.has('quota'), false);
});

for (const [content, code, named] of [
  ['', 'MalformedXML', /is empty, expected MaxBytes, MaxObjects or both/],
  ['<Bytes>5</Bytes>', 'MalformedXML', /an element Bytes, expected only MaxBytes, MaxObjects/],
  ['<MaxBytes>5 GB</MaxBytes>', 'InvalidArgument', /MaxBytes is &apos;5 GB&apos;|MaxBytes is '5 GB'/],
  ['<MaxObjects>-1</MaxObjects>', 'InvalidArgument', /expected a whole number/],
  ['<MaxObjects>1</MaxObjects><MaxObjects>2</MaxObjects>', 'MalformedXML', /several elements MaxObjects/],
] as const) {
  test(`a quota of "${content}" is refused`, async () => {
    const bucket = emptyBucket();
    const { send } = memoryRouter(new Map([['bucket', bucket]]));
    const reply = await send(controlRequest('PUT', '/bucket?quota', { body: quotaOf(content) }));
    assert.deepEqual([reply.status, documentOf(reply)['Code']], [400, code]);
    assert.match(reply.body, named);
    assert.equal(bucket.settings.size, 0);
  });
}
