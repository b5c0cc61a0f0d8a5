/** Policies of buckets, and the block of public access, over the API: what is put comes back, and what is refused changes nothing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { ControlReply, ControlRequest } from '../../../node/engine/requests.ts';
import { nobody, withEntity } from '../../../node/identity/identities.ts';
import { IdentityStore } from '../../../node/identity/identity-store.ts';
import { ACCOUNT, policyWith } from '../policy/policies.ts';
import { emptyBucket, type MemoryBucket, memoryPrimitives } from './memory-primitives.ts';
import { controlRequest, documentOf, memoryRouter } from './s3-fixture.ts';

type Bucket = {
  readonly bucket: MemoryBucket;
  readonly send: (method: string, setting: string, body?: string) => Promise<ControlReply>;
};

/** The bucket `b`, whose policies `policyWith` writes. */
function oneBucket(): Bucket {
  const bucket = emptyBucket();
  const { send } = memoryRouter(new Map([['b', bucket]]));
  return { bucket, send: (method, setting, body = '') => send(controlRequest(method, `/b?${setting}`, { body })) };
}

const blocked = (...options: readonly string[]): string =>
  `<PublicAccessBlockConfiguration>${options.map((option) => `<${option}>TRUE</${option}>`).join('')}</PublicAccessBlockConfiguration>`;

test('a policy may begin with an empty line, as a here-document does', async () => {
  const { send } = oneBucket();
  await send('PUT', 'policy', `\r\n  ${policyWith({})}`);
  assert.equal((await send('GET', 'policy')).body, policyWith({}));
});

test('a policy comes back byte for byte, whatever its form', async () => {
  const space = fc.string({ unit: fc.constantFrom(' ', '\n', '\r', '\t'), maxLength: 5 });
  await fc.assert(
    fc.property(fc.string({ unit: 'grapheme' }), space, space, async (sid, before, after) => {
      const { send } = oneBucket();
      const document = policyWith({ Sid: sid }).replace(':', `${before}:${after}`) + after;
      const put = await send('PUT', 'policy', document);
      assert.deepEqual([put.status, put.body], [204, '']);
      const got = await send('GET', 'policy');
      assert.deepEqual([got.status, got.headers['content-type'], got.body], [200, 'application/json', document]);
    }),
  );
});

test('the data plane finds statements beside the text, and whether they are public', async () => {
  const { bucket, send } = oneBucket();
  const setting = (): string | undefined => bucket.settings.get('policy')?.text;
  const status = async (): Promise<unknown> => documentOf(await send('GET', 'policyStatus'))['IsPublic'];
  const read = 'action s3:getobject\nresource arn:aws:s3:::b/*\n';
  await send('PUT', 'policy', policyWith({}));
  assert.equal(setting(), `source ${policyWith({})}\npublic\nallow\nwho *\n${read}`);
  assert.equal(await status(), 'true');
  for (const name of ['owner-id', 'AKIATEST']) {
    const document = policyWith({ Principal: name });
    await send('PUT', 'policy', document);
    assert.equal(setting(), `source ${document}\nallow\nwho root\n${read}`, 'the owner, and the key that signed the request');
    assert.equal(await status(), 'false');
  }
  assert.equal((await send('DELETE', 'policy')).status, 204);
  assert.equal(setting(), undefined);
  for (const question of ['policy', 'policyStatus']) assert.equal(documentOf(await send('GET', question))['Code'], 'NoSuchBucketPolicy');
});

test('a policy can name the users and roles that there are, by ARN and id', async () => {
  const buckets = new Map([['b', emptyBucket()]]);
  const { send } = memoryRouter(buckets);
  const entity = { id: 'AIDAALICE', name: 'Alice', path: '/staff/', createdMs: 0, inline: [], attached: [], tags: [] };
  const keys = [{ id: 'AKIAALICE', secret: '', isActive: true, createdMs: 0 }];
  const role = { ...entity, id: 'AROACI', name: 'ci', description: '', trust: '', sessionSeconds: 0 };
  const identities = withEntity(withEntity(nobody, 'users', { ...entity, keys, groups: [] }), 'roles', role);
  await new IdentityStore(memoryPrimitives(buckets)).change(() => ({ identities }));
  const put = async (name: string, sender: Partial<ControlRequest> = {}): Promise<string | undefined> => {
    const { status } = await send({ ...controlRequest('PUT', '/b?policy', { body: policyWith({ Principal: { AWS: name } }) }), ...sender });
    return status === 204 ? /^who (.*)$/m.exec(buckets.get('b')?.settings.get('policy')?.text ?? '')?.[1] : String(status);
  };
  for (const name of [`arn:aws:iam::${ACCOUNT}:user/staff/Alice`, 'AIDAALICE']) assert.equal(await put(name), 'user Alice');
  for (const name of [`arn:aws:iam::${ACCOUNT}:role/staff/ci`, 'AROACI']) assert.equal(await put(name), 'role ci');
  for (const name of [`arn:aws:iam::${ACCOUNT}:user/Alice`, 'arn:aws:iam::999999999999:user/staff/Alice', 'AIDABOB', 'AKIAALICE']) {
    assert.equal(await put(name), '400');
  }
  // The key of a user who signs a request is not the owner's.
  assert.equal(await put('AKIAALICE', { accessKey: 'AKIAALICE', principal: 'user Alice' }), '400');
});

test('a policy that is refused changes nothing, and the error says what is wrong and where', async () => {
  const { send } = oneBucket();
  await send('PUT', 'policy', policyWith({}));
  for (const [body, status, ...error] of [
    ['', 400, 'MalformedPolicy', "Policies must be valid JSON and the first byte must be '{'", 'The policy begins with "".'],
    [policyWith({ Effect: 'No' }), 400, 'MalformedPolicy', 'Invalid effect: No', 'Statement 1: Effect is "No", expected Allow or Deny.'],
    [
      policyWith({ Condition: { StringEquals: { 'aws:CalledVia': 'vpce-1' } } }),
      501,
      'NotImplemented',
      'The condition key aws:CalledVia is not implemented here.',
      'Statement 1 has a condition on it for s3:getobject.',
    ],
  ] as const) {
    const reply = await send('PUT', 'policy', body);
    const { Code, Message, Detail } = documentOf(reply);
    assert.deepEqual([reply.status, Code, Message, Detail], [status, ...error]);
    assert.equal((await send('GET', 'policy')).body, policyWith({}));
  }
  const { send: sendBytes } = memoryRouter(new Map([['b', emptyBucket()]]));
  const latin = { ...controlRequest('PUT', '/b?policy'), body: Buffer.from(policyWith({ Sid: 'é' }), 'latin1') };
  assert.equal(documentOf(await sendBytes(latin))['Detail'], 'The body is not valid UTF-8.');
});

test('a bucket can refuse public policies; one that it has already stays', async () => {
  const { send } = oneBucket();
  await send('PUT', 'policy', policyWith({}));
  assert.equal((await send('PUT', 'publicAccessBlock', blocked('BlockPublicPolicy'))).status, 200);
  const reply = await send('PUT', 'policy', policyWith({ Action: 's3:*' }));
  assert.equal(reply.status, 403);
  assert.match(String(documentOf(reply)['Message']), /arn:aws:s3:::b" because public policies are blocked by the BlockPublicPolicy/);
  assert.equal((await send('GET', 'policy')).body, policyWith({}));
  assert.equal((await send('PUT', 'policy', policyWith({ Principal: 'owner-id' }))).status, 204);
  assert.equal((await send('DELETE', 'publicAccessBlock')).status, 204);
  assert.equal((await send('PUT', 'policy', policyWith({}))).status, 204);
});

test('the block of public access is put, read and deleted as a whole', async () => {
  const { bucket, send } = oneBucket();
  const options = async (): Promise<unknown> => documentOf(await send('GET', 'publicAccessBlock'));
  const none = { BlockPublicAcls: 'false', IgnorePublicAcls: 'false', BlockPublicPolicy: 'false', RestrictPublicBuckets: 'false' };
  await send('PUT', 'publicAccessBlock', blocked('RestrictPublicBuckets', 'IgnorePublicAcls', 'BlockPublicAcls'));
  assert.equal(bucket.settings.get('public-access')?.text, 'block-acls\nignore-acls\nrestrict\n');
  assert.deepEqual(await options(), { ...none, BlockPublicAcls: 'true', IgnorePublicAcls: 'true', RestrictPublicBuckets: 'true' });
  await send('PUT', 'publicAccessBlock', blocked());
  assert.deepEqual(await options(), none);
  for (const body of [blocked('BlockPublicAcl'), blocked('BlockPublicAcls').replace('TRUE', 'yes'), '<Other/>', '']) {
    assert.equal(documentOf(await send('PUT', 'publicAccessBlock', body))['Code'], 'MalformedXML', body);
  }
  assert.deepEqual(await options(), none);
  for (let time = 0; time < 2; time += 1) assert.equal((await send('DELETE', 'publicAccessBlock')).status, 204);
  const missing = await send('GET', 'publicAccessBlock');
  assert.deepEqual([missing.status, documentOf(missing)['Code']], [404, 'NoSuchPublicAccessBlockConfiguration']);
});

test('a bucket that is not there has neither', async () => {
  const { send } = memoryRouter();
  for (const [method, setting, body] of [
    ['GET', 'policy', ''],
    ['GET', 'policyStatus', ''],
    ['PUT', 'policy', policyWith({})],
    ['PUT', 'policy', 'no policy'],
    ['DELETE', 'policy', ''],
    ['GET', 'publicAccessBlock', ''],
    ['PUT', 'publicAccessBlock', blocked()],
    ['DELETE', 'publicAccessBlock', ''],
  ] as const) {
    assert.equal(documentOf(await send(controlRequest(method, `/b?${setting}`, { body })))['Code'], 'NoSuchBucket', `${method} ${setting}`);
  }
});
