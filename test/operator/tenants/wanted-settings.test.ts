/** Settings of buckets: the documents that S3 takes, from what people write into a resource. The cluster's own readers check them. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { parse } from 'yaml';
import { check, describeProblem } from '../../../node/config/check.ts';
import { BucketSchema, type BucketSpec } from '../../../operator/api/bucket.ts';
import { wantedSettings } from '../../../operator/tenants/bucket/wanted-settings.ts';
import { emptyBucket } from '../../node/s3/memory-primitives.ts';
import { controlRequest, memoryRouter } from '../../node/s3/s3-fixture.ts';

function specOf(text: string): { readonly spec: BucketSpec; readonly problems: readonly string[] } {
  const document = {
    apiVersion: 'openlake.dev/v1alpha2',
    kind: 'OpenLakeBucket',
    metadata: { name: 'bucket' },
    spec: { clusterRef: { name: 'trial' }, ...(parse(text) as object) },
  };
  const { value, problems } = check(BucketSchema, document);
  return { spec: (value as { readonly spec: BucketSpec }).spec, problems: problems.map(describeProblem) };
}

const EVERYTHING = `
versioning: Enabled
objectLock: { mode: GOVERNANCE, days: 30 }
encryption: { algorithm: AES256 }
quota: { maxBytes: 1.5Ti, maxObjects: 5 }
etag: crc64
lifecycle:
  - filter: { prefix: "a&b/" }
    expiration: { days: 3 }
  - id: both
    filter: { prefix: c/, tags: { keep: "no" }, objectSizeGreaterThan: 5 }
    expiration: { days: 3 }
    noncurrentVersionExpiration: { noncurrentDays: 2, newerNoncurrentVersions: 1 }
  - status: Disabled
    abortIncompleteMultipartUpload: { daysAfterInitiation: 2 }
cors:
  - allowedOrigins: ["*"]
    allowedMethods: [GET, PUT]
    exposeHeaders: [ETag]
tags: { team: "R+D x" }
policy:
  Statement: { Effect: Allow, Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::bucket/*" }
`;

test('the cluster takes every setting that a resource can name, and gives it up again', async () => {
  const { send } = memoryRouter(new Map([['bucket', emptyBucket()]]));
  const { spec, problems } = specOf(EVERYTHING);
  assert.deepEqual(problems, []);
  const wanted = wantedSettings(spec);
  assert.equal(wanted.length, 9);
  for (const { parameter, document } of wanted) {
    const headers = { 'content-md5': createHash('md5').update(document).digest('base64') };
    const reply = await send(controlRequest('PUT', `/bucket?${parameter}`, { body: document, headers }));
    assert.ok(reply.status < 300, `${parameter}: ${reply.body}`);
  }
  const cleared = wantedSettings(specOf('{ encryption: {}, quota: {}, lifecycle: [], cors: [], tags: {}, policy: {} }').spec);
  assert.equal(cleared.length, 6);
  for (const { parameter, document } of cleared) {
    assert.equal(document, '');
    assert.equal((await send(controlRequest('DELETE', `/bucket?${parameter}`))).status, 204);
  }
});

test('spec.etag switches the algorithm in both directions', async () => {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['bucket', bucket]]));
  for (const [etag, stored] of [
    ['crc64', 'CRC64\n'],
    ['md5', 'MD5\n'],
  ]) {
    const [setting] = wantedSettings(specOf(`etag: ${etag}`).spec);
    assert.equal((await send(controlRequest('PUT', `/bucket?${setting?.parameter}`, { body: setting?.document ?? '' }))).status, 200);
    assert.equal(bucket.settings.get('etag')?.text, stored);
  }
  assert.match(specOf('etag: sha1').problems.join(), /^spec\.etag = "sha1": expected .*md5.*crc64/);
});

test('what a resource does not name is no wish', () => {
  assert.deepEqual(wantedSettings(specOf('{}').spec), []);
});

test('a policy may be text or YAML', () => {
  const [asText] = wantedSettings(specOf('policy: \'{"Statement": []}\'').spec);
  const [asYaml] = wantedSettings(specOf('policy: { Statement: [] }').spec);
  assert.deepEqual(JSON.parse(asText?.document ?? ''), JSON.parse(asYaml?.document ?? ''));
});

for (const [text, named] of [
  ['quota: { maxBytes: much }', 'spec.quota.maxBytes = "much": expected bytes such as 500Gi, 2Ti or 1000000000'],
  ['bucketName: A', 'spec.bucketName = "A": expected a bucket name of 3 to 63 lowercase letters, digits, "-" or "."'],
  ['versionning: Enabled', 'spec.versionning is an unknown key: expected versioning (the nearest known key)'],
] as const) {
  test(`${text} is refused`, () => assert.deepEqual(specOf(text).problems, [named]));
}
