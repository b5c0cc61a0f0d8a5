/** Rate limits of buckets: the stored lines, refused documents, upgrades, and an administrator's limit on a tenant's bucket. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { manageRequest } from '../../../node/client/managed-settings.ts';
import { controlRequest, documentOf, oneBucket } from './s3-fixture.ts';

const ROUTE = '/bucket?rate-limit';
const limitOf = (content: string): { readonly body: string } => ({ body: `<RateLimitConfiguration>${content}</RateLimitConfiguration>` });
const requests = (count: number): { readonly body: string } => limitOf(`<RequestsPerSecond>${count}</RequestsPerSecond>`);

test('a limit is put, read, replaced as a whole and removed', async () => {
  const { send, bucket } = oneBucket();
  assert.equal(documentOf(await send(controlRequest('GET', ROUTE)))['Code'], 'NoSuchConfiguration');
  for (const [content, text, document] of [
    ['<RequestsPerSecond> 1 </RequestsPerSecond>', 'requests-per-second 1\n', { RequestsPerSecond: '1' }],
    ['<BytesPerSecond>1Gi</BytesPerSecond>', 'bytes-per-second 1073741824\n', { BytesPerSecond: '1073741824' }],
  ] as const) {
    assert.equal((await send(controlRequest('PUT', ROUTE, limitOf(content)))).status, 200);
    assert.equal(bucket.settings.get('rate-limit')?.text, text);
    assert.deepEqual(documentOf(await send(controlRequest('GET', ROUTE))), document);
  }
  assert.equal((await send(controlRequest('DELETE', ROUTE))).status, 204);
  assert.equal(bucket.settings.size, 0);
});

for (const [content, code, message] of [
  ['', 'MalformedXML', /is empty, expected RequestsPerSecond, BytesPerSecond or both/],
  ['<Requests>5</Requests>', 'MalformedXML', /expected only RequestsPerSecond, BytesPerSecond/],
  ['<RequestsPerSecond>0</RequestsPerSecond>', 'InvalidArgument', /RequestsPerSecond is '0', expected a whole number from 1/],
  ['<RequestsPerSecond>0.5</RequestsPerSecond>', 'InvalidArgument', /RequestsPerSecond is '0.5'/],
  ['<BytesPerSecond>65535</BytesPerSecond>', 'InvalidArgument', /BytesPerSecond is '65535', expected a size from 64KiB/],
  ['<BytesPerSecond>99999999999999999999</BytesPerSecond>', 'InvalidArgument', /BytesPerSecond is '9+'/],
] as const) {
  test(`a limit of "${content}" is refused`, async () => {
    const { send, bucket } = oneBucket();
    const error = documentOf(await send(controlRequest('PUT', ROUTE, limitOf(content))));
    assert.equal(error['Code'], code);
    assert.match(JSON.stringify(error), message);
    assert.equal(bucket.settings.size, 0);
  });
}

test("a tenant changes its own limit, but neither lifts an administrator's nor deletes the bucket", async () => {
  const { send, bucket } = oneBucket();
  bucket.settings.set('namespace', { text: 'red', etag: '1' });
  const ofRed = `${ROUTE}&x-openlake-namespace=red&x-openlake-applied=rate-limit`;
  assert.equal((await send(controlRequest('PUT', ofRed, requests(50)))).status, 200);
  assert.equal((await send(controlRequest('PUT', ROUTE, requests(5)))).status, 200);
  for (const request of [
    controlRequest('PUT', ofRed, requests(50)),
    controlRequest('DELETE', ofRed),
    controlRequest('DELETE', '/bucket?x-openlake-namespace=red'),
    // Allowed by the bucket policy alone.
    { ...controlRequest('DELETE', ROUTE), principal: 'user red.job' },
  ])
    assert.match(String(documentOf(await send(request))['Message']), /An administrator has set the rate limit of this bucket/);
  assert.equal(bucket.settings.get('rate-limit')?.text, 'requests-per-second 5\n');
  assert.equal((await send(controlRequest('DELETE', ROUTE))).status, 204);
  assert.equal((await send(controlRequest('PUT', ofRed, requests(50)))).status, 200);
});

test('a change that the operator would undo is refused', async () => {
  const { send, bucket } = oneBucket();
  bucket.settings.set('namespace', { text: 'home', etag: '1' });
  const managed = { namespace: 'home', name: 'data', isAdministrator: true, declared: ['rateLimit'], omitted: [] };
  const { path, query, body = '' } = manageRequest('bucket', managed);
  await send(controlRequest('PUT', `${path}?${query}`, { body }));
  assert.match(String(documentOf(await send(controlRequest('PUT', ROUTE, requests(5))))['Message']), /home\/data declares spec\.rateLimit/);
});
