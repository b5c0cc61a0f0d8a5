/**
 * Plans the access of all buckets and users of a cluster. Pure.
 *
 * A plan has only the steps that are safe in the observed state, whichever of them fail. The caller applies them, observes and plans again,
 * until none is left. A plan needs no record of earlier steps, so the operator may be killed after any step.
 */
import type { BucketGoal } from './bucket-goal.ts';
import { orderChanges } from './order.ts';
import { planBuckets } from './planned-buckets.ts';
import { arnsOfTakenNames, planUsers } from './planned-users.ts';
import type { Step, Stored, Wanted } from './state.ts';
import { chooseSteps } from './steps.ts';
import { judgeUser, type UserVerdict } from './verdict.ts';

export type Plan = {
  /** In the order revoke, deny, allow. */
  readonly steps: readonly Step[];
  /** Those whose policy the resource manages, by name. */
  readonly buckets: ReadonlyMap<string, BucketGoal>;
  /** Those who exist and belong to their resource, by name. */
  readonly users: ReadonlyMap<string, UserVerdict>;
};

export function planAccess(wanted: Wanted, stored: Stored): Plan {
  const { home } = wanted;
  // Buckets come first, because one whose policy is not in effect limits what its users may gain.
  const buckets = planBuckets(wanted.buckets, { stored, takenArns: arnsOfTakenNames(wanted.users, stored) });
  const users = planUsers(wanted.users, { stored, home, frozen: buckets.frozen, undenied: buckets.undenied });
  const policies = [...buckets.changingPolicies, ...users.flatMap((user) => user.changingPolicies)];
  const changes = orderChanges(policies);
  const verdicts = new Map(users.map((user) => [user.wanted.name, judgeUser(user, { changes, stored, home })]));
  const steps = chooseSteps({ wanted, stored, users, verdicts, policies, changes });
  return { steps, buckets: buckets.goals, users: verdicts };
}
