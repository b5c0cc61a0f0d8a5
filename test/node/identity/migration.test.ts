/** The single document of cluster version 2: it stays readable for nodes of that version until it is migrated, and not afterwards. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { type User, withoutEntity } from '../../../node/identity/identities.ts';
import { IdentitiesFullError } from '../../../node/identity/store/capacity.ts';
import { memoryPrimitives } from '../s3/memory-primitives.ts';
import {
  type Buckets,
  changeStaff,
  changeUser,
  dump,
  employee,
  HIDDEN,
  hire,
  inlinePolicy,
  maintainAWhile,
  recordText,
  rethrow,
  rootText,
  STAFF,
  staleRecords,
  storeOver,
} from './store-fixture.ts';

type Document = {
  readonly users: readonly User[];
  readonly change: number;
  readonly recorded: number;
  readonly pending: readonly string[];
};

/** As nodes of cluster version 2 do it. */
const decode = (text: string): Document => JSON.parse(inflateRawSync(Buffer.from(text, 'base64')).toString()) as Document;
const encode = (document: object): string => deflateRawSync(JSON.stringify(document)).toString('base64');

function cluster(): { readonly buckets: Buckets; readonly memory: Primitives; readonly mixed: Primitives } {
  const buckets: Buckets = new Map();
  const memory = memoryPrimitives(buckets);
  return { buckets, memory, mixed: { ...memory, clusterVersion: async () => 2 } };
}

async function store(memory: Primitives, [bucket, setting]: readonly [string, string], text: string): Promise<void> {
  await memory.createBucket(HIDDEN + bucket).catch(() => undefined);
  await memory.writeBucketSettings(HIDDEN + bucket, setting, text);
}

const DOCUMENT = ['identities', 'identities'] as const;

test('beside older nodes, changes go to the single document, and theirs are seen', async () => {
  const { buckets, memory, mixed } = cluster();
  const node = storeOver(mixed);
  await hire(node, 3);
  await maintainAWhile(node);
  const document = decode(rootText(buckets));
  assert.deepEqual([document.users.length, document.pending, document.recorded], [3, [], document.change]);

  // An older node deletes a user, and crashes before it has written the record.
  const [gone, ...users] = document.users;
  const change = document.change + 1;
  await store(memory, DOCUMENT, encode({ ...document, users, change, recorded: change, pending: [`key.${gone?.keys[0]?.id}`] }));
  assert.equal((await node.read()).users.byId.size, 2);
  await maintainAWhile(node);
  assert.deepEqual([staleRecords(buckets, await node.read()), decode(rootText(buckets)).pending], [[], []]);
});

test('a document that older nodes have filled still takes revocations, and after the migration more users', async () => {
  const { buckets, memory, mixed } = cluster();
  const all = Array.from({ length: 12_000 }, (_, number) => employee(number));
  const textOf = (count: number): string => encode({ users: all.slice(0, count), groups: [STAFF], change: 1, recorded: 1, pending: [] });
  let count = 10_000;
  for (let step = 0; step < 3; step += 1) count = Math.floor((count * (1 << 20)) / textOf(count).length);
  while (textOf(count).length > 1 << 20) count -= 1;
  await store(memory, DOCUMENT, textOf(count));
  for (const { keys } of all.slice(0, count)) await store(memory, [`key.${keys[0]?.id}`, 'signer'], 'as-of 1\nuser stale\n');

  const node = storeOver(mixed);
  await assert.rejects(hire(node, count + 1), IdentitiesFullError);
  await changeStaff(node, [inlinePolicy('none', 'Deny')]);
  await changeUser(node, 'user-0', ({ keys }) => ({ keys: keys.map((key) => ({ ...key, isActive: false })) }));
  assert.deepEqual(staleRecords(buckets, await node.read()), []);

  await hire(storeOver(memory), count + 500);
  assert.equal((await node.read()).users.byId.size, count + 500);
});

test('the migration survives a crash at every write, revokes orphaned keys, and locks older nodes out', async () => {
  for (let writes = 0, isComplete = false; !isComplete; writes += 1) {
    const { buckets, memory, mixed } = cluster();
    await hire(storeOver(mixed), 150);
    await changeStaff(storeOver(mixed), []);
    const expected = dump(await storeOver(mixed).read());
    await store(memory, ['key.AKIAORPHAN', 'signer'], 'as-of 1\nuser gone\nsecret s\nallow\naction *\nresource *\n');
    await store(memory, ['key.AKIABEINGCREATED', 'signer'], 'as-of 0\n');

    let left = writes;
    const writeBucketSettings: Primitives['writeBucketSettings'] = async (...words) => {
      left -= 1;
      if (left < 0) throw new EngineError('ServiceUnavailable', 'crashed');
      await memory.writeBucketSettings(...words);
    };
    await storeOver({ ...memory, writeBucketSettings }).maintain(rethrow);
    isComplete = left >= 0;
    assert.deepEqual(dump(await storeOver(mixed).read()), expected);

    // The bucket of the orphan holds an object, which is why it was left behind.
    await maintainAWhile(storeOver({ ...memory, deleteBucket: async () => false }));
    const migrated = await storeOver(mixed).read();
    assert.deepEqual([dump(migrated), staleRecords(buckets, migrated)], [expected, []]);
    assert.equal(recordText(buckets, 'key.AKIABEINGCREATED'), 'as-of 0\n');
    assert.throws(() => decode(rootText(buckets)), /invalid block type/);
  }
});

test('a change after the migration also completes a revocation that the document had pending', async () => {
  const { buckets, memory } = cluster();
  const user = { ...employee(0), keys: [], groups: [] };
  await store(memory, ['key.AKIADELETED', 'signer'], 'as-of 1\nuser user-0\nsecret s\nallow\naction *\nresource *\n');
  await store(memory, DOCUMENT, encode({ users: [user], change: 2, recorded: 2, pending: ['key.AKIADELETED'] }));
  const node = storeOver(memory);
  await node.change((known) => ({ identities: withoutEntity(known, 'users', user) }));
  assert.deepEqual(staleRecords(buckets, await node.read()), []);
});
