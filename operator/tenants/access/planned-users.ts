/** The goal of each user's inline policies, and which of these have yet to change. Pure. */
import { documentOf, isAllow, statementsOf, userStatementsOf } from '../../../node/policy/json-statements.ts';
import { DENY_ALL } from './end-access.ts';
import type { ChangingPolicy, Holder, Stored, StoredUser, WantedUser } from './state.ts';
import { type GoalContext, type UserGoal, userGoal } from './user-goal.ts';

export type PlannedUser = {
  readonly wanted: WantedUser;
  readonly own: StoredUser;
  readonly goal: UserGoal;
  readonly changingPolicies: readonly ChangingPolicy[];
};

/** The ARNs of users who have the name of an OpenLakeUser, but are not theirs. */
export function arnsOfTakenNames(users: readonly WantedUser[], stored: Stored): readonly string[] {
  return users.flatMap(({ name, namespace }) => {
    const found = stored.users.get(name);
    return found !== undefined && found.namespace !== namespace ? [found.arn] : [];
  });
}

/** Those who exist and belong to their resource. */
export function planUsers(users: readonly WantedUser[], context: GoalContext): readonly PlannedUser[] {
  const { stored } = context;
  return users.flatMap((wanted) => {
    const own = stored.users.get(wanted.name);
    if (own?.namespace !== wanted.namespace || wanted.standing === 'unknown') return [];
    const goal = losesAllGrants(wanted, stored) ? withoutGrants(own) : userGoal(wanted, context);
    return [{ wanted, own, goal, changingPolicies: changingPoliciesOf({ wanted, own, goal }, stored) }];
  });
}

/** A closed user keeps their grants behind the lockout, unless nodes have rejected that. */
function losesAllGrants({ name, standing }: WantedUser, { refusals }: Stored): boolean {
  if (standing === 'closed') return refusals.get(`user/${name}`)?.has(DENY_ALL) === true;
  return standing === 'deleted' || standing === 'orphan';
}

function withoutGrants({ policies }: StoredUser): UserGoal {
  const documents = new Map<string, string>();
  for (const [name, text] of policies) {
    if (!statementsOf(text).some(isAllow)) continue;
    const denials = userStatementsOf(text).filter((statement) => !isAllow(statement));
    documents.set(name, documentOf(denials));
  }
  return { documents, problems: [], held: [] };
}

function changingPoliciesOf({ wanted, own, goal }: Omit<PlannedUser, 'changingPolicies'>, { failures }: Stored): readonly ChangingPolicy[] {
  const holder: Holder = `user/${wanted.name}`;
  return [...goal.documents].flatMap(([policyName, document]) => {
    const present = own.policies.get(policyName) ?? '';
    if (document === present) return [];
    return {
      holder,
      name: wanted.name,
      policyName,
      userArn: own.arn,
      present,
      document,
      stored: userStatementsOf(present),
      goal: userStatementsOf(document),
      hasFailed: failures.has(holder),
    };
  });
}
