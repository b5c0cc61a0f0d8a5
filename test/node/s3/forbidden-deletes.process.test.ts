/** DeleteObjects authorizes each key against the bucket policy, with the condition keys of that key. The data plane evaluates it. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { encodeStatements } from '../../../node/policy/statement.ts';
import { policyWith, statementsOf } from '../policy/policies.ts';
import { emptyBucket, storedObject } from './memory-primitives.ts';
import { controlRequest, memoryRouter } from './s3-fixture.ts';

/** The keys that are left of three after a request for all of them. */
async function leftBy(statement: object): Promise<readonly string[]> {
  const bucket = emptyBucket();
  for (const key of ['plain', 'version', 'etag']) bucket.objects.set(key, storedObject(1));
  const { etag } = storedObject(1);
  const body =
    '<Delete><Object><Key>plain</Key></Object><Object><Key>version</Key><VersionId>null</VersionId></Object>' +
    `<Object><Key>etag</Key><ETag>"${etag}"</ETag></Object></Delete>`;
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
  const policy = encodeStatements(statementsOf(policyWith({ Effect: 'Deny', Action: 's3:DeleteObject*', ...statement })));
  const terms = { resource: { policy }, principal: 'root', contextEntries: [] };
  const request = { ...controlRequest('POST', '/b?delete', { body, headers }), terms };
  const reply = await memoryRouter(new Map([['b', bucket]])).send(request);
  assert.equal(reply.body.match(/<Code>AccessDenied<\/Code>/g)?.length ?? 0, bucket.objects.size);
  return [...bucket.objects.keys()];
}

const ofVersion = (id: string): object => ({ Action: 's3:DeleteObjectVersion', Condition: { StringEquals: { 's3:versionid': id } } });

test('a policy may deny some keys, a version or a condition', async () => {
  const { etag } = storedObject(1);
  assert.deepEqual(await leftBy({}), ['plain', 'version', 'etag']);
  assert.deepEqual(await leftBy({ Resource: 'arn:aws:s3:::b/p*' }), ['plain']);
  assert.deepEqual(await leftBy(ofVersion('null')), ['version']);
  assert.deepEqual(await leftBy(ofVersion('other')), []);
  const unless = (operator: string): object => ({ Action: 's3:DeleteObject', Condition: { [operator]: { 's3:if-match': `"${etag}"` } } });
  assert.deepEqual(await leftBy(unless('StringEquals')), ['etag']);
  assert.deepEqual(await leftBy(unless('StringNotEquals')), ['plain']);
});
