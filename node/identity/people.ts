/**
 * Binds the users and roles that a bucket policy or trust policy names to their unique ids, as AWS does. A policy then follows a rename, and
 * does not apply to a new user or role that gets an old name (docs/internals/decisions/0037-authorization.md).
 */
import { type Name, parseName, replacePrincipals } from '../policy/principals.ts';
import type { Who } from '../policy/statement.ts';
import { arnOf, sessionArn } from './arns.ts';
import { type Entities, findById, findByLegacyName, findNamed, type Identities, legacyNameOf, type Role, type User } from './identities.ts';

/** A user, a role, or one session of a role. */
export type Person = {
  /** The unique id; for a session, the role's and the session name after a colon, as in `aws:userid`. */
  readonly id: string;
  readonly arn: string;
  /** As the compiled statements name it. */
  readonly who: Who;
};

/** Unique ids, by the principal as the policy spells it. */
export type Bindings = Readonly<Record<string, string>>;

type Directory = { readonly identities: Identities; readonly account: string };

/** Who has this name now. */
export function findPrincipal(directory: Directory, wanted: Name): Person | undefined {
  if (wanted.kind === 'id') return personOf(directory, wanted.name);
  const entities: Entities<User | Role> = wanted.kind === 'user' ? directory.identities.users : directory.identities.roles;
  const found = findNamed(entities, wanted.name);
  if (found?.name !== wanted.name) return undefined;
  if (wanted.kind === 'session') return personOf(directory, `${found.id}:${wanted.session}`);
  return found.path === wanted.path ? personOf(directory, found.id) : undefined;
}

function personOf({ identities, account }: Directory, id: string): Person | undefined {
  const [entityId, session] = id.split(':');
  const [user, role] = [findById(identities.users, id), findById(identities.roles, entityId)];
  if (user !== undefined) return { id, arn: arnOf(account, 'users', user), who: `user ${user.name}` };
  if (role === undefined) return undefined;
  if (session === undefined) return { id, arn: arnOf(account, 'roles', role), who: `role ${role.name}` };
  return { id, arn: sessionArn(account, role.name, session), who: `role ${role.name}/${session}` };
}

/** The unique id to which a principal of a stored policy is bound. Undefined if it is not a user or role. */
export function boundId(directory: Directory, principal: string, bindings: Bindings): string | undefined {
  if (Object.hasOwn(bindings, principal)) return bindings[principal];
  const { identities, account } = directory;
  const wanted = parseName(principal, account);
  if (wanted === undefined || wanted.kind === 'id') return wanted && personOf(directory, wanted.name)?.id;
  if (wanted.kind !== 'session') return findByLegacyName(identities, `${wanted.kind}s`, wanted.path + wanted.name)?.id;
  // Roles cannot be renamed.
  const role = findNamed(identities.roles, wanted.name);
  return role === undefined || legacyNameOf(role) === '' ? undefined : findPrincipal(directory, wanted)?.id;
}

/** A stored policy with the current ARN of each user and role, or with its unique id once it is deleted. */
export function withCurrentPrincipals(directory: Directory, document: string, bindings: Bindings): string {
  return replacePrincipals(document, (principal) => {
    const wanted = parseName(principal, directory.account);
    if (wanted === undefined || wanted.kind === 'id') return principal;
    const id = boundId(directory, principal, bindings);
    if (id !== undefined) return personOf(directory, id)?.arn ?? id;
    // The policy has no bindings, and its principal is gone. It must not appear to name the new holder of the ARN.
    return findPrincipal(directory, wanted) === undefined ? principal : `${wanted.kind === 'user' ? 'AIDA' : 'AROA'}${'0'.repeat(17)}`;
  });
}

/** The fields of a new user or role, or of `before` when it is renamed, that keep policies without bindings on the identities they meant. */
export function legacyFields(before?: User): Pick<User, 'legacyName'> {
  return { legacyName: before === undefined ? '' : legacyNameOf(before) };
}
