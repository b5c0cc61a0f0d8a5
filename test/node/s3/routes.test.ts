/** Which requests are which operation, and that everything else is none. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { Operation } from '../../../node/s3/operation.ts';
import { operations } from '../../../node/s3/operations.ts';
import { findOperation } from '../../../node/s3/routes.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

const UPLOAD = 'abababababababababababababababab';

const known: readonly [string, string, string][] = [
  ['GET', '/', 'ListBuckets'],
  ['GET', '/?x-id=ListBuckets', 'ListBuckets'],
  ['GET', '/?max-buckets=2&continuation-token=x&prefix=a', 'ListBuckets'],
  ['PUT', '/b', 'CreateBucket'],
  ['HEAD', '/b', 'HeadBucket'],
  ['GET', '/b?location', 'GetBucketLocation'],
  ['DELETE', '/b', 'DeleteBucket'],
  ['GET', '/b?list-type=2', 'ListObjectsV2'],
  [
    'GET',
    '/b?list-type=2&prefix=a&delimiter=/&max-keys=3&start-after=x&continuation-token=y&encoding-type=url&fetch-owner=true',
    'ListObjectsV2',
  ],
  ['GET', '/b', 'ListObjects'],
  ['GET', '/b?prefix=a&delimiter=/&marker=m&max-keys=3&encoding-type=url', 'ListObjects'],
  ['GET', '/b?X-Amz-Signature=1&X-Amz-Expires=5', 'ListObjects'],
  ['GET', '/b?x-team=vision', 'ListObjects'],
  ['GET', '/b/k?acl&versionId=null', 'GetObjectAcl'],
  ['GET', '/b?versions', 'ListObjectVersions'],
  ['GET', '/b?versions&prefix=a&delimiter=/&key-marker=k&version-id-marker=null&max-keys=3&encoding-type=url', 'ListObjectVersions'],
  ['GET', '/b?versioning', 'GetBucketVersioning'],
  ['GET', '/b?tagging', 'GetBucketTagging'],
  ['PUT', '/b?tagging', 'PutBucketTagging'],
  ['DELETE', '/b?tagging', 'DeleteBucketTagging'],
  ['GET', '/b?cors', 'GetBucketCors'],
  ['PUT', '/b?cors', 'PutBucketCors'],
  ['DELETE', '/b?cors', 'DeleteBucketCors'],
  ['POST', '/b?delete', 'DeleteObjects'],
  ['POST', '/b?delete=&x-id=DeleteObjects', 'DeleteObjects'],
  ['GET', '/b?uploads', 'ListMultipartUploads'],
  ['GET', '/b?uploads&prefix=a&delimiter=/&key-marker=k&upload-id-marker=u&max-uploads=3&encoding-type=url', 'ListMultipartUploads'],
  ['POST', '/b/k?uploads', 'CreateMultipartUpload'],
  ['POST', `/b/k?uploadId=${UPLOAD}`, 'CompleteMultipartUpload'],
  ['DELETE', `/b/k?uploadId=${UPLOAD}`, 'AbortMultipartUpload'],
  ['GET', `/b/k?uploadId=${UPLOAD}&max-parts=1&part-number-marker=2`, 'ListParts'],
];

for (const [method, target, operation] of known) {
  test(`${method} ${target} is ${operation}`, () => {
    assert.equal(findOperation(controlRequest(method, target)), operation);
  });
}

const subresources =
  'accelerate acl analytics cors encryption intelligent-tiering inventory lifecycle logging metrics notification object-lock ' +
  'ownershipControls policy policyStatus publicAccessBlock replication requestPayment tagging uploads versioning versions website ' +
  'session legal-hold retention torrent select attributes restore rename metadataTable versionId';

test('a sub-resource is an operation of its own or none, with any method on any target', () => {
  for (const name of subresources.split(' ')) {
    for (const method of ['GET', 'PUT', 'POST', 'DELETE', 'HEAD']) {
      for (const target of ['/', '/b', '/b/k']) {
        const found = findOperation(controlRequest(method, `${target}?${name}`));
        const operation = operations.find((one) => one.name === found) as Operation | undefined;
        assert.equal(operation?.selector?.name ?? name, name, `${method} ${target}?${name}`);
      }
    }
  }
});

/** Whether a request of this operation may have the other one's selector. */
function knows({ selector, parameters }: Operation, other: Operation['selector']): boolean {
  if (other === undefined || parameters.includes(other.name)) return true;
  return selector?.name === other.name && (selector.value === undefined || other.value === undefined || selector.value === other.value);
}

test('no request fits two operations, so their order does not matter', () => {
  const all: readonly Operation[] = operations;
  assert.equal(new Set(all.map((operation) => operation.name)).size, all.length);
  const twins = all.flatMap((one, index) =>
    all
      .slice(index + 1)
      .filter((two) => one.method === two.method && one.target === two.target && knows(one, two.selector) && knows(two, one.selector))
      .map((two) => `${one.name} and ${two.name}`),
  );
  assert.deepEqual(twins, []);
});

test('the data plane passes on every parameter that a read knows', () => {
  const kept = ['request/parameters.rs', 'message/sub_resources.rs']
    .map((file) => readFileSync(new URL(`../../../native/http/src/${file}`, import.meta.url), 'utf8').split('#[cfg(test)]')[0])
    .join('');
  const all: readonly Operation[] = operations;
  const reads = all.filter(({ method }) => method === 'GET' || method === 'HEAD');
  const names = reads.flatMap(({ selector, parameters }) => [...(selector === undefined ? [] : [selector.name]), ...parameters]);
  assert.deepEqual(
    names.filter((name) => !kept.includes(`"${name}"`)),
    [],
  );
});

test('an unknown parameter beside a known one makes it no operation', async () => {
  await fc.assert(
    fc.property(fc.constantFrom(...known), fc.stringMatching(/^[a-zA-Z][a-zA-Z0-9-]{0,12}$/), ([method, target], name) => {
      fc.pre(!/^x-/i.test(name) && !new RegExp(`[?&]${name}\\b`).test(target));
      const request = controlRequest(method, `${target}${target.includes('?') ? '&' : '?'}${name}=1`);
      const alone = findOperation(controlRequest(method, target));
      const together = findOperation(request);
      // Only a parameter that some form of the same operation knows may be added.
      assert.ok(together === undefined || together === alone || together.startsWith('List'));
    }),
  );
});

test('what is no operation answers NotImplemented and changes nothing', async () => {
  const buckets = new Map();
  const { send, outcomes } = memoryRouter(buckets);
  await send(controlRequest('PUT', '/bucket'));
  for (const [method, target] of [
    ['DELETE', '/bucket?requestPayment'],
    ['PUT', '/bucket?replication'],
    ['PUT', '/bucket/key'],
    ['OPTIONS', '/bucket'],
    ['POST', '/bucket?invented'],
  ] as const) {
    const reply = await send(controlRequest(method, target));
    assert.equal(reply.status, 501, `${method} ${target}`);
    assert.match(reply.body, /<Code>NotImplemented<\/Code>.*<Resource>\/bucket/);
    assert.equal(outcomes.at(-1)?.operation, 'NotImplemented');
  }
  assert.deepEqual([...buckets.keys()], ['bucket']);
});

test('a refusal names the parameter that is unknown', async () => {
  const { send } = memoryRouter();
  await send(controlRequest('PUT', '/bucket'));
  for (const target of ['/bucket?tagging&invented', '/bucket/key?versionId=null&invented']) {
    assert.match((await send(controlRequest('DELETE', target))).body, /query parameter (&quot;|")invented/);
  }
});

test('the reserved bucket is refused by name', async () => {
  const { send } = memoryRouter();
  for (const [method, target] of [
    ['PUT', '/.openlake'],
    ['GET', '/.openlake?list-type=2'],
    ['POST', '/.openlake/k?uploads'],
    ['DELETE', '/.openlake'],
  ] as const) {
    const reply = await send(controlRequest(method, target));
    assert.equal(reply.status, 403, `${method} ${target}`);
  }
});

test('a header is accepted if it changes nothing, asks for less than there is, or names the true owner', async () => {
  const { send } = memoryRouter();
  await send(controlRequest('PUT', '/bucket'));
  for (const [name, value] of [
    ['x-amz-optional-object-attributes', 'RestoreStatus'],
    ['x-amz-storage-class', 'INTELLIGENT_TIERING'],
    ['x-amz-website-redirect-location', '/elsewhere'],
    ['x-amz-website-redirect-location', 'https://example.org/'],
    ['x-amz-metadata-directive', 'REPLACE'],
    ['x-amz-object-lock-legal-hold', 'OFF'],
    ['x-amz-bucket-object-lock-enabled', 'False'],
    ['x-amz-acl', 'private'],
    ['x-amz-expected-bucket-owner', 'owner-id'],
    ['x-amz-invented-tomorrow', '1'],
  ] as const) {
    assert.equal((await send(controlRequest('POST', '/bucket/key?uploads', { headers: { [name]: value } }))).status, 200, name);
  }
});

test('a header that asks for what is not there is refused, whatever the operation', async () => {
  const { send } = memoryRouter();
  await send(controlRequest('PUT', '/bucket'));
  for (const [name, value, code] of [
    ['x-amz-acl', 'public-read', 'AccessControlListNotSupported'],
    ['x-amz-grant-read', 'id=1', 'AccessControlListNotSupported'],
    ['x-amz-expected-bucket-owner', '123456789012', 'AccessDenied'],
    ['x-amz-source-expected-bucket-owner', '123456789012', 'AccessDenied'],
    ['x-rdma-info', '00', 'NotImplemented'],
    ['x-amz-website-redirect-location', 'elsewhere', 'InvalidRedirectLocation'],
    ['x-amz-storage-class', 'GLACIER', 'InvalidStorageClass'],
    ['x-amz-storage-class', 'standard', 'InvalidStorageClass'],
    ['x-amz-if-match-size', '1', 'NotImplemented'],
  ] as const) {
    const reply = await send(controlRequest('POST', '/bucket/key?uploads', { headers: { [name]: value } }));
    assert.equal(documentOf(reply)['Code'], code, name);
    assert.match(reply.body, new RegExp(name));
  }
});
