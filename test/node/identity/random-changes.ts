/** Random changes of identities, for tests. Names and numbers come from small sets, so that changes meet each other. */
import * as fc from 'fast-check';
import {
  countMembers,
  type EntityOf,
  entitiesOf,
  findNamed,
  type Holder,
  type HolderKind,
  type Identities,
  listEntities,
  type PolicyText,
  withEntity,
  withoutEntity,
} from '../../../node/identity/identities.ts';

/** Something to do to the entity of a number. */
export type Change = { readonly what: keyof typeof changes; readonly who: number; readonly whom: number };

/** `fresh` is another number each time. */
type Place = { readonly identities: Identities; readonly who: number; readonly whom: number; readonly fresh: number };

const entity = (place: Place, name: string): Holder => {
  return { id: `id${place.fresh}`, name: `${name}${place.who}`, path: '/', createdMs: 0, inline: [], attached: [] };
};
/** Sizes vary so much that a few changes fill the log, and move entities between pages. */
const policyText = (fresh: number): PolicyText => ({
  document: '{}'.padEnd([2, 5000, 14_000, 30_000][fresh % 4] ?? 0),
  statements: `allow\naction s3:a${fresh}\nresource *\n`,
});

function edit<K extends HolderKind>(
  { identities, who }: Place,
  kind: K,
  change: (entity: EntityOf<K>) => Partial<EntityOf<K>>,
): Identities {
  const found: EntityOf<K> | undefined = findNamed(entitiesOf(identities, kind), `${kind}${who}`);
  return found === undefined ? identities : withEntity(identities, kind, { ...found, ...change(found) });
}

function remove({ identities, who }: Place, kind: HolderKind): Identities {
  const found: Holder | undefined = findNamed<Holder>(identities[kind], `${kind}${who}`);
  return found === undefined ? identities : withoutEntity(identities, kind, found);
}

const ownPolicy = (place: Place, kind: HolderKind): Identities =>
  edit(place, kind, () => ({ inline: [{ name: 'own', ...policyText(place.fresh) }] }));

const isThere = ({ identities, who }: Place, kind: HolderKind): boolean =>
  findNamed<Holder>(identities[kind], `${kind}${who}`) !== undefined;

const changes = {
  newUser: (place: Place) =>
    isThere(place, 'users')
      ? place.identities
      : withEntity(place.identities, 'users', { ...entity(place, 'users'), tags: [], keys: [], groups: [] }),
  newGroup: (place: Place) =>
    isThere(place, 'groups') ? place.identities : withEntity(place.identities, 'groups', entity(place, 'groups')),
  newRole: (place: Place) =>
    isThere(place, 'roles')
      ? place.identities
      : withEntity(place.identities, 'roles', { ...entity(place, 'roles'), tags: [], description: '', trust: '{}', sessionSeconds: 3600 }),
  newPolicy: ({ identities, who, fresh }: Place) => {
    const common = { id: `policy${who}`, name: `policy${who}`, path: '/', createdMs: 0, tags: [], description: '' };
    const versions = [{ ...policyText(fresh), number: 1, createdMs: 0 }];
    return withEntity(identities, 'policies', { ...common, versions, newest: 1, current: 1 });
  },
  newKey: (place: Place) =>
    edit(place, 'users', ({ keys }) => ({
      keys: [...keys, { id: `KEY${place.fresh}`, secret: `secret${place.fresh}`, isActive: true, createdMs: 0 }],
    })),
  switchKeys: (place: Place) => edit(place, 'users', ({ keys }) => ({ keys: keys.map((key) => ({ ...key, isActive: !key.isActive })) })),
  dropKey: (place: Place) => edit(place, 'users', ({ keys }) => ({ keys: keys.slice(1) })),
  join: (place: Place) =>
    edit(place, 'users', () => ({ groups: [...listEntities(place.identities, 'groups')].slice(0, place.whom).map(({ id }) => id) })),
  attach: (place: Place) => edit(place, 'groups', () => ({ attached: [`policy${place.whom}`] })),
  renameUser: (place: Place) => {
    const other = { ...place, who: place.whom };
    return isThere(other, 'users') ? place.identities : edit(place, 'users', () => ({ name: `users${place.whom}` }));
  },
  userLimit: (place: Place) => edit(place, 'users', () => ({ rateLimits: { Administrator: { requestsPerSecond: 1 + place.whom } } })),
  userPolicy: (place: Place) => ownPolicy(place, 'users'),
  groupPolicy: (place: Place) => ownPolicy(place, 'groups'),
  rolePolicy: (place: Place) => ownPolicy(place, 'roles'),
  dropUser: (place: Place) => remove(place, 'users'),
  dropGroup: (place: Place) => {
    const id = findNamed(place.identities.groups, `groups${place.who}`)?.id ?? '';
    return countMembers(place.identities, id) > 0 ? place.identities : remove(place, 'groups');
  },
  dropRole: (place: Place) => remove(place, 'roles'),
} as const satisfies Record<string, (place: Place) => Identities>;

const names = Object.keys(changes) as (keyof typeof changes)[];

const RIVALS: readonly (readonly Change['what'][])[] = [
  ['newRole', 'dropRole'],
  ['userLimit', 'userPolicy', 'switchKeys'],
  ['groupPolicy', 'join', 'attach', 'newPolicy'],
  ['userPolicy', 'groupPolicy', 'rolePolicy', 'renameUser', 'newUser'],
];

const anyKinds = fc.oneof(fc.subarray(names, { minLength: 2, maxLength: 6 }), fc.constantFrom(...RIVALS));

/** For each node, changes of few kinds, so that they undo each other. */
export const anyChanges: fc.Arbitrary<readonly (readonly Change[])[]> = anyKinds.chain((some) => {
  const change = fc.record({ what: fc.constantFrom(...some), who: fc.nat({ max: 1 }), whom: fc.nat({ max: 2 }) });
  return fc.array(fc.array(change, { maxLength: 8 }), { minLength: 1, maxLength: 3 });
});

/** One user with a key in a group, and a role. */
export const firstChanges: readonly Change[] = (['newUser', 'newKey', 'newGroup', 'join', 'newRole'] as const).map((what) => {
  return { what, who: 0, whom: 1 };
});

export function apply(identities: Identities, { what, ...who }: Change, fresh: number): Identities {
  return changes[what]({ identities, ...who, fresh });
}
