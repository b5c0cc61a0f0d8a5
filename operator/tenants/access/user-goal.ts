/**
 * The inline policies that a user is to have. Pure.
 *
 * An invalid policy leaves the previous one in its place, with each new Deny that is valid. Where access must not grow, the user has what
 * both the cluster and the spec grant.
 */
import { BUCKETS_POLICY, bucketArns, LOCKOUT_POLICY, RESOURCE_POLICY_PREFIX } from '../../../node/names/namespace-protocol.ts';
import * as json from '../../../node/policy/json-statements.ts';
import type { Freeze } from './freeze.ts';
import { describeAllows, isGrant } from './kept-allows.ts';
import { type PolicyGoal, policyGoal, type UserPolicies } from './policy-goal.ts';
import type { Refusals, Stored, WantedUser } from './state.ts';
import { isValidStatement, type WantedPolicy, wantedPolicies } from './wanted-policies.ts';

/** Stored by release 0.4.0, which denied a whole bucket in it while that bucket's policy was rejected. */
const WITHHELD_POLICY = `${RESOURCE_POLICY_PREFIX}withheld-buckets`;

export type UserGoal = {
  /** By policy name, for all that are stored or wanted, apart from the lockout. */
  readonly documents: ReadonlyMap<string, string>;
  readonly problems: readonly string[];
  /** The Allows that stay in effect in place of the rejected `spec.policies`. */
  readonly kept?: readonly KeptAllow[];
  /** The frozen buckets on which the user lacks something. */
  readonly held: readonly string[];
};

type KeptAllow = { readonly policy: string; readonly statement: string };

export type GoalContext = {
  readonly stored: Stored;
  readonly home: string;
  /** The buckets to which no grant may grow. */
  readonly frozen: readonly string[];
  /** Those of them whose policy may lack a Deny. */
  readonly undenied: readonly string[];
};

/** By policy name. */
type Goals = ReadonlyMap<string, PolicyGoal>;

export function userGoal(user: WantedUser, context: GoalContext): UserGoal {
  const wanted = wantedPolicies(user, context);
  const policies = pairWithStored(user, wanted, context);
  if (isAsWanted(policies)) return { documents: policies.written, problems: [], held: [] };

  const withheld = stillWithheld(policies, context.undenied);
  const freeze = freezeOf(user, policies, context);
  const first = goalsUnder(freeze, policies, withheld);
  const refusals: Refusals = context.stored.refusals.get(`user/${user.name}`) ?? new Map();
  const refused = findRefused(wanted, first, refusals);
  // Only a refusal can make these the choice.
  const frozen = refusals.size === 0 ? first : goalsUnder({ ...freeze, isTotal: true }, policies, withheld);
  const goals = avoidRefusals({ first, frozen, freezesAll: refused.length > 0 }, policies, refusals);

  const rejected = [...policies.invalid, ...refused];
  const heldByGoals = [...first.values(), ...goals.values()].flatMap(({ held }) => held);
  return {
    documents: new Map([...goals].map(([name, { document }]) => [name, document])),
    problems: rejected.map(({ field, problem }) => `${field}: ${problem}`),
    kept: listKept(rejected, goals),
    held: [...new Set([...withheld, ...heldByGoals])],
  };
}

function pairWithStored(user: WantedUser, wanted: readonly WantedPolicy[], { stored, home }: GoalContext): UserPolicies {
  const present = new Map(stored.users.get(user.name)?.policies);
  present.delete(LOCKOUT_POLICY);
  const written = new Map([...present.keys()].map((name) => [name, '']));
  for (const { name, text } of wanted) written.set(name, text);
  const valid = wanted.filter(({ problem }) => problem === undefined);
  return {
    isHome: user.namespace === home,
    present,
    written,
    invalid: wanted.filter(({ problem }) => problem !== undefined),
    validStatements: valid.flatMap(({ text }) => json.userStatementsOf(text)),
  };
}

function isAsWanted({ present, written, invalid }: UserPolicies): boolean {
  return invalid.length === 0 && [...written].every(([name, text]) => text === (present.get(name) ?? ''));
}

/** The buckets that stay denied. Without the Deny that this stands in for, its end could let in a user who never had access. */
function stillWithheld({ present }: UserPolicies, undenied: readonly string[]): readonly string[] {
  const denials = json.statementsOf(present.get(WITHHELD_POLICY) ?? '');
  const deniedArns = denials.flatMap((denial) => json.valuesOf(denial['Resource']));
  return undenied.filter((name) => bucketArns(name).some((arn) => deniedArns.includes(arn)));
}

function freezeOf(user: WantedUser, { present, invalid }: UserPolicies, { stored, frozen }: GoalContext): Freeze {
  const presentStatements = [...present.values()].flatMap(json.userStatementsOf);
  // Until the Deny that a policy may be meant to have is in effect, any new Allow could exceed the spec.
  const lacksDenial = invalid.some(({ text }) => mayMeanNewDenial(text, presentStatements));
  const isTotal = lacksDenial || user.standing !== 'active';
  return { user, stored, frozenBuckets: frozen, isTotal, presentAllows: presentStatements.filter(isGrant) };
}

function mayMeanNewDenial(invalidText: string, presentStatements: readonly json.JsonStatement[]): boolean {
  if (invalidText === '') return false;
  const statements = json.userStatementsOf(invalidText);
  const isUnreadable = statements.length === 0;
  const denials = statements.filter((statement) => !json.isAllow(statement));
  return isUnreadable || !denials.every(isValidStatement) || json.uncovered(denials, presentStatements).length > 0;
}

function goalsUnder(freeze: Freeze, policies: UserPolicies, withheld: readonly string[]): Goals {
  const denials = withheld.map((name) => ({ Effect: 'Deny', Action: 's3:*', Resource: bucketArns(name) }));
  const goals = new Map<string, PolicyGoal>();
  for (const name of policies.written.keys())
    goals.set(name, name === WITHHELD_POLICY ? { document: json.documentOf(denials), held: [] } : policyGoal(name, policies, freeze));
  return goals;
}

/** The valid policies whose goal nodes have rejected, with that as their problem. */
function findRefused(wanted: readonly WantedPolicy[], goals: Goals, refusals: Refusals): readonly WantedPolicy[] {
  return wanted.flatMap((policy) => {
    const refusal = refusals.get(goals.get(policy.name)?.document ?? '');
    return policy.problem === undefined && refusal !== undefined ? [{ ...policy, problem: refusal.message }] : [];
  });
}

/** `frozen`: the goals by which no grant grows. `freezesAll`: a rejected policy may have a Deny that limits the others. */
type Choices = { readonly first: Goals; readonly frozen: Goals; readonly freezesAll: boolean };

/** For each policy, the first choice that nodes have not rejected. The last resort is the stored document. */
function avoidRefusals({ first, frozen, freezesAll }: Choices, { present }: UserPolicies, refusals: Refusals): Goals {
  const goals = new Map<string, PolicyGoal>();
  for (const [name, firstGoal] of first) {
    const frozenGoal = frozen.get(name) ?? firstGoal;
    // The previous grants cannot simply stay: another namespace may own their buckets by now.
    const lastResort = name === BUCKETS_POLICY ? '' : (present.get(name) ?? '');
    if (!refusals.has(firstGoal.document)) goals.set(name, freezesAll ? frozenGoal : firstGoal);
    else if (!refusals.has(frozenGoal.document)) goals.set(name, frozenGoal);
    else goals.set(name, { ...frozenGoal, document: lastResort });
  }
  return goals;
}

function listKept(rejected: readonly WantedPolicy[], goals: Goals): readonly KeptAllow[] {
  return rejected
    .filter(({ name }) => name !== BUCKETS_POLICY)
    .flatMap(({ name, field }) => describeAllows(goals.get(name)?.document ?? '').map((statement) => ({ policy: field, statement })));
}
