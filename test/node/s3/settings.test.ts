/** Settings that were never configured: read as S3 answers for a new bucket or object, and replaced only by what holds anyway. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { emptyBucket, storedObject } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

const OWNER = { ID: 'owner-id', DisplayName: 'owner' };
const policyOf = (grants: string): string => `<AccessControlPolicy><AccessControlList>${grants}</AccessControlList></AccessControlPolicy>`;
const grant = (id: string, permission: string): string =>
  `<Grant><Grantee><ID>${id}</ID></Grantee><Permission>${permission}</Permission></Grant>`;

function routerWithObject(): ReturnType<typeof memoryRouter> {
  const bucket = emptyBucket();
  bucket.objects.set('key', storedObject(1));
  return memoryRouter(new Map([['bucket', bucket]]));
}

/** Error codes, and documents without their owners. */
const answers: readonly (readonly [target: string, answer: string | Readonly<Record<string, unknown>>])[] = [
  ['/bucket?policy', 'NoSuchBucketPolicy'],
  ['/bucket?policyStatus', 'NoSuchBucketPolicy'],
  ['/bucket?lifecycle', 'NoSuchLifecycleConfiguration'],
  ['/bucket?cors', 'NoSuchCORSConfiguration'],
  ['/bucket?encryption', 'ServerSideEncryptionConfigurationNotFoundError'],
  ['/bucket?replication', 'ReplicationConfigurationNotFoundError'],
  ['/bucket?website', 'NoSuchWebsiteConfiguration'],
  ['/bucket?object-lock', 'ObjectLockConfigurationNotFoundError'],
  ['/bucket?accelerate', {}],
  ['/bucket?abac', { Status: 'Disabled' }],
  ['/bucket?logging', {}],
  ['/bucket?notification', {}],
  ['/bucket?requestPayment', { Payer: 'BucketOwner' }],
  ['/bucket?ownershipControls', { Rule: { ObjectOwnership: 'BucketOwnerEnforced' } }],
  ['/bucket?publicAccessBlock', 'NoSuchPublicAccessBlockConfiguration'],
  ['/bucket?analytics', { IsTruncated: 'false' }],
  ['/bucket?analytics&id=one', 'NoSuchConfiguration'],
  ['/bucket?inventory', { IsTruncated: 'false' }],
  ['/bucket?metrics', { IsTruncated: 'false' }],
  ['/bucket?intelligent-tiering', { IsTruncated: 'false' }],
  ['/bucket/key?retention', 'InvalidRequest'],
  ['/bucket/key?legal-hold', 'InvalidRequest'],
  ['/bucket?acl', { Owner: OWNER, AccessControlList: { Grant: { Grantee: OWNER, Permission: 'FULL_CONTROL' } } }],
  ['/bucket/key?acl', { Owner: OWNER, AccessControlList: { Grant: { Grantee: OWNER, Permission: 'FULL_CONTROL' } } }],
];

for (const [target, answer] of answers) {
  test(`GET ${target} answers as for a setting that was never configured`, async () => {
    const { send } = routerWithObject();
    const reply = await send(controlRequest('GET', target));
    const document = documentOf(reply);
    if (typeof answer === 'string') assert.deepEqual([document['Code'], document['BucketName']], [answer, 'bucket']);
    else assert.deepEqual([reply.status, document], [200, answer]);
    const elsewhere = await send(controlRequest('GET', target.replace('bucket', 'none')));
    assert.equal(documentOf(elsewhere)['Code'], 'NoSuchBucket');
    if (target.startsWith('/bucket/')) {
      assert.equal(documentOf(await send(controlRequest('GET', target.replace('key', 'none'))))['Code'], 'NoSuchKey');
    }
  });
}

test('what holds anyway can be set, and what is not there can be removed', async () => {
  const { send } = routerWithObject();
  for (const setting of ['logging', 'notification', 'requestPayment', 'ownershipControls']) {
    const { body } = await send(controlRequest('GET', `/bucket?${setting}`));
    assert.equal((await send(controlRequest('PUT', `/bucket?${setting}`, { body }))).status, 200, setting);
  }
  for (const setting of ['policy', 'lifecycle', 'cors', 'encryption', 'replication', 'website']) {
    assert.equal((await send(controlRequest('DELETE', `/bucket?${setting}`))).status, 204, setting);
    assert.equal(documentOf(await send(controlRequest('DELETE', `/none?${setting}`)))['Code'], 'NoSuchBucket', setting);
  }
});

test('a setting that is not built is refused by the name of its operation', async () => {
  const { send } = routerWithObject();
  for (const [method, target, text] of [
    ['PUT', '/bucket?replication', 'PutBucketReplication is not implemented here.'],
    ['POST', '/bucket/key?restore', 'RestoreObject is not implemented here.'],
    ['POST', '/bucket?invented', 'POST of a bucket with the query parameter "invented" is not implemented here.'],
    ['PATCH', '/bucket/key', 'PATCH of an object is not implemented here.'],
  ] as const) {
    const reply = await send(controlRequest(method, target, { body: '<Any/>' }));
    assert.deepEqual([reply.status, documentOf(reply)['Message']], [501, text]);
    assert.equal(documentOf(await send(controlRequest(method, target.replace('bucket', 'none'))))['Code'], 'NoSuchBucket');
  }
  for (const [setting, body] of [
    ['requestPayment', '<RequestPaymentConfiguration><Payer>Requester</Payer></RequestPaymentConfiguration>'],
    ['notification', '<NotificationConfiguration><EventBridgeConfiguration/></NotificationConfiguration>'],
  ] as const) {
    const reply = await send(controlRequest('PUT', `/bucket?${setting}`, { body }));
    assert.equal(reply.status, 501, setting);
    assert.equal(String(documentOf(reply)['Message']).includes('no event notifications'), setting === 'notification');
  }
});

test('the access control list of an object is taken if it says that everything is the owner, and refused otherwise', async () => {
  const { send } = routerWithObject();
  const target = '/bucket/key?acl';
  const put = async (options: Parameters<typeof controlRequest>[2]): Promise<unknown> => {
    const reply = await send(controlRequest('PUT', target, options));
    return reply.status === 200 ? 200 : documentOf(reply)['Code'];
  };
  assert.equal(await put({ headers: { 'x-amz-acl': 'private' } }), 'AccessControlListNotSupported');
  assert.equal(await put({ headers: { 'x-amz-acl': 'bucket-owner-full-control' } }), 200);
  assert.equal(await put({ body: (await send(controlRequest('GET', target))).body }), 200);
  assert.equal(await put({ headers: { 'x-amz-acl': 'public-read' } }), 'AccessControlListNotSupported');
  assert.equal(await put({ headers: { 'x-amz-grant-read': 'id=other' } }), 'AccessControlListNotSupported');
  for (const grants of [
    '',
    grant('other', 'READ'),
    grant('owner-id', 'READ'),
    grant('owner-id', 'FULL_CONTROL') + grant('other', 'READ'),
  ]) {
    assert.equal(await put({ body: policyOf(grants) }), 'AccessControlListNotSupported', grants);
  }
  assert.equal(await put({}), 'MissingSecurityHeader');
});
