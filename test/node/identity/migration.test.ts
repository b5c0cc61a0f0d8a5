/** The single document of cluster version 2: it is read as it is, and migrated before the first change. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { type User, withoutEntity } from '../../../node/identity/identities.ts';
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
  storeAsDocument,
  storeOver,
} from './store-fixture.ts';

type Document = {
  readonly users: readonly User[];
  readonly change: number;
  readonly recorded: number;
  readonly pending: readonly string[];
};

/** The encoding of the document. */
const decode = (text: string): Document => JSON.parse(inflateRawSync(Buffer.from(text, 'base64')).toString()) as Document;
const encode = (document: object): string => deflateRawSync(JSON.stringify(document)).toString('base64');

function cluster(): { readonly buckets: Buckets; readonly memory: Primitives } {
  const buckets: Buckets = new Map();
  const memory = memoryPrimitives(buckets);
  return { buckets, memory };
}

async function store(memory: Primitives, [bucket, setting]: readonly [string, string], text: string): Promise<void> {
  await memory.createBucket(HIDDEN + bucket).catch(() => undefined);
  await memory.writeBucketSettings(HIDDEN + bucket, setting, text);
}

const DOCUMENT = ['identities', 'identities'] as const;

test('a full document takes revocations, and more users', async () => {
  const { buckets, memory } = cluster();
  const all = Array.from({ length: 12_000 }, (_, number) => employee(number));
  const textOf = (count: number): string => encode({ users: all.slice(0, count), groups: [STAFF], change: 1, recorded: 1, pending: [] });
  let count = 10_000;
  for (let step = 0; step < 3; step += 1) count = Math.floor((count * (1 << 20)) / textOf(count).length);
  while (textOf(count).length > 1 << 20) count -= 1;
  await store(memory, DOCUMENT, textOf(count));
  for (const { keys } of all.slice(0, count)) await store(memory, [`key.${keys[0]?.id}`, 'signer'], 'as-of 1\nuser stale\n');

  const node = storeOver(memory);
  await changeStaff(node, [inlinePolicy('none', 'Deny')]);
  await changeUser(node, 'user-0', ({ keys }) => ({ keys: keys.map((key) => ({ ...key, isActive: false })) }));
  assert.deepEqual(staleRecords(buckets, await node.read()), []);

  await hire(storeOver(memory), count + 500);
  assert.equal((await node.read()).users.byId.size, count + 500);
});

test('the migration survives a crash at every write, and revokes orphaned keys', async () => {
  for (let writes = 0, isComplete = false; !isComplete; writes += 1) {
    const { buckets, memory } = cluster();
    await hire(storeOver(memory), 150);
    await changeStaff(storeOver(memory), []);
    await storeAsDocument(buckets, memory);
    const expected = dump(await storeOver(memory).read());
    await store(memory, ['key.AKIAORPHAN', 'signer'], 'as-of 1\nuser gone\nsecret s\nallow\naction *\nresource *\n');
    await store(memory, ['key.AKIABEINGCREATED', 'signer'], 'as-of 0\n');

    let left = writes;
    const writeBucketSettings: Primitives['writeBucketSettings'] = async (...words) => {
      left -= 1;
      if (left < 0) throw new EngineError('ServiceUnavailable', 'crashed');
      await memory.writeBucketSettings(...words);
    };
    await storeOver({ ...memory, writeBucketSettings })
      .maintain(rethrow)
      .catch((error: unknown) => assert.ok(left < 0, String(error)));
    isComplete = left >= 0;
    assert.deepEqual(dump(await storeOver(memory).read()), expected);

    // The bucket of the orphan holds an object, which is why it was left behind.
    await maintainAWhile(storeOver({ ...memory, deleteBucket: async () => false }));
    const migrated = await storeOver(memory).read();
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

test('while the migration fails, the document is read, and a change fails without touching it', async () => {
  const { buckets, memory } = cluster();
  await hire(storeOver(memory), 3);
  await storeAsDocument(buckets, memory);
  const document = rootText(buckets);
  const node = storeOver({ ...memory, createBucket: () => Promise.reject(new EngineError('InsufficientStorage', 'full')) });
  await assert.rejects(changeStaff(node, []), { code: 'InsufficientStorage' });
  assert.deepEqual([(await node.read()).users.byId.size, rootText(buckets)], [3, document]);
});
