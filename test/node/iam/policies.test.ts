/** Policies over the API: what users, groups and roles have of them ends in the records of keys and roles. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { policyWith } from '../policy/policies.ts';
import { ACCOUNT, type MemoryIam, memoryIam, type Result } from './iam-fixture.ts';

const ALICE = { UserName: 'alice' };
const TEAM = { GroupName: 'team' };
const ROLE = { RoleName: 'ci' };
const READS = 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess';

/** A policy that allows one action on everything, and its statement as the data plane has it. */
const allowing = (action: string): string => policyWith({ Principal: undefined, Action: `s3:${action}`, Resource: '*' });
const statement = (action: string): string => `allow\naction s3:${action.toLowerCase()}\nresource *\n`;

type Iam = MemoryIam & {
  /** The statements in a record. */
  readonly rights: (record: string) => string;
  readonly newPolicy: (name: string, action: string) => Promise<string>;
};

function iamWithRights(): Iam {
  const iam = memoryIam();
  return {
    ...iam,
    rights: (record) => {
      const { text = '' } = iam.buckets.get(`.openlake.${record}`)?.settings.get('signer') ?? {};
      return text.replace(/^(as-of|user|role|id|path|legacy-name|secret) .*\n/gm, '');
    },
    newPolicy: async (name, action) => {
      const { Policy: policy } = await iam.call('CreatePolicy', { PolicyName: name, PolicyDocument: allowing(action) });
      return String((policy as Result)['Arn']);
    },
  };
}

/** The names in a list of members. */
const names = (found: unknown, name: string): string =>
  (found as { member?: readonly Result[] }).member?.map((one) => one[name]).join() ?? '';

/** The user alice; the name of her key's record. */
async function newAlice({ call }: MemoryIam): Promise<string> {
  await call('CreateUser', ALICE);
  const { AccessKey: key } = await call('CreateAccessKey', ALICE);
  return `key.${(key as Result)['AccessKeyId']}`;
}

test('a key has the policies of its user, and of the groups of that user', async () => {
  const iam = iamWithRights();
  const { call, refusal, rights } = iam;
  const key = await newAlice(iam);
  await call('PutUserPolicy', { ...ALICE, PolicyName: 'own', PolicyDocument: allowing('GetObject') });
  assert.equal(rights(key), statement('GetObject'));
  await call('CreateGroup', TEAM);
  await call('PutGroupPolicy', { ...TEAM, PolicyName: 'ours', PolicyDocument: allowing('ListBucket') });
  await call('AddUserToGroup', { ...TEAM, ...ALICE });
  await call('PutUserPolicy', { ...ALICE, PolicyName: 'own', PolicyDocument: allowing('PutObject') });
  const PolicyArn = await iam.newPolicy('shared', 'GetObjectAcl');
  await call('AttachGroupPolicy', { ...TEAM, PolicyArn });
  assert.equal(rights(key), statement('PutObject') + statement('ListBucket') + statement('GetObjectAcl'));

  const { Users: members } = await call('GetGroup', TEAM);
  assert.equal(((members as { member: readonly Result[] }).member[0] as Result)['UserName'], 'alice');
  const conflict = '409 DeleteConflict: Cannot delete';
  assert.equal(await refusal('DeleteGroup', TEAM), `${conflict} entity, must remove users from group first.`);
  await call('RemoveUserFromGroup', { ...TEAM, ...ALICE });
  assert.equal(rights(key), statement('PutObject'));
  assert.equal(await refusal('DeleteGroup', TEAM), `${conflict} entity, must detach all policies first.`);
  assert.equal(await refusal('DeletePolicy', { PolicyArn }), `${conflict} a policy attached to entities.`);
  await call('DetachGroupPolicy', { ...TEAM, PolicyArn });
  assert.equal(await refusal('DeleteGroup', TEAM), `${conflict} entity, must delete policies first.`);
  await call('DeleteGroupPolicy', { ...TEAM, PolicyName: 'ours' });
  await call('DeleteGroup', TEAM);
  await call('DeletePolicy', { PolicyArn });
  await call('DeleteUserPolicy', { ...ALICE, PolicyName: 'own' });
  assert.equal(rights(key), '');
});

test('of a policy one version counts', async () => {
  const iam = iamWithRights();
  const { call, refusal, rights } = iam;
  const key = await newAlice(iam);
  const PolicyArn = await iam.newPolicy('shared', 'GetObject');
  await call('AttachUserPolicy', { ...ALICE, PolicyArn });
  const create = { PolicyArn, PolicyDocument: allowing('PutObject') };
  await call('CreatePolicyVersion', create);
  assert.equal(rights(key), statement('GetObject'));
  await call('SetDefaultPolicyVersion', { PolicyArn, VersionId: 'v2' });
  assert.equal(rights(key), statement('PutObject'));
  const inUse = '409 DeleteConflict: Cannot delete the default version of a policy.';
  assert.equal(await refusal('DeletePolicyVersion', { PolicyArn, VersionId: 'v2' }), inUse);
  await call('CreatePolicyVersion', { ...create, PolicyDocument: allowing('GetObjectTagging'), SetAsDefault: 'true' });
  assert.equal(rights(key), statement('GetObjectTagging'));

  await call('SetDefaultPolicyVersion', { PolicyArn, VersionId: 'v1' });
  await call('DeletePolicyVersion', { PolicyArn, VersionId: 'v3' });
  const { PolicyVersion: next } = await call('CreatePolicyVersion', create);
  assert.equal((next as Result)['VersionId'], 'v4', 'a number is never used again');
  const { Versions: versions } = await call('ListPolicyVersions', { PolicyArn });
  const shown = (versions as { member: readonly Result[] }).member.map((version) => [version['VersionId'], version['IsDefaultVersion']]);
  assert.deepEqual(shown, [
    ['v4', 'false'],
    ['v2', 'false'],
    ['v1', 'true'],
  ]);
  const { PolicyVersion: first } = await call('GetPolicyVersion', { PolicyArn, VersionId: 'v1' });
  assert.equal(decodeURIComponent(String((first as Result)['Document'])), allowing('GetObject'));
  for (let number = 5; number <= 6; number += 1) await call('CreatePolicyVersion', create);
  assert.match(await refusal('CreatePolicyVersion', create), /^409 LimitExceeded: A managed policy can have up to 5 versions/);
});

test("AWS's own policies can be given, and not changed", async () => {
  const iam = iamWithRights();
  const { call, refusal, rights } = iam;
  const key = await newAlice(iam);
  await call('AttachUserPolicy', { ...ALICE, PolicyArn: READS });
  assert.match(rights(key), /^allow\naction s3:get\*\naction s3:list\*\n/);
  const { AttachedPolicies: attached } = await call('ListAttachedUserPolicies', ALICE);
  assert.deepEqual(attached, { member: [{ PolicyName: 'AmazonS3ReadOnlyAccess', PolicyArn: READS }] });
  for (const [action, words] of [
    ['DeletePolicy', {}],
    ['CreatePolicyVersion', { PolicyDocument: allowing('PutObject') }],
    ['TagPolicy', { 'Tags.member.1.Key': 'a', 'Tags.member.1.Value': 'b' }],
  ] as const) {
    assert.match(await refusal(action, { PolicyArn: READS, ...words }), /^403 AccessDenied/);
  }
  // One of one's own may have the same name.
  const own = await iam.newPolicy('AmazonS3ReadOnlyAccess', 'GetObject');
  const listed = async (words: Readonly<Record<string, string>>): Promise<unknown> => {
    const { Policies: policies } = await call('ListPolicies', words);
    return (policies as { member: readonly Result[] }).member.map((policy) => policy['Arn']);
  };
  assert.deepEqual(await listed({ Scope: 'Local' }), [own]);
  assert.deepEqual(await listed({ OnlyAttached: 'true' }), [READS]);
  assert.equal(((await listed({})) as readonly string[]).length, 6);
});

test('a role has policies like a user, and says who may take it', async () => {
  const iam = iamWithRights();
  const { call, refusal, rights } = iam;
  const trust = JSON.stringify({ Statement: { Effect: 'Allow', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' } });
  await call('CreateRole', { ...ROLE, AssumeRolePolicyDocument: trust, Description: 'a & b' });
  await call('PutRolePolicy', { ...ROLE, PolicyName: 'own', PolicyDocument: allowing('PutObject') });
  await call('AttachRolePolicy', { ...ROLE, PolicyArn: await iam.newPolicy('shared', 'GetObject') });
  assert.equal(rights('role.ci'), statement('PutObject') + statement('GetObject'));
  await call('UpdateAssumeRolePolicy', { ...ROLE, PolicyDocument: trust.replace('*', ACCOUNT) });
  await call('UpdateRole', { ...ROLE, MaxSessionDuration: '7200' });
  const { Role: role } = (await call('GetRole', ROLE)) as { Role: Result };
  assert.equal(decodeURIComponent(String(role['AssumeRolePolicyDocument'])), trust.replace('*', ACCOUNT));
  assert.deepEqual([role['Description'], role['MaxSessionDuration']], ['a & b', '7200']);
  assert.match(await refusal('DeleteRole', ROLE), /^409 DeleteConflict/);
  assert.match(await refusal('CreateRole', { RoleName: 'CI', AssumeRolePolicyDocument: trust }), /^409 EntityAlreadyExists/);
  const withoutAction = JSON.stringify({ Statement: { Effect: 'Allow', Principal: { AWS: '*' } } });
  const malformed = '400 MalformedPolicyDocument: Missing required field Action';
  assert.equal(await refusal('UpdateAssumeRolePolicy', { ...ROLE, PolicyDocument: withoutAction }), malformed);
});

test('who has a policy is listed kind by kind, in pages', async () => {
  const iam = iamWithRights();
  const { call } = iam;
  await newAlice(iam);
  await call('CreateGroup', TEAM);
  const PolicyArn = await iam.newPolicy('shared', 'GetObject');
  await call('AttachUserPolicy', { ...ALICE, PolicyArn });
  await call('AttachGroupPolicy', { ...TEAM, PolicyArn });
  const list = async (words: Readonly<Record<string, string>>): Promise<readonly [string, string, string]> => {
    const { PolicyGroups: groups, PolicyUsers: users, Marker: marker = '' } = await call('ListEntitiesForPolicy', { PolicyArn, ...words });
    return [names(groups, 'GroupName'), names(users, 'UserName'), String(marker)];
  };
  assert.deepEqual(await list({}), ['team', 'alice', '']);
  const [groups, none, marker] = await list({ MaxItems: '1' });
  assert.deepEqual([groups, none], ['team', '']);
  assert.deepEqual(await list({ Marker: marker }), ['', 'alice', '']);
  assert.deepEqual(await list({ EntityFilter: 'User' }), ['', 'alice', '']);
});

test('a policy that is malformed or too long changes nothing', async () => {
  const iam = iamWithRights();
  const { call, refusal, rights } = iam;
  const key = await newAlice(iam);
  const put = { ...ALICE, PolicyName: 'own', PolicyDocument: allowing('GetObject') };
  await call('PutUserPolicy', put);
  assert.equal(await refusal('PutUserPolicy', { ...put, PolicyDocument: '{}' }), '400 MalformedPolicyDocument: Syntax errors in policy.');
  const long = policyWith({ Principal: undefined, Sid: 'x'.repeat(2000), Resource: '*' });
  const tooLong = '409 LimitExceeded: Maximum policy size of 2048 bytes exceeded for user alice';
  assert.equal(await refusal('PutUserPolicy', { ...put, PolicyName: 'more', PolicyDocument: long }), tooLong);
  // White space does not count.
  await call('PutUserPolicy', { ...put, PolicyDocument: allowing('GetObject') + ' '.repeat(5000) });
  assert.equal(rights(key), statement('GetObject'));
});

test('a policy may begin with an empty line, as a here-document does', async () => {
  const { call } = memoryIam();
  const named = { ...ALICE, PolicyName: 'own' };
  await call('CreateUser', ALICE);
  await call('PutUserPolicy', { ...named, PolicyDocument: `\n  ${allowing('GetObject')}` });
  assert.equal(decodeURIComponent(String((await call('GetUserPolicy', named))['PolicyDocument'])), allowing('GetObject'));
});
