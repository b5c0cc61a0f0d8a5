/** Which records end the role sessions of a deleted user, and what that costs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EngineError } from '../../../node/engine/errors.ts';
import { findRole } from '../../../node/iam/find.ts';
import { recordText, rootText } from '../identity/store-fixture.ts';
import { ACCOUNT, memoryIam, type Result } from './iam-fixture.ts';

const TRUST = JSON.stringify({ Statement: { Effect: 'Allow', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' } });

/** While `outage.isOn`, no record can be written. */
async function withRoles() {
  const outage = { isOn: false };
  const iam = memoryIam(undefined, (memory) => ({
    ...memory,
    writeBucketSettings: async (bucket, name, text, condition) => {
      if (outage.isOn && name === 'signer') throw new EngineError('ServiceUnavailable', 'down');
      await memory.writeBucketSettings(bucket, name, text, condition);
    },
  }));
  for (const RoleName of ['ci', 'unused']) await iam.call('CreateRole', { RoleName, AssumeRolePolicyDocument: TRUST });
  const assume = (name: string): Promise<Result> => {
    const sender = { principal: `user ${name}`, terms: { principal: `user ${name}`, identity: '', contextEntries: [] } };
    return iam.call('AssumeRole', { RoleArn: `arn:aws:iam::${ACCOUNT}:role/ci`, RoleSessionName: 'job' }, sender);
  };
  const userWithSession = async (UserName: string): Promise<string> => {
    const { UserId } = (await iam.call('CreateUser', { UserName }))['User'] as Result;
    await assume(UserName);
    return String(UserId);
  };
  const ended = (role: string) => recordText(new Map(iam.buckets), `role.${role}`)?.match(/(?<=^ended ).*/gm) ?? [];
  return { ...iam, outage, assume, userWithSession, ended };
}

test('only the first session of a role needs a write', async () => {
  const { buckets, assume, userWithSession } = await withRoles();
  await userWithSession('alice');
  const before = rootText(new Map(buckets));
  await assume('alice');
  assert.equal(rootText(new Map(buckets)), before);
});

test('the retry of an interrupted deletion returns only when the sessions have ended', async () => {
  const { refusal, outage, userWithSession, ended } = await withRoles();
  const id = await userWithSession('alice');
  outage.isOn = true;
  for (const attempt of ['first', 'second']) assert.match(await refusal('DeleteUser', { UserName: 'alice' }), /^503 /, attempt);
  outage.isOn = false;
  assert.match(await refusal('DeleteUser', { UserName: 'alice' }), /^404 NoSuchEntity/);
  assert.deepEqual([ended('ci'), ended('unused')], [[id], []]);
});

test('a role remembers a deleted user for as long as a session can last', async (context) => {
  const { call, identities, userWithSession, ended } = await withRoles();
  const ids = [await userWithSession('a'), await userWithSession('b'), await userWithSession('c')];
  context.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  await call('DeleteUser', { UserName: 'a' });
  context.mock.timers.tick(12 * 3_600_000);
  await call('DeleteUser', { UserName: 'b' });
  assert.deepEqual(ended('ci'), ids.slice(0, 2));
  context.mock.timers.tick(2 * 3_600_000);
  await call('DeleteUser', { UserName: 'c' });
  assert.deepEqual(ended('ci'), ids.slice(1));
  assert.equal(findRole(await identities.read(), 'unused').deletedUsers, undefined);
});
