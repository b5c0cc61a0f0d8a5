/** A node's copy of the identities is a committed snapshot, however far it lags and whatever is written while it reads. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { findNamed, type Identities, withEntity, withoutEntity } from '../../../node/identity/identities.ts';
import type { IdentityStore } from '../../../node/identity/identity-store.ts';
import { memoryPrimitives } from '../s3/memory-primitives.ts';
import { dump, employee, hire, storeOver } from './store-fixture.ts';

/** Runs `work` once, after the first read of this setting has taken effect and before its answer arrives. Other reads wait for it. */
function duringRead(memory: Primitives, setting: string, work: () => Promise<unknown>): Primitives {
  let done: Promise<unknown> | undefined;
  let isFirst = true;
  const readBucketSettings: Primitives['readBucketSettings'] = async (bucket, name) => {
    if (name !== setting) return await memory.readBucketSettings(bucket, name);
    const reading = isFirst ? memory.readBucketSettings(bucket, name) : undefined;
    isFirst = false;
    done ??= reading?.then(work);
    await done;
    return await (reading ?? memory.readBucketSettings(bucket, name));
  };
  return { ...memory, readBucketSettings };
}

/** One change of all users, and the checkpoint that follows it. */
async function tagAll(store: IdentityStore, value: string): Promise<void> {
  const tags = [{ key: 'round', value }];
  await store.change((known) => ({
    identities: [...known.users.byId.values()].reduce((next, user) => withEntity(next, 'users', { ...user, tags }), known),
  }));
  await store.change((known) => ({ identities: withEntity(known, 'users', { ...employee(known.users.byId.size), tags }) }));
}

const roundsIn = ({ users }: Identities): readonly unknown[] => [...new Set([...users.byId.values()].map(({ tags }) => tags[0]?.value))];

test('a checkpoint in the middle of a load does not show half a change', async () => {
  const memory = memoryPrimitives();
  const writer = storeOver(memory);
  await hire(writer, 200);
  await tagAll(writer, 'first');
  const reader = storeOver(duringRead(memory, 'page', () => tagAll(writer, 'second')));
  assert.deepEqual(roundsIn(await reader.read()), ['second']);
});

test('a call does not share a read that began before it', async () => {
  const memory = memoryPrimitives();
  const writer = storeOver(memory);
  await hire(writer, 1);
  let late: Promise<Identities> | undefined;
  const reader: IdentityStore = storeOver(
    duringRead(memory, 'identities', async () => {
      await hire(writer, 2);
      late = reader.read();
      await setImmediate();
    }),
  );
  assert.deepEqual([(await reader.read()).users.byId.size, (await late)?.users.byId.size], [1, 2]);
});

test('a lagging node follows users that grow, shrink, move between pages and are deleted', async () => {
  const anyStep = fc.record({ user: fc.nat({ max: 7 }), bytes: fc.constantFrom(-1, 0, 6000, 15_000, 30_000), lag: fc.nat({ max: 3 }) });
  const property = fc.property(fc.array(anyStep, { minLength: 30, maxLength: 40 }), async (steps) => {
    const memory = memoryPrimitives();
    const [writer, follower] = [storeOver(memory), storeOver(memory)];
    for (const { user, bytes, lag } of steps) {
      const { identities } = await writer.change((known) => {
        const found = findNamed(known.users, `user-${user}`) ?? { ...employee(user), keys: [] };
        if (bytes < 0) return { identities: withoutEntity(known, 'users', found) };
        return { identities: withEntity(known, 'users', { ...found, tags: [{ key: 'padding', value: 'x'.repeat(bytes) }] }) };
      });
      if (lag === 0) assert.deepEqual(dump(await follower.read()), dump(identities));
    }
  });
  await fc.assert(property, { numRuns: 20, seed: 1, endOnFailure: true });
});
