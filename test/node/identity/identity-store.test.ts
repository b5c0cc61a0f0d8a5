/** What reads and changes of identities cost, how large changes are completed, and what still works at the size limit. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { findNamed, type User, withEntity } from '../../../node/identity/identities.ts';
import { KeyUses } from '../../../node/identity/key-uses.ts';
import { managedPolicies, policyText } from '../../../node/identity/managed-policies.ts';
import { revokeBucket } from '../../../node/identity/namespace-users.ts';
import { IdentitiesFullError } from '../../../node/identity/store/capacity.ts';
import { pack } from '../../../node/identity/store/hidden-settings.ts';
import { BUCKETS_POLICY } from '../../../node/names/namespace-protocol.ts';
import { memoryPrimitives } from '../s3/memory-primitives.ts';
import {
  type Buckets,
  type Cost,
  changeStaff,
  changeUser,
  dump,
  employee,
  HIDDEN,
  hire,
  inlinePolicy,
  maintainAWhile,
  metered,
  newKey,
  recordText,
  rethrow,
  rootText,
  staleRecords,
  storeOver,
} from './store-fixture.ts';

const DENY = inlinePolicy('none', 'Deny');
const deactivated = ({ keys }: User): Partial<User> => ({ keys: keys.map((key) => ({ ...key, isActive: false })) });
const unavailable = (): Promise<never> => Promise.reject(new EngineError('ServiceUnavailable', 'down'));

async function company(users: number): Promise<{ readonly buckets: Buckets; readonly memory: Primitives }> {
  const buckets: Buckets = new Map();
  const memory = memoryPrimitives(buckets);
  const store = storeOver(memory);
  await hire(store, users);
  await store.maintain(rethrow);
  return { buckets, memory };
}

/** `intercept` runs before each write of a signer record. */
function beforeRecords(memory: Primitives, intercept: (bucket: string) => Promise<void>): Primitives {
  return {
    ...memory,
    writeBucketSettings: async (bucket, name, text, condition) => {
      if (name === 'signer') await intercept(bucket);
      await memory.writeBucketSettings(bucket, name, text, condition);
    },
  };
}

test('a new key costs a bounded number of calls and bytes, and 2,000 concurrent reads cost one, with 100 users and with 20,000', async () => {
  const KEYS = 100;
  const costs: Cost[] = [];
  for (const users of [100, 20_000]) {
    const { buckets, memory } = await company(users);
    const { primitives, costOf } = metered(memory);
    const [store, other] = [storeOver(primitives), storeOver(primitives)];
    await Promise.all([store.read(), other.read()]);
    const addKeys = async (): Promise<void> => {
      // Spread over all pages, which is the worst case for checkpoints.
      for (let index = 0; index < KEYS; index += 1) {
        await changeUser(store, `user-${(index * users) / KEYS}`, ({ keys }) => ({ keys: [...keys, newKey(0)] }));
      }
    };
    costs.push(await costOf(addKeys));
    await other.read();
    await changeUser(store, 'user-1', deactivated);
    const burst = await costOf(() => Promise.all(Array.from({ length: 2000 }, () => other.read())));
    assert.deepEqual([burst.reads, burst.writes], [1, 0]);
    assert.ok(burst.bytes < 16_000, `the root has ${burst.bytes} bytes`);
    const loaded = await storeOver(memory).read();
    assert.deepEqual([loaded.users.byId.size, staleRecords(buckets, loaded)], [users, []]);
    assert.deepEqual(dump(loaded), dump(await other.read()));
  }
  // The root, the record, and at most one page.
  for (const { reads, writes, bytes } of costs) {
    assert.ok(reads <= 3.1 * KEYS && writes <= 3.1 * KEYS && bytes < 20_000 * KEYS, JSON.stringify(costs));
  }
});

test('concurrent changes on one node share writes of the root, and fail individually', async () => {
  const { primitives, costOf } = metered((await company(50)).memory);
  const store = storeOver(primitives);
  await store.change((identities) => ({ identities }));
  let results: PromiseSettledResult<void>[] = [];
  const { writes } = await costOf(async () => {
    results = await Promise.allSettled(Array.from({ length: 51 }, (_, index) => changeUser(store, `user-${50 - index}`, deactivated)));
  });
  assert.deepEqual(
    results.map(({ status }) => status),
    ['rejected', ...Array.from({ length: 50 }, () => 'fulfilled')],
  );
  assert.ok(writes <= 50 + 2, `${writes} writes`);
});

test('a write of the root with an unknown outcome is applied exactly once, whether or not it took effect', async () => {
  for (const [tookEffect, isOvertaken] of [
    [true, true],
    [true, false],
    [false, true],
    [false, false],
  ]) {
    const { memory } = await company(2);
    let isFirst = true;
    const writeBucketSettings: Primitives['writeBucketSettings'] = async (...words) => {
      if (!isFirst) return await memory.writeBucketSettings(...words);
      isFirst = false;
      if (tookEffect === true) await memory.writeBucketSettings(...words);
      if (isOvertaken === true) await changeUser(storeOver(memory), 'user-1', deactivated);
      return await unavailable();
    };
    const store = storeOver({ ...memory, writeBucketSettings });
    await changeUser(store, 'user-0', ({ path }) => ({ path: `${path}moved/` }));
    const { users } = await store.read();
    assert.deepEqual([findNamed(users, 'user-0')?.path, findNamed(users, 'user-1')?.keys[0]?.isActive], ['/moved/', !isOvertaken]);
  }
});

test('a change of a large group stalls no other change, and another node resumes it where its node crashed', async () => {
  const { buckets, memory } = await company(5000);
  const { promise: crash, reject } = Promise.withResolvers<void>();
  let written = 0;
  const writer = storeOver(beforeRecords(memory, async () => ((written += 1) > 3000 ? await crash : undefined)));
  const change = changeStaff(writer, [DENY]);
  const isStuck = (): boolean => written > 3000;
  while (!isStuck()) await setImmediate();

  const { primitives, costOf } = metered(memory);
  const other = storeOver(primitives);
  assert.equal((await costOf(() => other.read((known) => findNamed(known.groups, 'staff')?.id))).writes, 0);
  assert.ok((await costOf(() => changeUser(other, 'user-7', deactivated))).writes <= 3);
  for (let round = 0; round < 5; round += 1) {
    await writer.maintain(rethrow);
    assert.ok((await costOf(() => other.maintain(rethrow).then(() => setImmediate()))).writes <= 1, 'a live task was taken over');
  }

  reject(new EngineError('ServiceUnavailable', 'down'));
  await assert.rejects(change, /the change is stored, but not yet enforced/);
  const { reads } = await costOf(() => maintainAWhile(other));
  assert.ok(reads < 2100, `${reads} reads for 2,000 remaining records`);
  assert.deepEqual(staleRecords(buckets, await other.read()), []);
});

test('a change of a group survives transient errors, and a record that cannot be written does not protect the others', async () => {
  const { buckets, memory } = await company(200);
  let calls = 0;
  await changeStaff(storeOver(beforeRecords(memory, async () => ((calls += 1) % 10 < 2 ? await unavailable() : undefined))), []);
  const identities = await storeOver(memory).read();
  assert.deepEqual(staleRecords(buckets, identities), []);

  const stuck = `key.${findNamed(identities.users, 'user-5')?.keys[0]?.id}`;
  const store = storeOver(beforeRecords(memory, async (bucket) => (bucket === HIDDEN + stuck ? await unavailable() : undefined)));
  await assert.rejects(changeStaff(store, [DENY]), { code: 'ServiceUnavailable' });
  assert.deepEqual(staleRecords(buckets, await store.read()), [stuck]);
  // The retry changes nothing, and still succeeds only when the change is enforced.
  await assert.rejects(changeStaff(store, [DENY]), { code: 'ServiceUnavailable' });
  await changeStaff(storeOver(memory), [DENY]);
  assert.deepEqual(staleRecords(buckets, await store.read()), []);
});

test('after a crash, a retry that finds the key gone revokes it, and so does a read of its user', async () => {
  const { buckets, memory } = await company(3);
  const [crashing, other] = [storeOver(beforeRecords(memory, unavailable)), storeOver(memory)];
  await assert.rejects(changeUser(crashing, 'user-0', () => ({ keys: [] })));
  assert.equal(staleRecords(buckets, await other.read()).length, 1);
  await assert.rejects(
    other.change(() => assert.fail('no such key')),
    /no such key/,
  );
  assert.deepEqual(staleRecords(buckets, await other.read()), []);

  await assert.rejects(changeUser(crashing, 'user-1', deactivated));
  const { id } = findNamed((await other.read()).users, 'user-1') ?? {};
  // Where nothing can be written, the read still answers.
  assert.equal(staleRecords(buckets, await crashing.read(() => id)).length, 1);
  assert.deepEqual(staleRecords(buckets, await other.read(() => id)), []);
});

test('a retry of the revocation of a bucket succeeds only when that is enforced', async () => {
  const { buckets, memory } = await company(1);
  const [failing, other] = [storeOver(beforeRecords(memory, unavailable)), storeOver(memory)];
  const document = JSON.stringify({ Statement: { Effect: 'Allow', Action: 's3:*', Resource: 'arn:aws:s3:::models/*' } });
  await changeUser(other, 'user-0', () => ({ inline: [{ name: BUCKETS_POLICY, ...policyText(document) }] }));
  const move = { bucket: 'models', namespace: 'next' };
  await assert.rejects(revokeBucket(failing, move), { code: 'ServiceUnavailable' });
  await assert.rejects(revokeBucket(failing, move), { code: 'ServiceUnavailable' });
  await revokeBucket(other, move);
  assert.deepEqual(staleRecords(buckets, await other.read()), []);
});

test('a user who leaves a group is not missed by the unfinished change of that group', async () => {
  const { buckets, memory } = await company(1);
  await assert.rejects(changeStaff(storeOver(beforeRecords(memory, unavailable)), []));
  const other = storeOver(memory);
  await changeUser(other, 'user-0', () => ({ groups: [] }));
  assert.deepEqual(staleRecords(buckets, await other.read()), []);
});

test('a deleted key is revoked even if the bucket of its record cannot be deleted', async () => {
  const { buckets, memory } = await company(2);
  await changeUser(storeOver({ ...memory, deleteBucket: async () => false }), 'user-0', () => ({ keys: [] }));
  await changeUser(storeOver({ ...memory, deleteBucket: unavailable }), 'user-1', () => ({ keys: [] }));
  assert.deepEqual(staleRecords(buckets, await storeOver(memory).read()), []);
});

test('at the size limit, additions are refused and everything that removes or restricts succeeds', async () => {
  const { buckets, memory } = await company(100);
  const store = storeOver(memory, 20_000);
  const addUser = (): Promise<unknown> => store.change((known) => ({ identities: withEntity(known, 'users', employee(100)) }));
  for (const addition of [
    addUser,
    () => changeUser(store, 'user-0', ({ keys }) => ({ keys: [...keys, newKey(0)] })),
    () => changeUser(store, 'user-0', () => ({ tags: [{ key: 'a', value: 'b' }] })),
    () => changeUser(store, 'user-0', () => ({ inline: [inlinePolicy('more', 'Allow')] })),
  ]) {
    await assert.rejects(addition(), IdentitiesFullError);
  }
  // Far beyond the limit, and in one batch with an addition.
  const batch = await Promise.allSettled([addUser(), addUser(), changeUser(store, 'user-0', deactivated)]);
  assert.deepEqual(
    batch.map(({ status }) => status),
    ['rejected', 'rejected', 'fulfilled'],
  );
  await changeUser(store, 'user-1', ({ keys }) => ({ keys: keys.map((key) => ({ ...key, expiresMs: 1_800_000_000_000 })) }));
  await changeUser(store, 'user-2', () => ({ attached: managedPolicies.slice(0, 1).map(({ id }) => id) }));
  await changeStaff(store, []);

  const atLimit = storeOver(memory, JSON.stringify(dump(await store.read())).length - 1000);
  await assert.rejects(hire(atLimit, 101), IdentitiesFullError);
  await changeUser(atLimit, 'user-3', () => ({ inline: [DENY] }));
  await changeStaff(atLimit, [DENY]);
  assert.deepEqual(staleRecords(buckets, await store.read()), []);
});

test('a user who has grown to the largest size can still be locked out, and oversized policies grant nothing', async () => {
  const { buckets, memory } = await company(2);
  const store = storeOver(memory);
  for (let bytes = 1 << 19; bytes > 0; bytes >>= 1) {
    const incompressible = { ...DENY, name: `p${bytes}`, document: randomBytes(bytes).toString('base64') };
    const grow = changeUser(store, 'user-0', ({ inline }) => ({ inline: [...inline, incompressible] }));
    await grow.catch((error: unknown) => assert.ok(error instanceof IdentitiesFullError));
  }
  await changeUser(store, 'user-1', () => ({ tags: [{ key: 'a', value: randomBytes(2000).toString('base64') }] }));
  await changeUser(store, 'user-0', deactivated);
  assert.deepEqual(staleRecords(buckets, await store.read()), []);

  await changeStaff(store, [{ ...DENY, statements: DENY.statements.repeat(50_000) }]);
  const key = findNamed((await store.read()).users, 'user-1')?.keys[0];
  assert.match(recordText(buckets, `key.${key?.id}`) ?? '', /^as-of \d+\n$/);
});

test('a key whose bucket cannot be created does not fail a revocation in the same batch', async () => {
  for (const code of ['InsufficientStorage', 'ServiceUnavailable'] as const) {
    const { buckets, memory } = await company(3);
    const store = storeOver({ ...memory, createBucket: () => Promise.reject(new EngineError(code, '')) });
    const addKey = (key = newKey(0)): Promise<void> => changeUser(store, 'user-0', ({ keys }) => ({ keys: [...keys, key] }));
    const results = await Promise.allSettled([addKey(), addKey(), changeUser(store, 'user-1', deactivated), addKey()]);
    const outcomes = results.map((result) => (result.status === 'rejected' ? (result.reason as EngineError).code : 'done'));
    assert.deepEqual(outcomes, [code, code, 'done', code]);
    const identities = await store.read();
    assert.deepEqual([staleRecords(buckets, identities), findNamed(identities.users, 'user-0')?.keys.length], [[], 1]);
  }
});

test('on a full store, a change that makes the root too large does not fail a revocation in the same batch', async () => {
  const { buckets, memory } = await company(3);
  const writeBucketSettings: Primitives['writeBucketSettings'] = async (bucket, name, text = '', condition) => {
    if (text.length > rootText(buckets).length + 4096) throw new EngineError('InsufficientStorage', '');
    await memory.writeBucketSettings(bucket, name, text, condition);
  };
  const store = storeOver({ ...memory, writeBucketSettings });
  const inline = [{ ...DENY, document: randomBytes(8000).toString('base64') }];
  const grow = (): Promise<void> => changeUser(store, 'user-0', () => ({ inline }));
  const results = await Promise.allSettled([grow(), grow(), changeUser(store, 'user-1', deactivated)]);
  assert.deepEqual(
    results.map(({ status }) => status),
    ['rejected', 'rejected', 'fulfilled'],
  );
});

test('the last use of one key among 20,000 is read and written in a small shard, and older entries stay readable', async () => {
  const memory = memoryPrimitives();
  const use = { atSeconds: 10_000, service: 's3', region: 'here' };
  await memory.createBucket(`${HIDDEN}uses`);
  await memory.writeBucketSettings(`${HIDDEN}uses`, 'uses', pack([['AKIAOLD', use]]));
  const { primitives, costOf } = metered(memory);
  const uses = new KeyUses(primitives);
  const keys = Array.from({ length: 20_000 }, () => newKey(0).id);
  const all = await costOf(() => Promise.all(keys.map((key) => uses.note(key, use))));
  assert.ok(all.writes < 300, `${all.writes} writes`);
  assert.deepEqual([await uses.read('AKIAOLD'), await uses.read(keys[7] ?? ''), await uses.read('AKIANEVER')], [use, use, undefined]);
  const later = { ...use, atSeconds: 20_000 };
  const one = await costOf(async () => {
    await uses.note('AKIAOLD', later);
    assert.deepEqual(await uses.read('AKIAOLD'), later);
  });
  assert.ok(one.bytes < 10_000, `${one.bytes} bytes`);
});
