/** A denied request changes nothing: it neither pins nor counts a cached object, and creates or configures no bucket. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { allow, type PolicyBench, policyBench, xml } from '../policy-bench.ts';
import type { Reply } from '../signed-request.ts';
import { cacheTags, describeCache, expectStatus, KIB, keysOf, listKeys, waitForCacheSupport } from './cache-bucket.ts';

let bench: PolicyBench;

before(async () => {
  bench = await policyBench({ encryption: { keys: [makeMasterKey('first')] } });
  await waitForCacheSupport([bench.root]);
});
after(() => bench?.[Symbol.asyncDispose]());

function customerKey(prefix = 'x-amz-'): Record<string, string> {
  const [key, name] = [randomBytes(32), `${prefix}server-side-encryption-customer`];
  return { [`${name}-algorithm`]: 'AES256', [`${name}-key`]: key.toString('base64'), [`${name}-key-md5`]: hash('md5', key, 'base64') };
}

/** Fills a cache bucket, sends denied requests for its keys, and checks that they were not counted and that new objects replace the old. */
async function expectNoEffect(
  bucket: string,
  headers: Readonly<Record<string, string>>,
  deny: (keys: readonly string[]) => Promise<void>,
): Promise<void> {
  const fill = async (prefix: string): Promise<void> => {
    for (const key of keysOf(prefix, 48)) {
      const reply = await bench.root('PUT', `/${bucket}/${key}`, { body: randomBytes(100 * KIB), headers });
      assert.equal(reply.headers['x-openlake-cache-write'], 'stored');
    }
  };
  await bench.root('PUT', `/${bucket}`, cacheTags('1MiB'));
  await fill('old-');
  await deny(await listKeys(bench.root, bucket, ''));
  const usage = await describeCache(bench.root, bucket);
  assert.deepEqual(['Hits', 'Misses', 'LookupHits', 'LookupMisses'].map(usage), [0, 0, 0, 0]);
  await fill('new-');
}

async function expectDenied(...requests: readonly Promise<Reply>[]): Promise<void> {
  await Promise.all(requests.map((request) => expectStatus(403, request)));
}

async function readInEveryWay(bucket: string, keys: readonly string[]): Promise<void> {
  const { user } = bench;
  for (const path of keys.map((key) => `/${bucket}/${key}`)) {
    const copy = user('PUT', `/${bucket}/copy`, { headers: { 'x-amz-copy-source': path } });
    await expectDenied(user('GET', path), user('HEAD', path), user('GET', `${path}?tagging`), user('GET', `${path}?partNumber=1`), copy);
  }
  await expectDenied(user('POST', `/${bucket}?exists`, { body: keys.join('\n') }));
  await expectStatus(200, user('POST', `/${bucket}?batch`, { body: keys.join('\n') }));
}

test('reads of a user who may only list', async () => {
  await bench.setUserPolicy(allow('s3:ListBucket', 's3:PutObject'));
  await expectNoEffect('listed', {}, (keys) => readInEveryWay('listed', keys));
});

test('reads that fail a condition on the tags', async () => {
  const Condition = { StringEquals: { 's3:ExistingObjectTag/team': 'vision' } };
  await bench.setUserPolicy({ ...allow('s3:GetObject', 's3:GetObjectTagging'), Condition }, allow('s3:PutObject'));
  await expectNoEffect('tagged', { 'x-amz-tagging': 'team=speech' }, (keys) => readInEveryWay('tagged', keys));
});

test('a lookup of many keys of which the last is denied', async () => {
  await bench.setUserPolicy({ ...allow('s3:GetObject'), Resource: 'arn:aws:s3:::partly/old-*' });
  await expectNoEffect('partly', {}, (keys) => expectDenied(bench.user('POST', '/partly?exists', { body: [...keys, 'other'].join('\n') })));
});

test('a lookup of many keys that is denied because the last is missing', async () => {
  await bench.setUserPolicy(allow('s3:GetObject'));
  await expectNoEffect('blind', {}, (keys) => expectDenied(bench.user('POST', '/blind?exists', { body: [...keys, 'absent'].join('\n') })));
});

test('reads with the wrong customer-provided key', async () => {
  const { user } = bench;
  await bench.setUserPolicy(allow('s3:*'));
  await expectNoEffect('sealed', customerKey(), async (keys) => {
    const wrong = { headers: customerKey() };
    for (const path of keys.map((key) => `/sealed/${key}`)) {
      const copy = user('PUT', '/sealed/copy', { headers: { 'x-amz-copy-source': path, ...customerKey('x-amz-copy-source-') } });
      await expectDenied(user('GET', path, wrong), user('HEAD', path, wrong), copy);
    }
    await expectDenied(user('POST', '/sealed?exists', { ...wrong, body: keys.join('\n') }));
    await expectStatus(200, user('POST', '/sealed?batch', { ...wrong, body: keys.join('\n') }));
  });
});

test('a Deny of the limits stops the creation of a cache bucket, but not of a durable one', async () => {
  await bench.setUserPolicy(allow('s3:CreateBucket'));
  await expectStatus(200, bench.user('PUT', '/permitted', cacheTags('1MiB')));
  await bench.setUserPolicy(allow('s3:*'), { ...allow('s3:PutBucketCacheConfiguration'), Effect: 'Deny' });
  await expectDenied(bench.user('PUT', '/wanted', cacheTags('1MiB')));
  await expectStatus(404, bench.user('HEAD', '/wanted'));
  await expectStatus(200, bench.user('PUT', '/wanted'));
});

test('a repeated CreateBucket whose ACL is blocked does not enable Object Lock', async () => {
  await bench.setUserPolicy(allow('s3:*'));
  await bench.root('PUT', '/blocked');
  const block = '<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>';
  await bench.root('PUT', '/blocked?publicAccessBlock', xml(block));
  const headers = { 'x-amz-bucket-object-lock-enabled': 'true', 'x-amz-object-ownership': 'ObjectWriter', 'x-amz-acl': 'public-read' };
  await assert.rejects(bench.root('PUT', '/blocked', { headers }), /BlockPublicAcls/);
  await expectStatus(404, bench.user('GET', '/blocked?object-lock'));
});
