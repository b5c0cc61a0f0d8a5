/**
 * The users, groups, roles, policies and OpenID providers of a cluster, and their relationships. They form one AWS account, whose root user
 * has the credentials in the configuration.
 */
import type { RateLimits } from '../text/rate-limit.ts';
import { SortedMap } from './sorted-map.ts';

/** A policy's source, and its compiled statements for the data plane (`node/policy`). */
export type PolicyText = { readonly document: string; readonly statements: string };

export type Tag = { readonly key: string; readonly value: string };

/** What users, groups, roles and policies have in common. */
export type Entity = {
  /** Never changes, and is never used again. */
  readonly id: string;
  readonly name: string;
  /** `/`, or folders like `/staff/berlin/`. */
  readonly path: string;
  readonly createdMs: number;
};

/** An entity that can have policies. */
export type Holder = Entity & {
  /** Policies of its own, by name. */
  readonly inline: readonly (PolicyText & { readonly name: string })[];
  /** Ids of policies that many can have. */
  readonly attached: readonly string[];
};

export type AccessKey = {
  readonly id: string;
  readonly secret: string;
  readonly isActive: boolean;
  readonly createdMs: number;
  /** When the key expires, truncated to seconds. Absent: never. */
  readonly expiresMs?: number | undefined;
  /** The tokens of the intents that have deactivated it (revocations.ts). */
  readonly revocations?: readonly string[];
};

/** A user or a role, which bucket policies and trust policies can name. */
type Principal = Holder & {
  /**
   * The path and name by which policies without bindings (people.ts) refer to it. Absent: its current ones. Empty: it is newer than all such
   * policies.
   */
  readonly legacyName?: string;
  /** Absent: it has none. */
  readonly rateLimits?: RateLimits;
};

export type User = Principal & {
  readonly tags: readonly Tag[];
  readonly keys: readonly AccessKey[];
  /** Ids. */
  readonly groups: readonly string[];
  /** The ids of the roles of which they have begun a session (role-sessions.ts). */
  readonly assumedRoles?: readonly string[];
};

export type Group = Holder;

export type Role = Principal & {
  readonly tags: readonly Tag[];
  readonly description: string;
  /** The trust policy, which defines who may assume the role. */
  readonly trust: string;
  /** The unique ids of the principals in `trust`. */
  readonly trustBindings?: Readonly<Record<string, string>>;
  /** The maximum session duration. */
  readonly sessionSeconds: number;
  /** The users whose sessions of this role have ended: the time of their deletion in milliseconds, by id. */
  readonly deletedUsers?: Readonly<Record<string, number>>;
};

export type PolicyVersion = PolicyText & { readonly number: number; readonly createdMs: number };

export type Policy = Entity & {
  readonly tags: readonly Tag[];
  readonly description: string;
  /** From the oldest to the newest. */
  readonly versions: readonly PolicyVersion[];
  /** The highest number that a version ever had. */
  readonly newest: number;
  /** The number of the version that counts. */
  readonly current: number;
};

/** An OpenID provider. Its name is its URL without `https://`. */
export type Provider = Entity & {
  readonly tags: readonly Tag[];
  /** For whom its tokens have to be. */
  readonly clientIds: readonly string[];
  /** SHA-1 thumbprints (40 hex digits) of the certificates to trust if the provider has no public CA. */
  readonly thumbprints: readonly string[];
};

type EntityTypes = {
  readonly users: User;
  readonly groups: Group;
  readonly roles: Role;
  readonly policies: Policy;
  readonly providers: Provider;
};

export type Kind = keyof EntityTypes;
export type HolderKind = Exclude<Kind, 'policies' | 'providers'>;
export type EntityOf<K extends Kind> = EntityTypes[K];

export const KINDS = ['users', 'groups', 'roles', 'policies', 'providers'] as const satisfies readonly Kind[];

/** The entities of one kind. */
export type Entities<One extends Entity> = {
  readonly kind: Kind;
  readonly byId: SortedMap<One>;
  /** Ids, by `nameKey`. */
  readonly byName: SortedMap<string>;
};

/** An immutable snapshot. Lookups and edits take O(log n). */
export type Identities = { readonly [K in Kind]: Entities<EntityOf<K>> } & {
  /** The secondary indexes: ids, by the keys of `indexKeys`. */
  readonly index: SortedMap<string>;
};

const noEntities = <One extends Entity>(kind: Kind): Entities<One> => ({ kind, byId: SortedMap.empty(), byName: SortedMap.empty() });

export const nobody: Identities = {
  users: noEntities('users'),
  groups: noEntities('groups'),
  roles: noEntities('roles'),
  policies: noEntities('policies'),
  providers: noEntities('providers'),
  index: SortedMap.empty(),
};

/** Names are case-insensitive, except those of providers, which are URLs. */
function nameKey(kind: Kind, name: string): string {
  return kind === 'providers' ? name : name.toLowerCase();
}

/** Key prefixes of the secondary indexes. Ids, names and paths contain no spaces. */
const prefixes = {
  key: (accessKey: string) => `key ${accessKey}`,
  legacy: (kind: Kind, legacyName: string) => `legacy ${kind} ${legacyName}`,
  members: (groupId: string) => `member ${groupId} `,
  holders: (policyId: string, kind?: Kind) => `holder ${policyId} ${kind === undefined ? '' : `${kind} `}`,
  folder: (kind: Kind, folder: string) => `folder ${kind} ${folder} `,
} as const;

function indexKeys(
  kind: Kind,
  entity: (Entity & Partial<Pick<User, 'keys' | 'groups' | 'attached' | 'legacyName'>>) | undefined,
): readonly string[] {
  if (entity === undefined) return [];
  const { name, path, keys = [], groups = [], attached = [], legacyName = '' } = entity;
  const folders = [...path.matchAll(/(?<!^)\//g)].map(({ index }) => path.slice(0, index + 1));
  const lists = [
    ...groups.map(prefixes.members),
    ...attached.map((id) => prefixes.holders(id, kind)),
    ...folders.map((folder) => prefixes.folder(kind, folder)),
  ];
  const legacy = legacyName === '' ? [] : [prefixes.legacy(kind, legacyName)];
  return [...legacy, ...keys.map(({ id }) => prefixes.key(id)), ...lists.map((prefix) => prefix + nameKey(kind, name))];
}

export function entitiesOf<K extends Kind>(identities: Identities, kind: K): Entities<EntityOf<K>> {
  return identities[kind] as Entities<EntityOf<K>>;
}

export function findById<One extends Entity>({ byId }: Entities<One>, id: string | undefined): One | undefined {
  return id === undefined ? undefined : byId.get(id);
}

export function findNamed<One extends Entity>(entities: Entities<One>, name: string): One | undefined {
  return findById(entities, entities.byName.get(nameKey(entities.kind, name)));
}

export function ownerOfKey({ users, index }: Identities, accessKey: string): User | undefined {
  return findById(users, index.get(prefixes.key(accessKey)));
}

export function legacyNameOf({ path, name, legacyName = path + name }: Principal): string {
  return legacyName;
}

export function findByLegacyName(identities: Identities, kind: 'users' | 'roles', legacyName: string): Principal | undefined {
  const entities: Entities<Principal> = identities[kind];
  const renamed = findById(entities, identities.index.get(prefixes.legacy(kind, legacyName)));
  const found = renamed ?? findNamed(entities, legacyName.slice(legacyName.lastIndexOf('/') + 1));
  return found !== undefined && legacyNameOf(found) === legacyName ? found : undefined;
}

/** The lists below are lazy and ordered by name, ignoring case. They begin at the name `from`. */
type Range = { readonly from?: string | undefined };

function* resolve<One extends Entity>(entities: Entities<One>, ids: Iterable<string>): Generator<One, void> {
  for (const id of ids) {
    const entity = entities.byId.get(id);
    if (entity !== undefined) yield entity;
  }
}

export function* listEntities<K extends Kind>(
  identities: Identities,
  kind: K,
  { from = '', pathPrefix = '/' }: Range & { readonly pathPrefix?: string } = {},
): Iterable<EntityOf<K>> {
  const entities = entitiesOf(identities, kind);
  const folder = pathPrefix.slice(0, pathPrefix.lastIndexOf('/') + 1);
  const start = nameKey(kind, from);
  const ids = folder === '/' ? entities.byName.values('', start) : identities.index.values(prefixes.folder(kind, folder), start);
  for (const entity of resolve(entities, ids)) if (entity.path.startsWith(pathPrefix)) yield entity;
}

export function listMembers({ users, index }: Identities, groupId: string, { from = '' }: Range = {}): Iterable<User> {
  return resolve(users, index.values(prefixes.members(groupId), nameKey('users', from)));
}

/** The users, groups or roles to which a managed policy is attached. */
export function listHolders<K extends HolderKind>(
  identities: Identities,
  kind: K,
  { policyId, from = '' }: Range & { readonly policyId: string },
): Iterable<EntityOf<K>> {
  return resolve(entitiesOf(identities, kind), identities.index.values(prefixes.holders(policyId, kind), nameKey(kind, from)));
}

export function countMembers({ index }: Identities, groupId: string): number {
  return index.count(prefixes.members(groupId));
}

export function countHolders({ index }: Identities, policyId: string): number {
  return index.count(prefixes.holders(policyId));
}

/** Adds the entity, or replaces the one with its id. */
export function withEntity<K extends Kind>(identities: Identities, kind: K, entity: EntityOf<K>): Identities {
  return replace(identities, kind, entity.id, entity);
}

export function withoutEntity(identities: Identities, kind: Kind, { id }: Pick<Entity, 'id'>): Identities {
  return replace(identities, kind, id, undefined);
}

/** Replaces the policies of one user, group or role. */
export function withPolicies(
  identities: Identities,
  kind: HolderKind,
  { id, ...policies }: Pick<Holder, 'id'> & Partial<Pick<Holder, 'inline' | 'attached'>>,
): Identities {
  const holder = findById(entitiesOf(identities, kind), id);
  return holder === undefined ? identities : withEntity(identities, kind, { ...holder, ...policies });
}

function replace(identities: Identities, kind: Kind, id: string, after: Entity | undefined): Identities {
  const { byId, byName }: Entities<Entity> = identities[kind];
  const before = byId.get(id);
  const names = (entity: Entity | undefined): readonly string[] => (entity === undefined ? [] : [nameKey(kind, entity.name)]);
  const reindex = (map: SortedMap<string>, oldKeys: readonly string[], newKeys: readonly string[]): SortedMap<string> => {
    // A node that catches up applies changes out of order, so another entity may own the name already.
    const obsolete = oldKeys.filter((key) => !newKeys.includes(key) && map.get(key) === id);
    const pruned = obsolete.reduce((rest, key) => rest.without(key), map);
    return newKeys.reduce((next, key) => next.with(key, id), pruned);
  };
  return {
    ...identities,
    [kind]: {
      kind,
      byId: after === undefined ? byId.without(id) : byId.with(id, after),
      byName: reindex(byName, names(before), names(after)),
    },
    index: reindex(identities.index, indexKeys(kind, before), indexKeys(kind, after)),
  };
}

/** An entity that was created, modified or deleted. */
export type Difference = {
  [K in Kind]: { readonly kind: K; readonly id: string; readonly before: EntityOf<K> | undefined; readonly after: EntityOf<K> | undefined };
}[Kind];

/** The cost follows the number of differences if one snapshot was derived from the other. */
export function differences(older: Identities, newer: Identities): readonly Difference[] {
  return KINDS.flatMap((kind) => {
    const changes = entitiesOf(newer, kind).byId.changesSince(entitiesOf(older, kind).byId);
    return [...changes].map(([before, after]) => ({ kind, id: (before ?? after)?.id, before, after }) as Difference);
  });
}
