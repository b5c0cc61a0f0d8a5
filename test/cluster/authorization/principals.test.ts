/**
 * Bucket policies and trust policies apply to the users and roles that they were saved for, whatever happens to the names. Requests to IAM
 * and STS have every condition key that their policies may use.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { iamKeys } from '../../../node/policy/condition-keys.ts';
import { TRUST_KEYS } from '../../../node/policy/trust-policy.ts';
import { queryRequest } from './iam-cases.ts';
import { withBody } from './s3-cases.ts';
import { Account, element } from './scenario.ts';
import { type Credentials, type Request, USER_AGENT } from './signing.ts';

const account = new Account();
before(() => account.start());
after(() => account[Symbol.asyncDispose]());

type User = Credentials & { readonly id: string; readonly arn: string };

async function createUser(UserName: string, Path = '/'): Promise<User> {
  const created = await account.call('CreateUser', { UserName, Path });
  return { ...(await account.newKey(UserName)), id: element('UserId', created), arn: element('Arn', created) };
}

async function deleteUser(UserName: string, { accessKey }: User): Promise<void> {
  await account.call('DeleteAccessKey', { UserName, AccessKeyId: accessKey });
  await account.call('DeleteUser', { UserName });
}

const trusting = (AWS: string): string => JSON.stringify({ Statement: { Effect: 'Allow', Principal: { AWS }, Action: 'sts:AssumeRole' } });
const assume = (role: string, RoleSessionName = 'job') => ({ RoleArn: account.arn(`role/${role}`), RoleSessionName });

function policyRequest(bucket: string, ...statements: readonly object[]): Request {
  const Statement = statements.map((one) => ({ Effect: 'Allow', Action: 's3:*', Resource: `arn:aws:s3:::${bucket}/*`, ...one }));
  return withBody({ method: 'PUT', bucket, query: { policy: '' } }, JSON.stringify({ Statement }, undefined, 2));
}

async function createBucket(bucket: string, ...statements: readonly object[]): Promise<void> {
  await account.must({ method: 'PUT', bucket });
  await account.must(policyRequest(bucket, ...statements));
}

async function policyOf(bucket: string): Promise<string> {
  return (await account.must({ method: 'GET', bucket, query: { policy: '' } })).body.toString();
}

/** On all four nodes; by the data plane, and in a batch by the control plane. */
async function mayDelete(bucket: string, credentials: Credentials): Promise<boolean> {
  const single = { method: 'DELETE', bucket, key: 'k' };
  const batch = withBody({ method: 'POST', bucket, query: { delete: '' } }, '<Delete><Object><Key>k</Key></Object></Delete>');
  const replies = await Promise.all([single, batch].flatMap((request) => [1, 2, 3, 4].map(() => account.send(request, credentials))));
  const codes = [...new Set(replies.map(({ code }) => code))].join();
  assert.match(codes, /^(AccessDenied)?$/);
  return codes === '';
}

const decisions = async (user: User) => await Promise.all(['denies', 'allows', 'excepts'].map((bucket) => mayDelete(bucket, user)));

test('Deny, Allow and NotPrincipal follow a renamed user, and not the name', async () => {
  const alice = await createUser('alice');
  const named = { AWS: [alice.arn] };
  const byName = { Condition: { ArnNotEquals: { 'aws:PrincipalArn': alice.arn } }, Principal: '*', Action: 's3:GetObject' };
  await createBucket('denies', { Principal: '*' }, { Effect: 'Deny', Principal: named });
  await createBucket('allows', { Principal: named }, byName);
  await createBucket('excepts', { Principal: '*' }, { Effect: 'Deny', NotPrincipal: named });
  const saved = await policyOf('allows');
  assert.equal(saved, policyRequest('allows', { Principal: named }, byName).body, 'it keeps its formatting');

  await account.call('UpdateUser', { UserName: 'alice', NewUserName: 'alicia', NewPath: '/moved/' });
  const newcomer = await createUser('alice');
  assert.deepEqual(await decisions(alice), [false, true, true]);
  assert.deepEqual(await decisions(newcomer), [true, false, false]);
  assert.deepEqual(JSON.parse(await policyOf('allows')), JSON.parse(saved.replace(alice.arn, account.arn('user/moved/alicia'))));
});

test('a grant ends with its user, until the policy is saved again', async () => {
  const first = await createUser('ci', '/team-a/');
  const grant = { Principal: { AWS: first.arn } };
  await createBucket('team-a', grant);
  await account.call('CreateRole', { RoleName: 'deploy', AssumeRolePolicyDocument: trusting(first.arn) });
  await deleteUser('ci', first);
  assert.equal((await account.send(policyRequest('team-a', grant), account.root)).code, 'MalformedPolicy');

  const second = await createUser('ci', '/team-a/');
  const access = async () => [
    await mayDelete('team-a', second),
    (await account.send(queryRequest('AssumeRole', assume('deploy')), second)).status,
  ];
  assert.deepEqual(await access(), [false, 403]);
  assert.match(await policyOf('team-a'), new RegExp(`"AWS":"${first.id}"`));
  const role = await account.call('GetRole', { RoleName: 'deploy' });
  assert.equal(decodeURIComponent(element('AssumeRolePolicyDocument', role)), trusting(first.id));

  await account.must(policyRequest('team-a', grant));
  await account.call('UpdateAssumeRolePolicy', { RoleName: 'deploy', PolicyDocument: trusting(second.arn) });
  assert.deepEqual(await access(), [true, 200]);
});

const decisionsOnRole = async (all: readonly Credentials[]) =>
  await Promise.all(['of-role', 'of-session'].flatMap((bucket) => all.map((one) => mayDelete(bucket, one))));

test('a grant to a role or to one of its sessions ends with the role', async () => {
  const user = await createUser('bob');
  const sessions = async (): Promise<readonly Credentials[]> => {
    await account.call('CreateRole', { RoleName: 'trainer', AssumeRolePolicyDocument: trusting(user.arn) });
    return await Promise.all(['job', 'job2'].map((name) => account.temporary('AssumeRole', assume('trainer', name), user)));
  };
  const old = await sessions();
  await createBucket('of-role', { Principal: { AWS: account.arn('role/trainer') } });
  await createBucket('of-session', { Principal: { AWS: `arn:aws:sts::${account.id}:assumed-role/trainer/job` } });
  assert.deepEqual(await decisionsOnRole(old), [true, true, true, false]);
  await account.call('DeleteRole', { RoleName: 'trainer' });
  assert.deepEqual(await decisionsOnRole(await sessions()), [false, false, false, false]);
});

const tag = (value: string) => ({ 'Tags.member.1.Key': 'team', 'Tags.member.1.Value': value });

const namesOf = (keys: object): readonly string[] => Object.keys(keys).map((key) => key.replace('/team', '/'));

test('every condition key of IAM and STS has its value', async () => {
  const user = await createUser('carol');
  await account.call('TagUser', { UserName: 'carol', ...tag('users') });
  await account.call('CreateRole', { RoleName: 'tagged', AssumeRolePolicyDocument: trusting(account.id), ...tag('roles') });
  const PolicyArn = 'arn:aws:iam::aws:policy/IAMReadOnlyAccess';
  const general = {
    'aws:CurrentTime': '2*T*Z',
    'aws:EpochTime': '?'.repeat(10),
    'aws:PrincipalAccount': account.id,
    'aws:PrincipalArn': user.arn,
    'aws:PrincipalIsAWSService': 'false',
    'aws:PrincipalTag/team': 'users',
    'aws:PrincipalType': 'User',
    'aws:referer': 'here',
    'aws:RequestedRegion': '*-*-?',
    'aws:ResourceAccount': account.id,
    'aws:ResourceTag/team': 'roles',
    'aws:SecureTransport': 'false',
    'aws:SourceIp': '127.0.0.1',
    'aws:UserAgent': USER_AGENT,
    'aws:userid': user.id,
    'aws:username': 'carol',
    'aws:ViaAWSService': 'false',
    'iam:ResourceTag/team': 'roles',
  };
  const ofSts = { ...general, 'sts:ExternalId': 'x1', 'sts:RoleSessionName': 'job' };
  const calls = [
    ['sts:AssumeRole', { ...assume('tagged'), ExternalId: 'x1' }, ofSts],
    ['iam:TagRole', { RoleName: 'tagged', ...tag('roles') }, { ...general, 'aws:RequestTag/team': 'roles', 'aws:TagKeys': 'team' }],
    ['iam:AttachRolePolicy', { RoleName: 'tagged', PolicyArn }, { ...general, 'iam:PolicyARN': PolicyArn }],
  ] as const;
  assert.deepEqual(new Set(namesOf(ofSts)), new Set(TRUST_KEYS));
  assert.deepEqual(new Set(calls.flatMap(([, , keys]) => namesOf(keys))), new Set([...TRUST_KEYS, ...iamKeys]));

  // An Allow holds only if all of its keys have these values.
  const Statement = { Effect: 'Allow', Principal: { AWS: account.id }, Action: 'sts:AssumeRole', Condition: { StringLike: ofSts } };
  await account.call('UpdateAssumeRolePolicy', { RoleName: 'tagged', PolicyDocument: JSON.stringify({ Statement }) });
  for (const [Action, parameters, StringLike] of calls) {
    const PolicyDocument = JSON.stringify({ Statement: { Effect: 'Allow', Action, Resource: '*', Condition: { StringLike } } });
    await account.call('PutUserPolicy', { UserName: 'carol', PolicyName: 'own', PolicyDocument });
    const from = async (referer: string) =>
      await account.send({ ...queryRequest(Action.slice(4), parameters), headers: { referer } }, user);
    assert.deepEqual([(await from('here')).status, (await from('there')).status], [200, 403], Action);
  }
});

test('IAMReadOnlyAccess lets a user read the account summary and change nothing', async () => {
  const auditor = await createUser('auditor');
  await account.call('AttachUserPolicy', { UserName: 'auditor', PolicyArn: 'arn:aws:iam::aws:policy/IAMReadOnlyAccess' });
  const users = (await account.call('ListUsers', {}, auditor)).body.toString().split('<UserId>').length - 1;
  const summary = (await account.call('GetAccountSummary', {}, auditor)).body.toString();
  assert.ok(summary.includes(`<SummaryMap><entry><key>Users</key><value>${users}</value></entry>`), summary);
  assert.equal((await account.send(queryRequest('CreateAccessKey'), auditor)).code, 'AccessDenied');
});
