/**
 * Whatever several nodes change at once, and wherever one of them dies: the records by which the data plane judges say what the identities
 * say, and never go back to old rights.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { makeAccessKeys, randomLetters } from '../../../node/config/access-keys.ts';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { type Identities, nobody, type User, withEntity } from '../../../node/identity/identities.ts';
import { decodeDocument, encodeDocument, noDocument, signersOf } from '../../../node/identity/identity-document.ts';
import { IdentitiesFullError, IdentityStore } from '../../../node/identity/identity-store.ts';
import { type MemoryBucket, memoryPrimitives } from '../s3/memory-primitives.ts';
import { anyBursts, anyLife, NodesByTurns } from './nodes-by-turns.ts';
import { anyChanges, apply, type Change, firstChanges } from './random-changes.ts';

type Buckets = Map<string, MemoryBucket>;

const HIDDEN = '.openlake.';

const only = (users: readonly User[]): Identities => users.reduce((known, user) => withEntity(known, 'users', user), nobody);

/** Texts of the records that give rights, by name, without the line that says when they were written. */
function rightsIn(buckets: Buckets): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const [name, { settings }] of buckets) {
    const text = settings.get('signer')?.text.replace(/^as-of \d+\n/, '') ?? '';
    if (text !== '') found.set(name.slice(HIDDEN.length), text);
  }
  return found;
}

function rightsOf(identities: Identities): ReadonlyMap<string, string> {
  return new Map([...signersOf(identities)].flatMap(([name, parts]) => (parts.length === 0 ? [] : [[name, parts.join('')]])));
}

/** The change that a record follows from. */
const changeOf = (text: string | undefined): number => Number(/^as-of (\d+)/.exec(text ?? '')?.[1] ?? 0);

/** Refuses a record that is older than the one in its place. */
function withoutReturn(primitives: Primitives): Primitives {
  return {
    ...primitives,
    writeBucketSettings: async (bucket, name, text, condition) => {
      const before = changeOf((await primitives.readBucketSettings(bucket, name))?.text);
      await primitives.writeBucketSettings(bucket, name, text, condition);
      assert.ok(changeOf(text) >= before, `${bucket} went back from change ${before} to ${changeOf(text)}`);
    },
  };
}

const anyLives = fc.tuple(anyLife, anyLife, anyLife);

test('the records follow from the identities, whoever changes them at once and dies over it', async () => {
  let [fresh, changed] = [0, 0];
  const property = fc.asyncProperty(anyChanges, anyLives, anyBursts, async (changes, lives, bursts) => {
    const buckets: Buckets = new Map();
    const primitives = withoutReturn(memoryPrimitives(buckets));
    const turns = new NodesByTurns();
    const checkAnswer = (): void => {
      const text = buckets.get(`${HIDDEN}identities`)?.settings.get('identities')?.text;
      const document = text === undefined ? noDocument : decodeDocument(text);
      // Otherwise another node is about to change them.
      if (document.pending.length === 0) assert.deepEqual(rightsIn(buckets), rightsOf(document), 'in force when the call returns');
    };
    const run = async (own: readonly Change[], store: IdentityStore): Promise<void> => {
      for (const change of own) {
        fresh += 1;
        const number = fresh;
        await store.change((identities) => ({ identities: apply(identities, change, number) }));
        checkAnswer();
        changed += 1;
      }
    };
    await run(firstChanges, new IdentityStore(primitives));
    const runs = changes.map((own, node) => run(own, new IdentityStore(turns.primitivesOf(node, lives[node] ?? lives[0], primitives))));
    const ends = Promise.allSettled(runs);
    await turns.run(bursts);
    for (const end of await ends) {
      if (end.status === 'rejected' && !(end.reason instanceof EngineError && end.reason.code === 'ServiceUnavailable')) throw end.reason;
    }
    assert.deepEqual(rightsOf(await new IdentityStore(primitives).read()), rightsIn(buckets));
  });
  await fc.assert(property, { numRuns: 300 });
  assert.ok(changed > 500, `only ${changed} changes`);
});

test('there is room for 5,000 users with a key each', async () => {
  const anyUser = (_: unknown, number: number): User => {
    const { accessKey, secretKey } = makeAccessKeys();
    const createdMs = 1_767_000_000_000 + number * 1_234_567;
    const keys = [{ id: accessKey, secret: secretKey, isActive: true, createdMs }];
    const entity = { id: `AIDA${randomLetters(17)}`, name: `user-${randomLetters(5)}`, path: '/', createdMs };
    return { ...entity, inline: [], attached: [], tags: [], keys, groups: [] };
  };
  const users = Array.from({ length: 5000 }, anyUser);
  const bytes = encodeDocument({ ...noDocument, ...only(users) }).length;
  assert.ok(bytes < 1 << 20, `they take ${bytes} bytes`);
  const store = new IdentityStore(memoryPrimitives());
  const tooMany = store.change(() => ({ identities: only(Array.from({ length: 15_000 }, anyUser)) }));
  await assert.rejects(tooMany, IdentitiesFullError);
  assert.equal((await store.read()).users.byId.size, 0);
});

test('records that an older node wrote are written again', async () => {
  const buckets: Buckets = new Map();
  const primitives = memoryPrimitives(buckets);
  const keys = [{ id: 'AKIAOLD', secret: 's', isActive: true, createdMs: 0 }];
  const alice: User = { id: 'AIDA1', name: 'alice', path: '/', createdMs: 0, inline: [], attached: [], tags: [], keys, groups: [] };
  await new IdentityStore(primitives).change(() => ({ identities: only([alice]) }));
  const setting = (name: string): Promise<{ readonly text: string } | undefined> =>
    primitives.readBucketSettings(HIDDEN + name, name === 'identities' ? name : 'signer');
  const now = await setting('key.AKIAOLD');
  const document = decodeDocument((await setting('identities'))?.text ?? '');
  // It counts its change, and knows nothing of what else there is to note.
  const { change } = document;
  await primitives.writeBucketSettings(`${HIDDEN}identities`, 'identities', encodeDocument({ ...document, change: change + 1 }));
  await primitives.writeBucketSettings(`${HIDDEN}key.AKIAOLD`, 'signer', `as-of ${change + 1}\nuser alice\nsecret s\n`);
  assert.deepEqual([...(await new IdentityStore(primitives).read()).users.byId.values()], [alice]);
  assert.equal((await setting('key.AKIAOLD'))?.text, now?.text.replace(/^as-of \d+/, `as-of ${change + 1}`));
});

test('a deleted key is revoked even if the bucket of its record cannot be deleted', async () => {
  const buckets: Buckets = new Map();
  const store = new IdentityStore({ ...memoryPrimitives(buckets), deleteBucket: async () => false });
  const keys = [{ id: 'AKIAONE', secret: 'secret', isActive: true, createdMs: 0 }];
  const user: User = { id: 'AIDAONE', name: 'alice', path: '/', createdMs: 0, inline: [], attached: [], tags: [], groups: [], keys };
  await store.change(() => ({ identities: only([user]) }));
  assert.equal(rightsIn(buckets).size, 1);
  await store.change(() => ({ identities: nobody }));
  assert.equal(rightsIn(buckets).size, 0);
});
