/** Users, their keys and their tags over the API, and the records by which the data plane knows the keys. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LastUse } from '../../../node/identity/key-uses.ts';
import { ACCOUNT, memoryIam, type Result } from './iam-fixture.ts';

const ALICE = { UserName: 'alice' };

/** Tags as a request has them. */
const tags = (...pairs: readonly (readonly [string, string])[]): Record<string, string> =>
  Object.fromEntries(
    pairs.flatMap(([key, value], index) => [
      [`Tags.member.${index + 1}.Key`, key],
      [`Tags.member.${index + 1}.Value`, value],
    ]),
  );

test('a user is shown as it was made, changed and deleted', async () => {
  const { call, refusal } = memoryIam();
  const tag = { 'Tags.member.1.Key': 'Team', 'Tags.member.1.Value': 'größe' };
  const { User: made } = (await call('CreateUser', { ...ALICE, Path: '/staff/', ...tag })) as { User: Result };
  const { UserId: id, CreateDate: date, ...rest } = made;
  assert.match(String(id), /^AIDA[A-Z2-7]{17}$/);
  assert.match(String(date), /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/);
  const withTags = { Tags: { member: [{ Key: 'Team', Value: 'größe' }] } };
  assert.deepEqual(rest, { Path: '/staff/', UserName: 'alice', Arn: `arn:aws:iam::${ACCOUNT}:user/staff/alice`, ...withTags });
  assert.deepEqual(await call('GetUser', { UserName: 'ALICE' }), { User: made });

  await call('UpdateUser', { ...ALICE, NewUserName: 'Alice', NewPath: '/' });
  const { Users: users } = await call('ListUsers');
  const shown = { Path: '/', UserName: 'Alice', UserId: id, Arn: `arn:aws:iam::${ACCOUNT}:user/Alice`, CreateDate: date };
  assert.deepEqual(users, { member: [shown] });
  assert.deepEqual(await call('ListUsers', { PathPrefix: '/staff/' }), { Users: '', IsTruncated: 'false' });
  assert.deepEqual(await call('DeleteUser', ALICE), {});
  assert.equal(await refusal('GetUser', ALICE), '404 NoSuchEntity: The user with name alice cannot be found.');
});

test('without a name GetUser tells of the caller', async () => {
  const { call, refusal } = memoryIam();
  const root = { UserId: ACCOUNT, Arn: `arn:aws:iam::${ACCOUNT}:root` };
  assert.deepEqual(await call('GetUser'), { User: root });
  assert.deepEqual(await call('GetCallerIdentity'), { ...root, Account: ACCOUNT });
  await call('CreateUser', ALICE);
  const { UserId: id } = (await call('GetUser', ALICE))['User'] as Result;
  const alice = { principal: 'user alice' };
  assert.deepEqual(await call('GetCallerIdentity', {}, alice), { UserId: id, Arn: `arn:aws:iam::${ACCOUNT}:user/alice`, Account: ACCOUNT });
  assert.match(await refusal('GetCallerIdentity', {}, { principal: 'anonymous' }), /^403 MissingAuthenticationToken/);
});

const at = (atSeconds: number): LastUse => ({ atSeconds, service: 's3', region: 'eu-north-7' });

test('the data plane knows a key as long as it is active', async () => {
  const { buckets, uses, call, refusal } = memoryIam();
  const { User: user } = (await call('CreateUser', { ...ALICE, ...tags(['team', 'vision']) })) as { User: Result };
  const { AccessKey: key } = (await call('CreateAccessKey', ALICE)) as { AccessKey: Result };
  const about = (path: string): string => `id ${user['UserId']}\npath ${path}\nlegacy-name \ntag team\nis vision\n`;
  const { AccessKeyId: id, SecretAccessKey: secret } = key;
  const record = (): string | undefined => buckets.get(`.openlake.key.${id}`)?.settings.get('signer')?.text;
  assert.match(String(id), /^AKIA[A-Z2-7]{16}$/);
  assert.equal(record(), `as-of 2\nuser alice\n${about('/')}secret ${secret}\n`);
  const named = { ...ALICE, AccessKeyId: String(id) };

  await call('UpdateAccessKey', { ...named, Status: 'Inactive' });
  assert.equal(record(), 'as-of 3\n');
  const { AccessKeyMetadata: keys } = await call('ListAccessKeys', ALICE);
  assert.deepEqual(keys, { member: [{ ...ALICE, AccessKeyId: id, Status: 'Inactive', CreateDate: key['CreateDate'] }] });
  await call('UpdateAccessKey', { ...named, Status: 'Active' });
  await call('UpdateUser', { ...ALICE, NewUserName: 'bob', NewPath: '/staff/' });
  assert.equal(record(), `as-of 5\nuser bob\n${about('/staff/')}secret ${secret}\n`);

  const used = { UserName: 'bob', AccessKeyLastUsed: { ServiceName: 'N/A', Region: 'N/A' } };
  assert.deepEqual(await call('GetAccessKeyLastUsed', { AccessKeyId: String(id) }), used);
  await Promise.all([at(8000), at(9000), at(3000)].map((use) => uses.note(String(id), use)));
  const lastUse = async (): Promise<unknown> => (await call('GetAccessKeyLastUsed', { AccessKeyId: String(id) }))['AccessKeyLastUsed'];
  assert.deepEqual(await lastUse(), { LastUsedDate: '1970-01-01T02:13:20Z', ServiceName: 's3', Region: 'eu-north-7' }, 'within an hour');
  await uses.note(String(id), at(12_000));
  assert.deepEqual(await lastUse(), { LastUsedDate: '1970-01-01T03:20:00Z', ServiceName: 's3', Region: 'eu-north-7' });
  const bob = { UserName: 'bob' };
  await call('CreateAccessKey', bob);
  assert.equal(await refusal('CreateAccessKey', bob), '409 LimitExceeded: Cannot exceed quota for AccessKeysPerUser: 2');
  assert.equal(await refusal('DeleteUser', bob), '409 DeleteConflict: Cannot delete entity, must delete access keys first.');
  await call('DeleteAccessKey', { ...bob, AccessKeyId: String(id) });
  assert.equal(buckets.has(`.openlake.key.${id}`), false);
});

test('tags replace those whose keys differ by case alone', async () => {
  const { call, refusal } = memoryIam();
  await call('CreateUser', ALICE);
  await call('TagUser', { ...ALICE, ...tags(['a', '1'], ['b', '2']) });
  await call('TagUser', { ...ALICE, ...tags(['A', '3'], ['c', '']) });
  const first = await call('ListUserTags', { ...ALICE, MaxItems: '2' });
  assert.deepEqual(first['Tags'], {
    member: [
      { Key: 'A', Value: '3' },
      { Key: 'b', Value: '2' },
    ],
  });
  const second = await call('ListUserTags', { ...ALICE, Marker: String(first['Marker']) });
  assert.deepEqual(second, { Tags: { member: [{ Key: 'c', Value: '' }] }, IsTruncated: 'false' });
  await call('UntagUser', { ...ALICE, 'TagKeys.member.1': 'B', 'TagKeys.member.2': 'none' });
  const { Tags: left } = await call('ListUserTags', ALICE);
  assert.deepEqual(
    (left as { member: readonly Result[] }).member.map(({ Key: key }) => key),
    ['A', 'c'],
  );
  const many = tags(...Array.from({ length: 49 }, (_, index) => [`k${index}`, ''] as const));
  assert.match(await refusal('TagUser', { ...ALICE, ...many }), /^409 LimitExceeded/);
  assert.match(await refusal('TagUser', { ...ALICE, ...tags(['x', ''], ['X', '']) }), /^400 InvalidInput: Duplicate tag keys/);
});

test('lists come in pages, whatever happens to their members in between', async () => {
  const { call } = memoryIam();
  for (const name of ['e', 'b', 'D', 'a', 'c']) await call('CreateUser', { UserName: name });
  const page = async (marker: Readonly<Record<string, string>>): Promise<readonly [names: string, marker: string]> => {
    const { Users: users, IsTruncated: isTruncated, Marker: next } = await call('ListUsers', { MaxItems: '2', ...marker });
    assert.equal(isTruncated, String(next !== undefined));
    return [(users as { member: readonly Result[] }).member.map(({ UserName: name }) => name).join(''), String(next)];
  };
  const [first, marker] = await page({});
  await call('DeleteUser', { UserName: 'a' });
  const [second, next] = await page({ Marker: marker });
  const [third] = await page({ Marker: next });
  assert.deepEqual([first, second, third], ['ab', 'cD', 'e']);
});

test('tools that are about to delete a user find none of the resources that only AWS has', async () => {
  const { call, refusal } = memoryIam();
  await call('CreateUser', ALICE);
  for (const list of ['ListMFADevices', 'ListSSHPublicKeys', 'ListSigningCertificates', 'ListServiceSpecificCredentials']) {
    assert.equal((await call(list, ALICE))['IsTruncated'], 'false');
    assert.match(await refusal(list, { UserName: 'bob' }), /^404 NoSuchEntity/);
  }
  assert.equal(await refusal('DeleteLoginProfile', ALICE), '404 NoSuchEntity: Login Profile for User alice cannot be found.');
  assert.match(await refusal('ListInstanceProfilesForRole', { RoleName: 'none' }), /^404 NoSuchEntity/);
});

test('a key can be given a time at which it expires, and another one', async (context) => {
  context.mock.timers.enable({ apis: ['Date'], now: Date.parse('2027-01-01T00:00:00Z') });
  const { call, refusal, buckets } = memoryIam();
  await call('CreateUser', ALICE);
  for (const Expiration of ['', 'tomorrow', '2027-02-30T00:00:00Z', '2027-02-01T00:00:00', '2027-01-01T00:00:00Z']) {
    assert.match(await refusal('CreateAccessKey', { ...ALICE, Expiration }), /^400 ValidationError: Expiration is .*, expected a time/);
  }
  const { AccessKey: made } = (await call('CreateAccessKey', { ...ALICE, Expiration: '2027-01-02T01:00:00.5+01:00' })) as {
    AccessKey: Result;
  };
  const key = { ...ALICE, AccessKeyId: String(made['AccessKeyId']) };
  const state = async (): Promise<readonly unknown[]> => {
    const [shown] = ((await call('ListAccessKeys', ALICE))['AccessKeyMetadata'] as { member: Result[] }).member;
    const record = buckets.get(`.openlake.key.${key.AccessKeyId}`)?.settings.get('signer')?.text ?? '';
    return [shown?.['Status'], shown?.['Expiration'], /^until (.*)$/m.exec(record)?.[1]];
  };
  assert.deepEqual(await state(), ['Active', '2027-01-02T00:00:00Z', '1798848000']);
  await call('UpdateAccessKey', { ...key, Status: 'Active' });
  context.mock.timers.tick(86_400_000);
  assert.deepEqual(await state(), ['Inactive', '2027-01-02T00:00:00Z', '1798848000']);
  assert.match(await refusal('UpdateAccessKey', { ...key, Status: 'Active' }), /^400 InvalidInput: .* expired at 2027-01-02T00:00:00Z/);
  await call('UpdateAccessKey', { ...key, Status: 'Active', Expiration: 'never' });
  assert.deepEqual(await state(), ['Active', undefined, undefined]);
});
