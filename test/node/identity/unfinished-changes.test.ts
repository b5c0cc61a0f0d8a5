/** Which calls wait for a change that is stored but not yet enforced, and which calls it must not affect. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { type MemoryIam, memoryIam, type Result } from '../iam/iam-fixture.ts';
import { staleRecords } from './store-fixture.ts';

type Words = Readonly<Record<string, string>>;
type Call = readonly [action: string, words: Words];

const documentOf = (Effect: string): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: { Effect, Action: ['s3:*', 'iam:*'], Resource: '*' } });
const [ALLOW, DENY] = [documentOf('Allow'), documentOf('Deny')];
const [ALICE, STAFF] = [{ UserName: 'alice' }, { GroupName: 'staff' }];
const POLICY = { PolicyArn: 'arn:aws:iam::123456789012:policy/all' };
const PROVIDER = { Url: 'https://id.example.com', 'ClientIDList.member.1': 'openlake' };

const detach: Call = ['DetachGroupPolicy', { ...STAFF, ...POLICY }];
const leave: Call = ['RemoveUserFromGroup', { ...STAFF, ...ALICE }];
const denyStaff: Call = ['PutGroupPolicy', { ...STAFF, PolicyName: 'none', PolicyDocument: DENY }];
const newVersion: Call = ['CreatePolicyVersion', { ...POLICY, PolicyDocument: DENY, SetAsDefault: 'true' }];
const deletePolicy: Call = ['DeletePolicy', POLICY];

type Company = MemoryIam & { readonly outage: { isOn: boolean }; readonly key: Words; readonly stale: () => Promise<number> };

/** Alice has a key and is in the group `staff`, which has the policy `all`. While `outage.isOn`, no record can be written. */
async function company(): Promise<Company> {
  const outage = { isOn: false };
  const withOutage = (memory: Primitives): Primitives => ({
    ...memory,
    writeBucketSettings: async (bucket, name, text, condition) => {
      if (outage.isOn && name === 'signer') throw new EngineError('ServiceUnavailable', 'down');
      await memory.writeBucketSettings(bucket, name, text, condition);
    },
  });
  const iam = memoryIam(undefined, withOutage);
  await iam.call('CreateUser', ALICE);
  await iam.call('CreateGroup', STAFF);
  await iam.call('CreatePolicy', { PolicyName: 'all', PolicyDocument: ALLOW });
  await iam.call('AttachGroupPolicy', { ...STAFF, ...POLICY });
  await iam.call('AddUserToGroup', { ...STAFF, ...ALICE });
  const key = { AccessKeyId: ((await iam.call('CreateAccessKey', ALICE))['AccessKey'] as Result)['AccessKeyId'] as string };
  const stale = async (): Promise<number> => staleRecords(new Map(iam.buckets), await iam.identities.read()).length;
  outage.isOn = true;
  return { ...iam, outage, key, stale };
}

test('a change of a policy or group succeeds only when its former holders and members have lost its permissions', async () => {
  const histories: readonly ((deleteKey: Call) => readonly Call[])[] = [
    () => [detach, newVersion],
    () => [detach, deletePolicy],
    () => [detach, deletePolicy, deletePolicy],
    () => [detach, denyStaff, newVersion],
    () => [detach, leave, newVersion],
    () => [leave, newVersion],
    () => [leave, denyStaff],
    () => [leave, detach, deletePolicy],
    (deleteKey) => [deleteKey, denyStaff],
    (deleteKey) => [deleteKey, newVersion],
  ];
  for (const history of histories) {
    const { refusal, key, stale } = await company();
    for (const words of history(['DeleteAccessKey', { ...ALICE, ...key }])) assert.match(await refusal(...words), /^503 /, words[0]);
    assert.equal(await stale(), 1);
  }
});

test('a change of a policy completes its unfinished detachment from a group', async () => {
  for (const change of [newVersion, deletePolicy]) {
    const { call, refusal, outage, stale } = await company();
    await refusal(...detach);
    outage.isOn = false;
    await call(...change);
    assert.equal(await stale(), 0);
  }
});

test('a record that cannot be written fails neither unrelated changes nor refusals', async () => {
  for (const action of ['UpdateAccessKey', 'DeleteAccessKey']) {
    const { call, refusal, key } = await company();
    const revoke: Call = [action, { ...ALICE, ...key, ...(action === 'UpdateAccessKey' ? { Status: 'Inactive' } : {}) }];
    assert.match(await refusal(...revoke), /^503 .*the change is stored/);
    const others: readonly Call[] = [
      ['CreateGroup', { GroupName: 'guests' }],
      ['CreatePolicy', { PolicyName: 'none', PolicyDocument: DENY }],
      ['CreateOpenIDConnectProvider', PROVIDER],
    ];
    for (const other of others) {
      await call(...other);
      assert.match(await refusal(...other), /^409 EntityAlreadyExists/);
    }
    if (action === 'UpdateAccessKey') assert.match(await refusal('DeleteUser', { UserName: 'nobody' }), /^404 /);
    assert.match(await refusal(...revoke), /^503 .*This call changed nothing/);
  }
});

test('a retry that no longer finds its entity completes the rename or deletion', async () => {
  for (const isRename of [true, false]) {
    const { refusal, outage, key, stale } = await company();
    const change: Call = isRename ? ['UpdateUser', { ...ALICE, NewUserName: 'alicia' }] : ['DeleteAccessKey', { ...ALICE, ...key }];
    assert.match(await refusal(...change), /^503 /);
    outage.isOn = false;
    assert.match(await refusal(...change), /^404 /);
    assert.equal(await stale(), 0);
  }
});

test('a read shows a key as inactive or deleted only after revoking it', async () => {
  for (const isDeletion of [false, true]) {
    const { call, refusal, outage, key, stale } = await company();
    await (isDeletion
      ? refusal('DeleteAccessKey', { ...ALICE, ...key })
      : refusal('UpdateAccessKey', { ...ALICE, ...key, Status: 'Inactive' }));
    outage.isOn = false;
    assert.equal(await stale(), 1);
    await (isDeletion ? refusal('GetAccessKeyLastUsed', key) : call('ListAccessKeys', ALICE));
    assert.equal(await stale(), 0);
  }
});
