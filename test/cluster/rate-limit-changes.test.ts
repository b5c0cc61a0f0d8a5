/** Running transfers outlast a change of their user's or role's rate limit, but no change of its permissions. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { WAIT_TIMEOUT_MS } from '../support/wait.ts';
import { fourNodes } from './four-nodes.ts';
import { iamCaller, policyOf, textIn } from './iam-requests.ts';
import { rawClient, sign } from './signed-request.ts';
import type { Keys } from './users-page.ts';

/** Half of it exceeds what sockets and a node buffer, so each transfer still has requests for the drives after the change. */
const CONTENT = randomBytes(48 * 2 ** 20);
const HALF = CONTENT.length / 2;
const FULL_ACCESS = 'arn:aws:iam::aws:policy/AmazonS3FullAccess';

const cluster = await fourNodes();
const iam = iamCaller(cluster.configs.at(-1) ?? cluster.config, cluster.root);
const root = rawClient(cluster.envOf(cluster.root));
after(async () => {
  for (const client of [iam, root]) client[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});
assert.equal((await root.send('PUT', '/data')).status, 200);
assert.equal((await root.send('PUT', '/data/large', { body: CONTENT })).status, 200);

function keysIn(xml: string): Keys {
  const token = textIn(xml, 'SessionToken');
  return { access_key: textIn(xml, 'AccessKeyId'), secret_key: textIn(xml, 'SecretAccessKey'), ...(token ? { session_token: token } : {}) };
}

async function createUser(UserName: string): Promise<Keys> {
  await iam.call('CreateUser', { UserName });
  await iam.call('AttachUserPolicy', { UserName, PolicyArn: FULL_ACCESS });
  return keysIn(await iam.call('CreateAccessKey', { UserName }));
}

function open(keys: Keys, method: string, path: string, own: Readonly<Record<string, string>> = {}): ClientRequest {
  const host = cluster.config.listen.s3;
  const token = keys.session_token === undefined ? {} : { 'x-amz-security-token': keys.session_token };
  const parts = { region: cluster.config.cluster.region, headers: { ...own, ...token } };
  const { headers } = sign(method, path, { parts, env: cluster.envOf(keys), host });
  return request(`http://${host}${path}`, { method, headers, agent: false });
}

async function responseTo(outgoing: ClientRequest): Promise<IncomingMessage> {
  const [response] = await once(outgoing, 'response');
  return response as IncomingMessage;
}

/** Whether a download and an upload succeed that are under way during `change`. */
async function outlast(keys: Keys, change: () => Promise<unknown>): Promise<readonly boolean[]> {
  const download = await responseTo(open(keys, 'GET', '/data/large').end());
  assert.equal(download.statusCode, 200);
  const upload = open(keys, 'PUT', '/data/upload', { 'content-length': String(CONTENT.length) });
  // A node that refuses the upload may close the connection while the rest is being sent.
  upload.on('error', () => {});
  const isStored = responseTo(upload).then(
    (response) => response.resume().statusCode === 200,
    () => false,
  );
  await new Promise((resolve) => upload.write(CONTENT.subarray(0, HALF), resolve));
  await change();
  upload.end(CONTENT.subarray(HALF));
  const isReceived = buffer(download).then(
    (bytes) => bytes.equals(CONTENT),
    () => false,
  );
  return await Promise.all([isReceived, isStored]);
}

test("transfers outlast setting, changing and removing their user's limit", async () => {
  const [keys, UserName] = [await createUser('alice'), 'alice'];
  assert.deepEqual(await outlast(keys, () => iam.call('PutUserRateLimit', { UserName, BytesPerSecond: '100Gi' })), [true, true]);
  const lowerAndRemove = async (): Promise<void> => {
    await iam.call('PutUserRateLimit', { UserName, RequestsPerSecond: '1' });
    using client = rawClient(cluster.envOf(keys));
    const replies = await Promise.all(Array.from({ length: 30 }, () => client.send('HEAD', '/data/large')));
    assert.ok(replies.some(({ headers }) => headers['x-openlake-rate-limit'] === 'user-requests'));
    await iam.call('DeleteUserRateLimit', { UserName });
  };
  assert.deepEqual(await outlast(keys, lowerAndRemove), [true, true]);
});

// Under its first limit, the download would take 13 minutes.
test('a paced download follows the removal of the limit', { timeout: WAIT_TIMEOUT_MS }, async () => {
  const [keys, UserName] = [await createUser('dave'), 'dave'];
  await iam.call('PutUserRateLimit', { UserName, BytesPerSecond: '64Ki' });
  const download = await responseTo(open(keys, 'GET', '/data/large').end());
  await iam.call('DeleteUserRateLimit', { UserName });
  assert.ok(CONTENT.equals(await buffer(download)));
});

test("transfers of a session outlast setting their role's limit", async () => {
  const RoleName = 'trainer';
  const trust = policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: '*' } });
  const RoleArn = textIn(await iam.call('CreateRole', { RoleName, AssumeRolePolicyDocument: trust }), 'Arn');
  await iam.call('AttachRolePolicy', { RoleName, PolicyArn: FULL_ACCESS });
  using bob = iamCaller(cluster.config, await createUser('bob'));
  const keys = keysIn(await bob.call('AssumeRole', { RoleArn, RoleSessionName: 'job' }));
  assert.deepEqual(await outlast(keys, () => iam.call('PutRoleRateLimit', { RoleName, RequestsPerSecond: '1' })), [true, true]);
});

test('a change of permissions ends transfers, also if it is undone and a limit follows', async () => {
  const [keys, UserName] = [await createUser('carol'), 'carol'];
  const change = async (): Promise<void> => {
    for (const action of ['DetachUserPolicy', 'AttachUserPolicy']) await iam.call(action, { UserName, PolicyArn: FULL_ACCESS });
    await iam.call('PutUserRateLimit', { UserName, RequestsPerSecond: '100' });
  };
  assert.deepEqual(await outlast(keys, change), [false, false]);
});
