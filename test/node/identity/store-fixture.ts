/** Identity stores over one memory, with the cost of what they do, and ways to look at what they have stored. */
import { setImmediate } from 'node:timers/promises';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { entitiesOf, findNamed, type Group, type Identities, KINDS, type User, withEntity } from '../../../node/identity/identities.ts';
import { IdentityStore } from '../../../node/identity/identity-store.ts';
import { policyText } from '../../../node/identity/managed-policies.ts';
import { recordsOf, signerOf, signerText } from '../../../node/identity/signers.ts';
import { HiddenSettings, pack } from '../../../node/identity/store/hidden-settings.ts';
import { Replica } from '../../../node/identity/store/replica.ts';
import { ROOT } from '../../../node/identity/store/root.ts';
import { makeAccessKeys, randomLetters } from '../../../node/names/access-keys.ts';
import type { MemoryBucket } from '../s3/memory-primitives.ts';

export type Buckets = Map<string, MemoryBucket>;

export const HIDDEN = '.openlake.';

export function storeOver(primitives: Primitives, limitBytes?: number): IdentityStore {
  return new IdentityStore(primitives, { backOff: () => Promise.resolve(), ...(limitBytes === undefined ? {} : { limitBytes }) });
}

export function rootText(buckets: Buckets): string {
  return buckets.get(`${HIDDEN}identities`)?.settings.get('identities')?.text ?? '';
}

/** Replaces the root and its pages by the single document of cluster version 2, with the same identities. */
export async function storeAsDocument(buckets: Buckets, primitives: Primitives): Promise<void> {
  const { change, identities } = await new Replica(new HiddenSettings(primitives)).read();
  const lists = Object.fromEntries(KINDS.map((kind) => [kind, [...entitiesOf(identities, kind).byId.values()]]));
  for (const name of buckets.keys()) if (name.startsWith(`${HIDDEN}${ROOT.bucket}.`)) buckets.delete(name);
  await primitives.writeBucketSettings(HIDDEN + ROOT.bucket, ROOT.setting, pack({ ...lists, change, recorded: change, pending: [] }));
}

export function recordText(buckets: Buckets, name: string): string | undefined {
  return buckets.get(HIDDEN + name)?.settings.get('signer')?.text;
}

export function withoutMark(text: string): string {
  return text.replace(/^access-mark \d+\n/m, '');
}

/** All entities as plain data. */
export function dump(identities: Identities): unknown {
  return JSON.parse(JSON.stringify(KINDS.map((kind) => [...entitiesOf(identities, kind).byId.values()])));
}

export function recordNames({ users, roles }: Identities): readonly string[] {
  return [...users.byId.values(), ...roles.byId.values()].flatMap(recordsOf);
}

/** For background work that must not fail. */
export function rethrow(error: unknown): never {
  throw error;
}

/** Enough rounds of background work to take over a task, complete it and drop it. */
export async function maintainAWhile(store: IdentityStore): Promise<void> {
  for (let round = 0; round < 5; round += 1) {
    await store.maintain(rethrow);
    await setImmediate();
  }
}

/** The records that differ from what the identities say, or that grant something to a key or role that does not exist. */
export function staleRecords(buckets: Buckets, identities: Identities): readonly string[] {
  const stored = [...buckets.keys()].map((name) => name.slice(HIDDEN.length)).filter((name) => /^(key|role)\./.test(name));
  return [...new Set([...stored, ...recordNames(identities)])].filter((name) => {
    const text = withoutMark(recordText(buckets, name) ?? signerText(0, undefined)).replace(/as-of \d+/, 'as-of 0');
    return text !== signerText(0, signerOf(identities, name));
  });
}

export function inlinePolicy(name: string, Effect: 'Allow' | 'Deny'): Group['inline'][number] {
  return { name, ...policyText(JSON.stringify({ Version: '2012-10-17', Statement: { Effect, Action: 's3:*', Resource: '*' } })) };
}

export const STAFF: Group = {
  id: 'AGPASTAFF',
  name: 'staff',
  path: '/',
  createdMs: 0,
  inline: [inlinePolicy('all', 'Allow')],
  attached: [],
};

export function newKey(createdMs: number): User['keys'][number] {
  const { accessKey, secretKey } = makeAccessKeys();
  return { id: accessKey, secret: secretKey, isActive: true, createdMs };
}

/** `user-NUMBER`, with one key, in the group `staff`. */
export function employee(number: number): User {
  const createdMs = 1_767_000_000_000 + number * 1_234_567;
  const entity = { id: `AIDA${randomLetters(17)}`, name: `user-${number}`, path: '/', createdMs };
  return { ...entity, inline: [], attached: [], tags: [], keys: [newKey(createdMs)], groups: [STAFF.id] };
}

/** Adds employees until there are `count`. */
export async function hire(store: IdentityStore, count: number, atOnce = 500): Promise<void> {
  for (let size = (await store.read()).users.byId.size; size < count; size += atOnce) {
    const users = Array.from({ length: Math.min(atOnce, count - size) }, (_, index) => employee(size + index));
    await store.change((known) => ({
      identities: users.reduce((next, user) => withEntity(next, 'users', user), withEntity(known, 'groups', STAFF)),
    }));
  }
}

export async function changeUser(store: IdentityStore, name: string, edit: (user: User) => Partial<User>): Promise<void> {
  await store.change((known) => {
    const user = findNamed(known.users, name);
    if (user === undefined) throw new Error(`there is no user ${name}`);
    return { identities: withEntity(known, 'users', { ...user, ...edit(user) }) };
  });
}

export async function changeStaff(store: IdentityStore, inline: Group['inline']): Promise<void> {
  await store.change(
    (known) => ({ identities: withEntity(known, 'groups', { ...STAFF, inline }) }),
    () => STAFF.id,
  );
}

export type Cost = { reads: number; writes: number; bytes: number };

/** `costOf` counts the calls of `primitives` during some work. */
export function metered(inner: Primitives): {
  readonly primitives: Primitives;
  readonly costOf: (work: () => Promise<unknown>) => Promise<Cost>;
} {
  let cost: Cost = { reads: 0, writes: 0, bytes: 0 };
  const primitives: Primitives = {
    ...inner,
    readBucketSettings: async (bucket, name) => {
      cost.reads += 1;
      const found = await inner.readBucketSettings(bucket, name);
      cost.bytes += found?.text.length ?? 0;
      return found;
    },
    writeBucketSettings: async (bucket, name, text, condition) => {
      cost.writes += 1;
      cost.bytes += text?.length ?? 0;
      await inner.writeBucketSettings(bucket, name, text, condition);
    },
  };
  const costOf = async (work: () => Promise<unknown>): Promise<Cost> => {
    cost = { reads: 0, writes: 0, bytes: 0 };
    await work();
    return { ...cost };
  };
  return { primitives, costOf };
}
