/** Rate limits of users and roles: what signer records say, how sources combine, and what is refused. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aboutLines } from '../../../node/iam/audit.ts';
import { type MemoryIam, memoryIam, type Result } from './iam-fixture.ts';

const ALICE = { UserName: 'alice' };
const TRUST = JSON.stringify({ Statement: { Effect: 'Allow', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' } });

async function withAlice(): Promise<MemoryIam> {
  const iam = memoryIam();
  await iam.call('CreateUser', ALICE);
  return iam;
}

async function createKey({ call }: MemoryIam, user = ALICE): Promise<string> {
  return `key.${((await call('CreateAccessKey', user))['AccessKey'] as Result)['AccessKeyId']}`;
}

const recordOf = ({ buckets }: MemoryIam, name: string): string => buckets.get(`.openlake.${name}`)?.settings.get('signer')?.text ?? '';
const ratesOf = (iam: MemoryIam, name: string): readonly string[] => recordOf(iam, name).match(/^\w+-per-second .*$/gm) ?? [];

test('the record of each key has the limit, also that of a later key, and after a rename', async () => {
  const iam = await withAlice();
  const first = await createKey(iam);
  await iam.call('PutUserRateLimit', { ...ALICE, RequestsPerSecond: '100', BytesPerSecond: '1MiB' });
  assert.match(
    recordOf(iam, first),
    /^as-of \d+\naccess-mark \d+\nuser alice\nid \w+\npath \/\nlegacy-name \nrequests-per-second 100\nbytes-per-second 1048576\nsecret /,
  );
  const second = await createKey(iam);
  await iam.call('UpdateUser', { ...ALICE, NewUserName: 'bob' });
  for (const key of [first, second]) assert.deepEqual(ratesOf(iam, key), ['requests-per-second 100', 'bytes-per-second 1048576']);
  await iam.call('DeleteUserRateLimit', { UserName: 'bob' });
  for (const key of [first, second]) assert.deepEqual(ratesOf(iam, key), []);
  assert.deepEqual(await iam.call('GetUserRateLimit', { UserName: 'bob' }), { UserName: 'bob' });
});

test('a record keeps its access mark only while nothing but its limit changes', async () => {
  const iam = await withAlice();
  const key = await createKey(iam);
  const markOf = (): string | undefined => /^as-of (?:\d+\naccess-mark )?(\d+)\n/.exec(recordOf(iam, key))?.[1];
  const ofKey = { ...ALICE, AccessKeyId: key.slice('key.'.length) };
  const policy = { ...ALICE, PolicyArn: 'arn:aws:iam::aws:policy/AmazonS3FullAccess' };
  const marks = new Set([markOf()]);
  for (const [action, words] of [
    ['AttachUserPolicy', policy],
    ['UpdateAccessKey', { ...ofKey, Status: 'Inactive' }],
    ['UpdateAccessKey', { ...ofKey, Status: 'Active' }],
    ['TagUser', { ...ALICE, 'Tags.member.1.Key': 'as-of', 'Tags.member.1.Value': 'requests-per-second 1' }],
    ['TagUser', { ...ALICE, 'Tags.member.1.Key': 'as-of', 'Tags.member.1.Value': 'requests-per-second 2' }],
    ['DetachUserPolicy', policy],
  ] as const) {
    const mark = markOf();
    await iam.call('PutUserRateLimit', { ...ALICE, RequestsPerSecond: '5' });
    await iam.call('DeleteUserRateLimit', ALICE);
    await iam.call('PutUserRateLimit', { ...ALICE, BytesPerSecond: '1Mi' });
    assert.equal(markOf(), mark, `before ${action}`);
    await iam.call(action, words);
    assert.ok(!marks.has(markOf()), action);
    marks.add(markOf());
  }
});

test('the record of a role has its limit', async () => {
  const iam = await withAlice();
  const role = { RoleName: 'trainer' };
  await iam.call('CreateRole', { ...role, AssumeRolePolicyDocument: TRUST });
  await iam.call('PutRoleRateLimit', { ...role, RequestsPerSecond: '7' });
  await iam.call('UpdateRole', { ...role, Description: 'changed' });
  assert.deepEqual(ratesOf(iam, 'role.trainer'), ['requests-per-second 7']);
  await iam.call('DeleteRoleRateLimit', role);
  assert.deepEqual(ratesOf(iam, 'role.trainer'), []);
});

test("the lowest rate of all sources is enforced, and none lifts another's", async () => {
  const iam = await withAlice();
  const key = await createKey(iam);
  const own = { ...ALICE, Source: 'OpenLakeUser' };
  await iam.call('PutUserRateLimit', { ...ALICE, RequestsPerSecond: '10', BytesPerSecond: '900000' });
  await iam.call('PutUserRateLimit', { ...own, RequestsPerSecond: '500', BytesPerSecond: '70000' });
  assert.deepEqual(ratesOf(iam, key), ['requests-per-second 10', 'bytes-per-second 70000']);
  const member = [
    { Source: 'Administrator', RequestsPerSecond: '10', BytesPerSecond: '900000' },
    { Source: 'OpenLakeUser', RequestsPerSecond: '500', BytesPerSecond: '70000' },
  ];
  const shown = { ...ALICE, RequestsPerSecond: '10', BytesPerSecond: '70000', RateLimits: { member } };
  assert.deepEqual(await iam.call('GetUserRateLimit', ALICE), shown);
  await iam.call('DeleteUserRateLimit', own);
  assert.deepEqual(ratesOf(iam, key), ['requests-per-second 10', 'bytes-per-second 900000']);
});

test('an invalid limit is refused', async () => {
  const { refusal } = await withAlice();
  for (const [words, message] of [
    [{}, /MissingParameter: .*RequestsPerSecond, BytesPerSecond or both/],
    [{ RequestsPerSecond: '0' }, /RequestsPerSecond is "0", expected a whole number from 1/],
    [{ RequestsPerSecond: '5', BytesPerSecond: '' }, /BytesPerSecond is "", expected a size from 64KiB/],
    [{ BytesPerSecond: '10Gb/s' }, /BytesPerSecond is "10Gb\/s"/],
    [{ RequestsPerSecond: '5', Source: 'Tenant' }, /Administrator, OpenLakeCluster, OpenLakeUser/],
    [{ RequestsPerSecond: '5', UserName: 'nobody' }, /NoSuchEntity/],
  ] as const)
    assert.match(await refusal('PutUserRateLimit', { ...ALICE, ...words }), message);
});

test('the access log has the rates and the source', () => {
  const form = new Map(Object.entries({ ...ALICE, Source: 'OpenLakeUser', RequestsPerSecond: '5', BytesPerSecond: '1Gi' }));
  assert.equal(aboutLines(form), 'UserName alice\nSource OpenLakeUser\nRequestsPerSecond 5\nBytesPerSecond 1Gi\n');
});
