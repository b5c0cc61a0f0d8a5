/** The role sessions of a deleted user, on real nodes. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { ListBucketsCommand } from '@aws-sdk/client-s3';
import { AssumeRoleCommand, GetSessionTokenCommand, STSClient } from '@aws-sdk/client-sts';
import { signSession } from '../../../node/identity/session-token.ts';
import { accountIdOf } from '../../../node/policy/account-id.ts';
import { fourNodes } from '../four-nodes.ts';
import { answersOf, type Keys } from '../users-page.ts';

const cluster = await fourNodes();
after(() => cluster[Symbol.asyncDispose]());
const { configs } = cluster;
const [first = assert.fail('no node')] = configs;
const account = accountIdOf(first.cluster.id);

/** Through the last node, while sessions begin at the first. */
async function iam<Result>(operation: string, parameters: object): Promise<Result> {
  const headers = { authorization: `Bearer ${first.secrets.admin_token}` };
  const url = `http://${configs.at(-1)?.listen.admin}/v1/iam/${operation}`;
  const reply = await fetch(url, { method: 'POST', headers, body: JSON.stringify(parameters) });
  assert.equal(reply.status, 200, await reply.clone().text());
  return (await reply.json()) as Result;
}

async function newKey(UserName: string): Promise<Keys> {
  const { AccessKey } = await iam<{ AccessKey: { AccessKeyId: string; SecretAccessKey: string } }>('CreateAccessKey', { UserName });
  return { access_key: AccessKey.AccessKeyId, secret_key: AccessKey.SecretAccessKey };
}

async function newUser(UserName: string): Promise<Keys> {
  await iam('CreateUser', { UserName });
  return await newKey(UserName);
}

/** Without a role, those of GetSessionToken. */
async function temporary({ access_key, secret_key, session_token }: Keys, role?: string): Promise<Keys> {
  const credentials = { accessKeyId: access_key, secretAccessKey: secret_key, ...(session_token && { sessionToken: session_token }) };
  const client = new STSClient({ endpoint: `http://${first.listen.s3}`, region: first.cluster.region, credentials });
  const assume = new AssumeRoleCommand({ RoleArn: `arn:aws:iam::${account}:role/${role}`, RoleSessionName: 'job' });
  const sent = role === undefined ? client.send(new GetSessionTokenCommand({})) : client.send(assume);
  const { AccessKeyId = '', SecretAccessKey = '', SessionToken = '' } = (await sent.finally(() => client.destroy())).Credentials ?? {};
  return { access_key: AccessKeyId, secret_key: SecretAccessKey, session_token: SessionToken };
}

function answersTo(sessions: readonly Keys[]): Promise<string[]> {
  return Promise.all(sessions.map((keys) => answersOf(configs, keys, (client) => client.send(new ListBucketsCommand({})))));
}

test('deleting a user ends the role sessions that they began, on every node, and no others', async () => {
  const AssumeRolePolicyDocument = { Statement: { Effect: 'Allow', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' } };
  for (const RoleName of ['first', 'second', 'third']) {
    await iam('CreateRole', { RoleName, AssumeRolePolicyDocument });
    await iam('AttachRolePolicy', { RoleName, PolicyArn: 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess' });
  }
  const [alice, bob] = [await newUser('alice'), await newUser('bob')];
  const direct = await temporary(alice, 'first');
  const chained = await temporary(direct, 'second');
  const hers = [direct, chained, await temporary(chained, 'third'), await temporary(await temporary(alice), 'first')];
  const untilSeconds = Math.floor(Date.now() / 1000) + 3600;
  const old = signSession({ record: 'role.first', name: 'job', untilSeconds }, 'ASIAOLD', cluster.root.secret_key);
  const withoutSource = { access_key: old.accessKey, secret_key: old.secretKey, session_token: old.token };
  const others = [await temporary(await temporary(bob, 'first'), 'second'), withoutSource, await temporary(withoutSource, 'third')];

  await iam('DeleteAccessKey', { UserName: 'alice', AccessKeyId: alice.access_key });
  await iam('UpdateUser', { UserName: 'alice', NewUserName: 'alicia' });
  assert.deepEqual(await answersTo(hers), ['done', 'done', 'done', 'done'], 'a rotated key and a new name end no role session');

  await iam('DeleteUser', { UserName: 'alicia' });
  const ended = hers.map(() => 'InvalidToken');
  assert.deepEqual(await answersTo(hers), ended);
  await assert.rejects(temporary(direct, 'second'));

  const namesake = await temporary(await newUser('alicia'), 'first');
  await iam('TagRole', { RoleName: 'first', Tags: [{ Key: 'record', Value: 'rewritten' }] });
  assert.deepEqual(await answersTo(hers), ended);
  assert.deepEqual(await answersTo([namesake, ...others]), ['done', 'done', 'done', 'done']);
});
