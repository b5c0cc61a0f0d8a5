/** What the plan means for one user: whether they may have keys, and what their status says. Pure. */
import { mayConcern } from '../../../node/policy/missing-principals.ts';
import { type Change, isLimit } from './order.ts';
import type { PlannedUser } from './planned-users.ts';
import type { Stored } from './state.ts';
import type { UserGoal } from './user-goal.ts';

export type UserVerdict = Omit<UserGoal, 'documents'> & {
  /** Whether all that limits the user is in effect. */
  readonly mayHaveKeys: boolean;
  /** Whether their policies have yet to change. */
  readonly isWaiting: boolean;
};

/** `changes`: those of all policies that are not in effect yet. */
type Context = { readonly changes: readonly Change[]; readonly stored: Stored; readonly home: string };

export function judgeUser(user: PlannedUser, context: Context): UserVerdict {
  const { documents: _documents, ...shortfalls } = user.goal;
  const lacksLimit = context.changes.some((change) => limitsUser(change, user, context));
  return { ...shortfalls, mayHaveKeys: !lacksLimit, isWaiting: user.changingPolicies.length > 0 };
}

function limitsUser(change: Change, { wanted, own }: PlannedUser, { stored, home }: Context): boolean {
  const { policy, statement, isStuck } = change;
  if (!isLimit(change)) return false;
  if (policy.userArn !== undefined) return policy.userArn === own.arn;
  if (!mayConcern(statement, own.arn)) return false;
  // Another namespace can name any user, so its failure must not keep them from their keys.
  const owner = stored.buckets.get(policy.name)?.namespace;
  return !isStuck || owner === home || owner === wanted.namespace;
}
