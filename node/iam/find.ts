/** Looks up the entities that parameters name, or throws IAM's error for a missing one. */
import { arnOf } from '../identity/arns.ts';
import {
  type AccessKey,
  type Entity,
  type EntityOf,
  entitiesOf,
  findNamed,
  type Group,
  type Holder,
  type HolderKind,
  type Identities,
  type Kind,
  type Policy,
  type Provider,
  type Role,
  type User,
} from '../identity/identities.ts';
import { managedPolicies } from '../identity/managed-policies.ts';
import { IamError } from './errors.ts';
import type { Context } from './operation.ts';

/** What users, groups and roles are called in names of operations and parameters, and in errors. */
export const holderWords = {
  users: { word: 'User', subject: 'user' },
  groups: { word: 'Group', subject: 'group' },
  roles: { word: 'Role', subject: 'role' },
} as const satisfies Record<HolderKind, unknown>;

export function findHolder<K extends HolderKind>(identities: Identities, kind: K, name: string): EntityOf<K> {
  const found = findNamed(entitiesOf(identities, kind), name);
  if (found !== undefined) return found;
  throw new IamError('NoSuchEntity', `The ${holderWords[kind].subject} with name ${name} cannot be found.`);
}

export const findUser = (identities: Identities, name: string): User => findHolder(identities, 'users', name);
export const findGroup = (identities: Identities, name: string): Group => findHolder(identities, 'groups', name);
export const findRole = (identities: Identities, name: string): Role => findHolder(identities, 'roles', name);

export function policyOfArn({ identities, account }: Pick<Context, 'identities' | 'account'>, arn: string): Policy | undefined {
  const name = arn.slice(arn.lastIndexOf('/') + 1);
  const candidates = [findNamed(identities.policies, name), ...managedPolicies.filter((policy) => policy.name === name)];
  return candidates.find((policy) => policy !== undefined && arnOf(account, 'policies', policy) === arn);
}

export function findPolicy(context: Pick<Context, 'identities' | 'account'>, arn: string): Policy {
  const found = policyOfArn(context, arn);
  if (found === undefined) throw new IamError('NoSuchEntity', `Policy ${arn} does not exist or is not attachable.`);
  return found;
}

export function findProvider({ identities, account }: Pick<Context, 'identities' | 'account'>, providerArn: string): Provider {
  const found = findNamed(identities.providers, providerArn.slice(providerArn.indexOf('/') + 1));
  if (found !== undefined && arnOf(account, 'providers', found) === providerArn) return found;
  throw new IamError('NoSuchEntity', `OpenIDConnect Provider not found for arn ${providerArn}`);
}

/** A customer managed policy may have the same name as an AWS managed policy. */
export function uniqueName({ name, id }: Policy): string {
  return `${name} ${id}`;
}

/** A customer managed policy, which may be modified. */
export function findOwnPolicy(context: Pick<Context, 'identities' | 'account'>, arn: string): Policy {
  const policy = findPolicy(context, arn);
  if (!managedPolicies.includes(policy)) return policy;
  throw new IamError('AccessDenied', `${arn} is an AWS managed policy and cannot be modified.`);
}

/** The user whom a parameter names, or the caller if it is absent. */
export function userOrCaller({ identities, caller }: Context, name: string | undefined): User {
  if (name !== undefined) return findUser(identities, name);
  if (caller.kind !== 'user') throw new IamError('ValidationError', 'Must specify userName when calling with non-User credentials');
  return findUser(identities, caller.name);
}

export function findKey(user: User | undefined, id: string): AccessKey {
  const key = user?.keys.find((one) => one.id === id);
  if (key === undefined) throw new IamError('NoSuchEntity', `The Access Key with id ${id} cannot be found`);
  return key;
}

/** An entity that still has policies cannot be deleted. */
export function requireNoPolicies({ inline, attached }: Holder): void {
  if (attached.length > 0) throw new IamError('DeleteConflict', 'Cannot delete entity, must detach all policies first.');
  if (inline.length > 0) throw new IamError('DeleteConflict', 'Cannot delete entity, must delete policies first.');
}

/** Throws if a new name is taken. Names that differ by case alone are the same. */
export function requireFree(identities: Identities, kind: Exclude<Kind, 'providers'>, name: string): void {
  if (findNamed<Entity>(identities[kind], name) === undefined) return;
  if (kind === 'policies')
    throw new IamError('EntityAlreadyExists', `A policy called ${name} already exists. Duplicate names are not allowed.`);
  throw new IamError('EntityAlreadyExists', `${holderWords[kind].word} with name ${name} already exists.`);
}
