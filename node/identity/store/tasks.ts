/** The signer records that a change has yet to write. A task is committed together with its change, so any node can complete it. */
import { isDeepStrictEqual } from 'node:util';
import {
  countHolders,
  countMembers,
  type Difference,
  findById,
  type Holder,
  type Identities,
  listHolders,
  listMembers,
  type Role,
  type User,
} from '../identities.ts';
import { defaultVersion, policyById, recordsOf, signerOf } from '../signers.ts';

export type Task = {
  /** The id of the changed entity, or the name of a task that concerns many. */
  readonly subject: string;
  /** The task is complete when all its records derive from this change or a later one. */
  readonly change: number;
  /**
   * Their names; or those of the `members` of a group or the `holders` of a managed policy, which take no space however many they are; or the
   * `orphans` that earlier releases left behind for deleted access keys.
   */
  readonly records: readonly string[] | 'members' | 'holders' | 'orphans';
  /**
   * Ids of groups and managed policies whose statements the records may still contain, although their own tasks no longer cover them, and
   * of deleted users whose sessions the records may still accept.
   */
  readonly sources?: readonly string[];
  /** The subject is no longer found under its previous name. */
  readonly isRename?: boolean;
  /** The records up to this name are written. */
  readonly after?: string;
  /** Incremented by the node that runs the task, so that no other node takes it over. */
  readonly heartbeat?: number;
};

export function keyOfTask({ subject, change }: Task): string {
  return `${subject} ${change}`;
}

/** One step from a snapshot of the identities to the next. */
export type Transition = {
  readonly change: number;
  readonly before: Identities;
  readonly after: Identities;
  readonly differences: readonly Difference[];
};

/** The pending tasks after a change. A new task for a group or a policy covers the records of an older one, and replaces it. */
export function withTasksOf(pending: readonly Task[], transition: Transition): readonly Task[] {
  const added = transition.differences.flatMap((difference): readonly Task[] => {
    const records = recordsToWrite(difference, transition);
    if (records.length === 0) return [];
    const { id, before, after } = difference;
    const sources = [...new Set([...sourcesOf(difference, transition.before, pending), ...endedUsersOf(difference)])];
    const isRename = before !== undefined && after !== undefined && before.name !== after.name;
    return [{ subject: id, change: transition.change, records, ...(sources.length > 0 && { sources }), ...(isRename && { isRename }) }];
  });
  const replaced = new Set(added.filter(({ records }) => typeof records === 'string').map(({ subject }) => subject));
  return [...pending.filter(({ subject }) => !replaced.has(subject)), ...added];
}

function recordsToWrite({ kind, id, before, after }: Difference, transition: Transition): Task['records'] {
  switch (kind) {
    case 'users':
    case 'roles': {
      const names = [...new Set([...recordsOf(before), ...recordsOf(after)])];
      // The unfinished task of a group or policy that the entity leaves no longer covers its records.
      if (!isDeepStrictEqual(linksOf(before), linksOf(after))) return names;
      return names.filter((name) => !isDeepStrictEqual(signerOf(transition.before, name), signerOf(transition.after, name)));
    }
    case 'groups':
      return countMembers(transition.after, id) === 0 || isDeepStrictEqual(policiesOf(before), policiesOf(after)) ? [] : 'members';
    case 'policies':
      return countHolders(transition.after, id) === 0 || isDeepStrictEqual(defaultVersion(before), defaultVersion(after)) ? [] : 'holders';
    default:
      return [];
  }
}

function sourcesOf({ kind, id, before, after }: Difference, identities: Identities, pending: readonly Task[]): readonly string[] {
  if (before === undefined || kind === 'policies' || kind === 'providers') return [];
  const detachedFrom = (group: string): readonly string[] =>
    pending.flatMap(({ subject, sources = [] }) => (subject === group ? sources : []));
  if (kind === 'groups') return [...before.attached.filter((policy) => after?.attached.includes(policy) !== true), ...detachedFrom(id)];
  const keepsRecords = recordsOf(before).every((name) => recordsOf(after).includes(name));
  if (keepsRecords && isDeepStrictEqual(linksOf(before), linksOf(after))) return [];
  const ofGroup = (group: string): readonly string[] => [
    group,
    ...(findById(identities.groups, group)?.attached ?? []),
    ...detachedFrom(group),
  ];
  return [...before.attached, ...(kind === 'users' ? before.groups.flatMap(ofGroup) : [])];
}

function endedUsersOf({ kind, before, after }: Difference): readonly string[] {
  return kind === 'roles' ? Object.keys(after?.deletedUsers ?? {}).filter((id) => before?.deletedUsers?.[id] === undefined) : [];
}

/** Whether a task has yet to enforce a change of this entity. Undefined matches any entity or key that was deleted or renamed. */
export function concerns(
  { subject, records, sources = [], isRename = false }: Task,
  id: string | undefined,
  identities: Identities,
): boolean {
  if (id !== undefined) return subject === id || sources.includes(id);
  const isDeleted = (source: string): boolean => (findById(identities.groups, source) ?? policyById(identities, source)) === undefined;
  return (
    isRename || sources.some(isDeleted) || (typeof records !== 'string' && records.some((name) => signerOf(identities, name) === undefined))
  );
}

function linksOf(entity: (Holder & Partial<Pick<User, 'groups'>>) | undefined): unknown {
  return [entity?.groups, entity?.attached];
}

function policiesOf(group: Holder | undefined): unknown {
  return [group?.inline, group?.attached];
}

/** The names of the records that a task has yet to write, in order. Those of orphans have to be listed from the drives instead. */
export function remainingRecords({ subject, records, after = '' }: Task, identities: Identities): readonly string[] {
  const names = typeof records === 'string' ? signersOf(subject, records, identities).flatMap(recordsOf) : records;
  return [...new Set(names)].filter((name) => name > after).toSorted();
}

function signersOf(subject: string, records: Task['records'], identities: Identities): readonly (User | Role)[] {
  if (records === 'members') return [...listMembers(identities, subject)];
  const of = { policyId: subject };
  const members = [...listHolders(identities, 'groups', of)].flatMap(({ id }) => Array.from(listMembers(identities, id)));
  return [...members, ...listHolders(identities, 'users', of), ...listHolders(identities, 'roles', of)];
}
