/** Lists of IAM in pages of any size: complete, without repetition, and ordered by name ignoring case. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ACCOUNT, type MemoryIam, memoryIam, type Result } from './iam-fixture.ts';

type Words = Readonly<Record<string, string>>;

const NAMES = ['aa', 'Ab', 'ac', 'AmazonS3FullAccess', 'B', 'b-1', 'c'];
const pathOf = (index: number): string => ['/', '/team/a/', '/team/b/', '/test/'][index % 4] ?? '/';
const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement: { Effect: 'Allow', Action: 's3:*', Resource: '*' } });
const trust = JSON.stringify({
  Version: '2012-10-17',
  Statement: { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: ACCOUNT } },
});
const PolicyArn = `arn:aws:iam::${ACCOUNT}:policy/aa`;

/** A user, a group, a role and a policy of each name. All users are in the group `aa`, and all have the policy `aa`. */
async function account(): Promise<MemoryIam> {
  const iam = memoryIam();
  for (const [index, name] of NAMES.entries()) {
    const Path = pathOf(index);
    await iam.call('CreatePolicy', { PolicyName: name, Path, PolicyDocument });
    await iam.call('CreateRole', { RoleName: name, Path, AssumeRolePolicyDocument: trust });
    for (const word of ['Group', 'User']) await iam.call(`Create${word}`, { [`${word}Name`]: name, Path });
    for (const word of ['Group', 'Role', 'User']) await iam.call(`Attach${word}Policy`, { [`${word}Name`]: name, PolicyArn });
    await iam.call('AddUserToGroup', { UserName: name, GroupName: 'aa' });
  }
  return iam;
}

const membersOf = (list: unknown): readonly Result[] => (list as { readonly member?: readonly Result[] }).member ?? [];

/** The names in all pages, which must be the same for every page size. */
async function namesIn({ call }: MemoryIam, action: string, words: Words = {}): Promise<readonly unknown[]> {
  const lists: unknown[][] = [];
  for (const MaxItems of ['1', '3', '1000']) {
    const names: unknown[] = [];
    for (let marker: Words | undefined = {}; marker !== undefined;) {
      const page: Result = await call(action, { ...words, ...marker, MaxItems });
      const members = Object.values(page).flatMap(membersOf);
      assert.ok(members.length <= Number(MaxItems));
      names.push(...members.map((one) => one['UserName'] ?? one['GroupName'] ?? one['RoleName'] ?? one['PolicyName']));
      marker = page['IsTruncated'] === 'true' ? { Marker: String(page['Marker']) } : undefined;
    }
    lists.push(names);
  }
  const [single = []] = lists;
  for (const names of lists) assert.deepEqual(names.map(String).toSorted(), single.map(String).toSorted());
  return single;
}

test('users, groups, roles and policies are listed by name, also below a path', async () => {
  const iam = await account();
  for (const action of ['ListUsers', 'ListGroups', 'ListRoles']) {
    for (const PathPrefix of ['/', '/te', '/team/', '/team/a', '/team/b/', '/none/']) {
      const expected = NAMES.filter((_, index) => pathOf(index).startsWith(PathPrefix));
      assert.deepEqual(await namesIn(iam, action, { PathPrefix }), expected, `${action} ${PathPrefix}`);
    }
  }
  assert.deepEqual(await namesIn(iam, 'ListPolicies', { Scope: 'Local' }), NAMES);
  const all = await namesIn(iam, 'ListPolicies');
  assert.equal(all.length, NAMES.length + (await namesIn(iam, 'ListPolicies', { Scope: 'AWS' })).length);
  assert.deepEqual(await namesIn(iam, 'ListPolicies', { OnlyAttached: 'true' }), ['aa']);
  assert.deepEqual(await namesIn(iam, 'ListEntitiesForPolicy', { PolicyArn }), [...NAMES, ...NAMES, ...NAMES]);
});

test('a renamed or moved user is listed under the new name and path only', async () => {
  const iam = await account();
  await iam.call('UpdateUser', { UserName: 'Ab', NewUserName: 'z', NewPath: '/test/' });
  const renamed = [...NAMES.filter((name) => name !== 'Ab'), 'z'];
  assert.deepEqual(await namesIn(iam, 'GetGroup', { GroupName: 'aa' }), renamed);
  assert.deepEqual(await namesIn(iam, 'ListEntitiesForPolicy', { PolicyArn, EntityFilter: 'User' }), renamed);
  assert.deepEqual(await namesIn(iam, 'ListUsers', { PathPrefix: '/team/a/' }), ['b-1']);
  assert.deepEqual(await namesIn(iam, 'ListUsers', { PathPrefix: '/test/' }), ['AmazonS3FullAccess', 'z']);
});

test('GetAccountAuthorizationDetails shows each user with groups, policies, tags and keys, but no secret', async () => {
  const iam = await account();
  assert.equal((await namesIn(iam, 'GetAccountAuthorizationDetails')).length, 4 * NAMES.length);
  const UserName = 'aa';
  await iam.call('PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument });
  await iam.call('TagUser', { UserName, 'Tags.member.1.Key': 'team', 'Tags.member.1.Value': 'a' });
  const { SecretAccessKey, ...key } = (await iam.call('CreateAccessKey', { UserName }))['AccessKey'] as Result;
  const page = await iam.call('GetAccountAuthorizationDetails', { 'Filter.member.1': 'User', MaxItems: '1' });
  assert.deepEqual(membersOf(page['UserDetailList']), [
    {
      ...((await iam.call('GetUser', { UserName }))['User'] as Result),
      UserPolicyList: { member: [{ PolicyName: 'own', PolicyDocument: encodeURIComponent(PolicyDocument).replaceAll('*', '%2A') }] },
      AttachedManagedPolicies: { member: [{ PolicyName: 'aa', PolicyArn }] },
      GroupList: { member: ['aa'] },
      AccessKeyMetadata: { member: [key] },
    },
  ]);
  assert.ok(!JSON.stringify(page).includes(String(SecretAccessKey)));
});

test('a page of GetAccountAuthorizationDetails ends early when its entities are large', async () => {
  const iam = await account();
  for (const UserName of NAMES)
    await iam.call('PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument: PolicyDocument.padEnd(100_000) });
  const users = { 'Filter.member.1': 'User' };
  assert.equal(membersOf((await iam.call('GetAccountAuthorizationDetails', users))['UserDetailList']).length, 3);
  assert.deepEqual(await namesIn(iam, 'GetAccountAuthorizationDetails', users), NAMES);
});
