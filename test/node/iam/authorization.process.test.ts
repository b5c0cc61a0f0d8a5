/** Authorization of IAM operations by the data plane's evaluator: only the root user may do what no policy allows. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apis } from '../../../node/iam/operations.ts';
import { policyWith } from '../policy/policies.ts';
import { ACCOUNT, memoryIam, type Result } from './iam-fixture.ts';

type Words = Readonly<Record<string, string>>;
type Sender = {
  readonly principal: string;
  readonly terms: { readonly identity: string; readonly principal: string; readonly contextEntries: readonly string[] };
};

/** Valid parameters for any operation. */
const WORDS: Words = {
  UserName: 'alice',
  GroupName: 'team',
  RoleName: 'ci',
  PolicyName: 'own',
  AccessKeyId: 'A'.repeat(20),
  VersionId: 'v1',
  Status: 'Active',
  PolicyArn: `arn:aws:iam::${ACCOUNT}:policy/own`,
  OpenIDConnectProviderArn: `arn:aws:iam::${ACCOUNT}:oidc-provider/id.example.com`,
  Url: 'https://id.example.com',
  ClientID: 'sts',
  PolicyDocument: policyWith({ Principal: undefined }),
  AssumeRolePolicyDocument: '{"Statement":{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}}',
  'Tags.member.1.Key': 'a',
  'Tags.member.1.Value': 'b',
  'TagKeys.member.1': 'a',
};

const sender = (name: string, rules: string): Sender => {
  const principal = `user ${name}`;
  return { principal, terms: { identity: rules, principal, contextEntries: [] } };
};
const arn = (path: string): string => `arn:aws:iam::${ACCOUNT}:user${path}`;
const allow = (action: string, resource: string): string => `allow\naction iam:${action.toLowerCase()}\nresource ${resource}\n`;

test('without a policy a user may call only the operations on their own identity', async () => {
  const { call, refusal } = memoryIam();
  await call('CreateUser', { UserName: 'bob' });
  let refused = 0;
  for (const { name, parameters } of apis.flatMap(({ operations }) => operations)) {
    // The trust policy of a role decides who may take it.
    if (['GetCallerIdentity', 'GetSessionToken', 'AssumeRole', 'AssumeRoleWithWebIdentity'].includes(name)) continue;
    const words = Object.fromEntries(Object.entries(WORDS).filter(([word]) => parameters.includes(word.split('.')[0] ?? '')));
    const reason = `is not authorized to perform: iam:${name} because no identity-based policy allows the iam:${name} action`;
    const expected = `403 AccessDenied: User: arn:aws:iam::${ACCOUNT}:user/bob ${reason}`;
    assert.equal(await refusal(name, words, sender('bob', '')), expected);
    assert.equal(await refusal(name, words, { principal: 'user bob' }), expected, 'also where the rules are missing');
    refused += 1;
  }
  assert.ok(refused > 60);
  assert.equal((await call('GetCallerIdentity', {}, sender('bob', '')))['Arn'], `arn:aws:iam::${ACCOUNT}:user/bob`);
});

test('who is denied to tag something makes nothing with tags', async () => {
  const { call, refusal } = memoryIam();
  const words = { UserName: 'carol', 'Tags.member.1.Key': 'team', 'Tags.member.1.Value': 'other' };
  const denied = sender('bob', allow('CreateUser', '*') + allow('TagUser', '*').replace('allow', 'deny'));
  assert.match(await refusal('CreateUser', words, denied), /^403 AccessDenied: .* iam:TagUser with an explicit deny/);
  await call('CreateUser', { UserName: 'dave' }, denied);
  await call('CreateUser', words, sender('bob', allow('CreateUser', '*')));
});

test('a policy allows an operation on what it is about, by its present ARN', async () => {
  const { call, refusal } = memoryIam();
  await call('CreateUser', { UserName: 'alice', Path: '/staff/' });
  const get = { UserName: 'ALICE' };
  await call('GetUser', get, sender('bob', allow('GetUser', arn('/staff/*'))));
  assert.match(await refusal('GetUser', get, sender('bob', allow('GetUser', arn('/alice')))), /AccessDenied/);
  assert.match(await refusal('ListUsers', {}, sender('bob', allow('ListUsers', arn('/*')))), /AccessDenied/, 'a list is about everybody');
  await call('ListUsers', {}, sender('bob', allow('ListUsers', '*')));

  const create = { UserName: 'carol', Path: '/guests/' };
  assert.match(await refusal('CreateUser', create, sender('bob', allow('CreateUser', arn('/staff/*')))), /AccessDenied/);
  await call('CreateUser', create, sender('bob', allow('CreateUser', arn('/guests/*'))));
  const move = { UserName: 'carol', NewPath: '/staff/' };
  assert.match(
    await refusal('UpdateUser', move, sender('bob', allow('UpdateUser', arn('/guests/*')))),
    /AccessDenied/,
    'nor to its new place',
  );
  await call('UpdateUser', move, sender('bob', allow('UpdateUser', arn('/guests/*')) + allow('UpdateUser', arn('/staff/*'))));
});

test('without a name, operations on keys are about those of the caller', async () => {
  const { call, refusal } = memoryIam();
  for (const UserName of ['alice', 'bob']) await call('CreateUser', { UserName });
  const bob = sender('bob', allow('*', `arn:aws:iam::${ACCOUNT}:user/bob`));
  const { AccessKey: own } = (await call('CreateAccessKey', {}, bob)) as { AccessKey: Result };
  assert.equal(own['UserName'], 'bob');
  const { AccessKey: other } = (await call('CreateAccessKey', { UserName: 'alice' })) as { AccessKey: Result };
  const AccessKeyId = String(other['AccessKeyId']);
  assert.match(await refusal('DeleteAccessKey', { AccessKeyId }, bob), /^404 NoSuchEntity/);
  assert.match(await refusal('DeleteAccessKey', { AccessKeyId, UserName: 'alice' }, bob), /^403 AccessDenied/);
  assert.match(await refusal('GetAccessKeyLastUsed', { AccessKeyId }, bob), /^403 AccessDenied/);
  await call('DeleteAccessKey', { AccessKeyId: String(own['AccessKeyId']) }, bob);
});

const team = (value: string): Words => ({ 'Tags.member.1.Key': 'team', 'Tags.member.1.Value': value });
const ifVision = (key: string): string => `allow\naction iam:*\nresource *\nif StringEquals ${key}\nis vision\n`;

test('policies can ask for tags: those of whom a request is about, and those that it brings', async () => {
  const { call, refusal } = memoryIam();
  await call('CreateUser', { UserName: 'carol', ...team('vision') });
  const [ofTarget, ofRequest] = ['iam:ResourceTag/team', 'aws:RequestTag/team'].map((key) => sender('bob', ifVision(key)));
  await call('GetUser', { UserName: 'carol' }, ofTarget);
  assert.match(await refusal('GetUser', { UserName: 'dave' }, ofTarget), /^403 AccessDenied/);
  await call('CreateUser', { UserName: 'dave', ...team('vision') }, ofRequest);
  assert.match(await refusal('CreateUser', { UserName: 'erin', ...team('speech') }, ofRequest), /^403 AccessDenied/);
  assert.match(await refusal('CreateUser', { UserName: 'erin' }, ofRequest), /^403 AccessDenied/);
  const keys = sender('bob', 'allow\naction iam:*\nresource *\nif ForAllValues:StringEquals aws:TagKeys\nis team\n');
  await call('UntagUser', { UserName: 'dave', 'TagKeys.member.1': 'team' }, keys);
  assert.match(await refusal('UntagUser', { UserName: 'dave', 'TagKeys.member.1': 'cost' }, keys), /^403 AccessDenied/);
});

test('every operation on a tagged entity has its tags as condition keys', async () => {
  const { call, refusal } = memoryIam();
  const operations = apis.flatMap((api) => api.operations);
  const wordsOf = (name: string, more: Words = {}): Words => {
    const { parameters = [] } = operations.find((one) => one.name === name) ?? {};
    return Object.fromEntries(Object.entries({ ...WORDS, ...more }).filter(([word]) => parameters.includes(word.split('.')[0] ?? '')));
  };
  const creations = ['CreateUser', 'CreateRole', 'CreatePolicy', 'CreateOpenIDConnectProvider'];
  for (const name of creations) await call(name, wordsOf(name, team('vision')));
  const { AccessKey: key } = (await call('CreateAccessKey', { UserName: 'alice' })) as { AccessKey: Result };
  const tagged = operations.filter(
    ({ name, subject }) => !['group', 'list', 'anything', 'bearer'].includes(subject) && !creations.includes(name),
  );
  assert.ok(tagged.length > 50);
  for (const conditionKey of ['aws:ResourceTag/team', 'iam:ResourceTag/Team']) {
    const denied = sender('bob', allow('*', '*') + ifVision(conditionKey).replace('allow', 'deny'));
    for (const { name } of tagged) {
      assert.match(await refusal(name, wordsOf(name, { AccessKeyId: String(key['AccessKeyId']) }), denied), /^403 AccessDenied/, name);
    }
  }
});

test('a tag key that the operation ignores satisfies no condition', async () => {
  const { call, refusal } = memoryIam();
  await call('CreateUser', { UserName: 'carol' });
  const bob = sender('bob', `${allow('UntagUser', '*')}if ForAnyValue:StringEquals aws:TagKeys\nis own\n`);
  assert.match(await refusal('UntagUser', { UserName: 'carol', 'TagKeys.member.1': 'team', 'TagKeys.member.9': 'own' }, bob), /^403/);
});
