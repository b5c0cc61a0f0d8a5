/**
 * Ends the role sessions of a deleted user, although no session is stored. Pure.
 *
 * A token names the user who began it, also through a chain of roles, and that user lists the roles that they have assumed. Deleting
 * the user adds their id to these roles, whose signer records then refuse the tokens.
 */
import { findById, type Identities, type Role, type User, withEntity } from './identities.ts';

/** The longest session, and an hour for the skew of clocks. */
const RETAINED_MS = 13 * 3_600_000;

/** The same identities if the user has assumed the role before, so that only their first session needs a write. */
export function withAssumedRole(identities: Identities, user: User, role: Role): Identities {
  const { assumedRoles = [] } = user;
  if (assumedRoles.includes(role.id)) return identities;
  const existing = assumedRoles.filter((id) => findById(identities.roles, id) !== undefined);
  return withEntity(identities, 'users', { ...user, assumedRoles: [...existing, role.id] });
}

/** Also forgets the users who were deleted so long ago that their sessions have expired. */
export function withSessionsEnded(identities: Identities, user: User, nowMs: number): Identities {
  const roles = (user.assumedRoles ?? []).flatMap((id) => findById(identities.roles, id) ?? []);
  return roles.reduce((next, role) => {
    const recent = Object.entries(role.deletedUsers ?? {}).filter(([, deletedMs]) => nowMs - deletedMs < RETAINED_MS);
    return withEntity(next, 'roles', { ...role, deletedUsers: { ...Object.fromEntries(recent), [user.id]: nowMs } });
  }, identities);
}
