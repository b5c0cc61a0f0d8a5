/** IAM while its store accepts no change: which calls become intents, and how these are completed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { RawRevocation } from '../../../node/engine/addon.ts';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { ownerOfKey } from '../../../node/identity/identities.ts';
import { Revocations } from '../../../node/identity/revocations.ts';
import { NAMESPACE_TAG } from '../../../node/names/namespace-protocol.ts';
import { memoryPrimitives } from '../s3/memory-primitives.ts';
import { memoryIam, type Result } from './iam-fixture.ts';

/** Alice has a key, and the store has just become read-only. */
async function outage() {
  const cluster = { isDown: false, commits: false, takesIntents: true, intents: [] as RawRevocation[] };
  const wrap = (memory: Primitives): Primitives => ({
    ...memory,
    async writeBucketSettings(...write) {
      if (cluster.isDown && (!cluster.commits || write[1] === 'signer')) throw new EngineError('ServiceUnavailable', 'not stored');
      await memory.writeBucketSettings(...write);
    },
    async revokeSigner(bucket, { isDeletion }) {
      if (cluster.takesIntents) cluster.intents.push({ bucket, isDeletion, token: String(cluster.intents.length) });
      return cluster.takesIntents;
    },
    listRevocations: async () => cluster.intents,
    async completeRevocation(token) {
      cluster.intents = cluster.intents.filter((intent) => intent.token !== token);
    },
  });
  const iam = memoryIam(undefined, wrap);
  for (const UserName of ['alice', 'bob']) await iam.call('CreateUser', { UserName });
  const created = (await iam.call('CreateAccessKey', { UserName: 'alice' }))['AccessKey'] as Result;
  const key = { UserName: 'alice', AccessKeyId: created['AccessKeyId'] as string };
  const isActive = async (): Promise<boolean | undefined> => ownerOfKey(await iam.identities.read(), key.AccessKeyId)?.keys[0]?.isActive;
  cluster.isDown = true;
  return { cluster, iam, key, isActive, revocations: new Revocations(wrap(memoryPrimitives()), iam.identities) };
}

test('a call that an intent cannot stand for fails, and leaves none', async () => {
  const { cluster, iam, key } = await outage();
  assert.match(await iam.refusal('DeleteAccessKey', { ...key, UserName: 'bob' }), /^404 NoSuchEntity/);
  assert.match(await iam.refusal('DeleteAccessKey', key, { principal: 'user bob' }), /^403 AccessDenied/);
  assert.match(await iam.refusal('UpdateAccessKey', { ...key, Status: 'Inactive', Expiration: '2999-01-01T00:00:00Z' }), /^503/);
  cluster.takesIntents = false;
  assert.match(await iam.refusal('DeleteAccessKey', key), /^503 ServiceUnavailable: not stored/);
  assert.deepEqual(cluster.intents, []);
});

test('every call that lists keys shows the revocation', async () => {
  const { cluster, iam, key } = await outage();
  cluster.isDown = false;
  await iam.call('TagUser', { UserName: 'alice', 'Tags.member.1.Key': NAMESPACE_TAG, 'Tags.member.1.Value': 'team' });
  cluster.isDown = true;
  await iam.call('UpdateAccessKey', { ...key, Status: 'Inactive' });
  assert.match(JSON.stringify(await iam.call('ListAccessKeys', { UserName: 'alice' })), /"Status":"Inactive"/);
  assert.match(JSON.stringify(await iam.call('GetAccountAuthorizationDetails', {})), /"Status":"Inactive"/);
  assert.match(JSON.stringify(await iam.call('ListNamespaceUsers', {})), /"HasActiveKeys":"?false/);
});

test('an intent stays until the identities have its change', async () => {
  const { cluster, iam, key, isActive, revocations } = await outage();
  await iam.call('DeleteAccessKey', key);
  await assert.rejects(revocations.maintain(), EngineError);
  assert.deepEqual([cluster.intents.length, await isActive()], [1, true]);
  cluster.isDown = false;
  await revocations.maintain();
  assert.deepEqual([cluster.intents.length, await isActive()], [0, undefined]);
});

test('an activation completes the intents first, and a node that listed them earlier does not undo it', async () => {
  const { cluster, iam, key, isActive, revocations } = await outage();
  await iam.call('UpdateAccessKey', { ...key, Status: 'Inactive' });
  assert.match(await iam.refusal('UpdateAccessKey', { ...key, Status: 'Active' }), /^503/);
  const listed = cluster.intents;
  cluster.isDown = false;
  await iam.call('UpdateAccessKey', { ...key, Status: 'Active' });
  assert.equal(cluster.intents.length, 0);
  cluster.intents = listed;
  await revocations.maintain();
  assert.equal(await isActive(), true);
});

/** The revocation of the key is committed, but has left neither a record nor an intent, as if its node had crashed. */
async function interrupted(kind: 'deletion' | 'deactivation') {
  const state = await outage();
  Object.assign(state.cluster, { commits: true, takesIntents: false });
  const [action, more] = kind === 'deletion' ? ['DeleteAccessKey', {}] : ['UpdateAccessKey', { Status: 'Inactive' }];
  assert.match(await state.iam.refusal(action, { ...state.key, ...more }), /^503.*is stored/);
  Object.assign(state.cluster, { commits: false, takesIntents: true });
  return state;
}

test('the retry of an interrupted deletion revokes that key, and no other', async () => {
  const { cluster, iam, key } = await interrupted('deletion');
  assert.match(await iam.refusal('DeleteAccessKey', { ...key, AccessKeyId: 'A'.repeat(20) }), /^503/);
  assert.match(await iam.refusal('DeleteAccessKey', key), /^404 NoSuchEntity/);
  assert.deepEqual(
    cluster.intents.map(({ bucket }) => bucket.endsWith(key.AccessKeyId)),
    [true],
  );
});

for (const kind of ['deletion', 'deactivation'] as const) {
  test(`an interrupted ${kind} that nobody retries gets one intent, once its takeover has failed`, async () => {
    const { cluster, iam, revocations } = await interrupted(kind);
    await revocations.maintain();
    assert.equal(cluster.intents.length, 0);
    for (let round = 0; round < 6; round += 1) {
      await Promise.allSettled([iam.identities.maintain(() => undefined), revocations.maintain()]);
      await setImmediate();
    }
    assert.equal(cluster.intents.length, 1);
    cluster.isDown = false;
    await revocations.maintain();
    assert.equal(cluster.intents.length, 0);
  });

  test(`an interrupted ${kind} is enforced before ListAccessKeys shows it`, async () => {
    const { cluster, iam } = await interrupted(kind);
    await iam.call('ListAccessKeys', { UserName: 'alice' });
    assert.deepEqual(
      cluster.intents.map(({ isDeletion }) => isDeletion),
      [kind === 'deletion'],
    );
  });
}

test('a takeover that failed during an outage leaves no intent after it, which could undo an activation', async () => {
  const { cluster, iam, revocations } = await interrupted('deactivation');
  await iam.call('GetUser', { UserName: 'alice' });
  cluster.isDown = false;
  await revocations.maintain();
  assert.deepEqual(cluster.intents, []);
});
