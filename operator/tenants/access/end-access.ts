/** The steps that end a user's keys, lock the user out or delete them. They wait for no policy. Pure. */
import { LOCKOUT_POLICY } from '../../../node/names/namespace-protocol.ts';
import type { Step, StoredUser, WantedUser } from './state.ts';

/** The document of the lockout. */
export const DENY_ALL: string = JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Deny', Action: '*', Resource: '*' }] });

/** Keys end first, as that also works while an erasure set is down, or the cluster has no room for another policy. */
export function endAccess(user: WantedUser, own: StoredUser): readonly Step[] {
  const { name, namespace, standing, expiredKey } = user;
  const revocation = { holder: `user/${name}`, name, phase: 'revoke' } as const;
  const steps: Step[] = [];

  const endedKeys = own.keys.filter(({ id }) => standing === 'deleted' || id === expiredKey).map(({ id }) => id);
  if (endedKeys.length > 0) steps.push({ ...revocation, kind: 'deleteKeys', keys: endedKeys });
  else if (standing === 'deleted' && !outlivesResource(own)) steps.push({ ...revocation, kind: 'deleteUser', namespace });

  // Otherwise a later resource of the name, which may be another team's, would give these keys its permissions for a grace period.
  const activeKeys = own.keys.filter(({ isActive }) => isActive).map(({ id }) => id);
  if (standing === 'orphan' && activeKeys.length > 0) steps.push({ ...revocation, kind: 'deactivateKeys', keys: activeKeys });

  if (needsLockout(user, own) && !own.policies.has(LOCKOUT_POLICY))
    steps.push({ ...revocation, kind: 'userPolicy', policyName: LOCKOUT_POLICY, document: DENY_ALL });
  return steps;
}

/** Policies of buckets and roles can name a user who stays, and an administrator can attach others, so it is not enough to remove ours. */
function needsLockout({ standing }: WantedUser, own: StoredUser): boolean {
  return standing === 'closed' || standing === 'orphan' || (standing === 'deleted' && outlivesResource(own));
}

/** A new user of the name would not have the limit that an administrator has set by a command. */
export function outlivesResource({ rateLimits }: StoredUser): boolean {
  return rateLimits?.Administrator !== undefined;
}
