/**
 * Plans the access of all buckets and users of a cluster. Pure.
 *
 * A plan has only the steps that are safe in the observed state, whichever of them fail. The caller applies them, observes and plans again,
 * until none is left. Nothing is remembered between passes, so the operator may be killed after any step.
 */
import { LOCKOUT_POLICY } from '../../../node/names/namespace-protocol.ts';
import { documentOf, except, isAllow, statementsOf, userStatementsOf } from '../../../node/policy/json-statements.ts';
import { mayConcern, storedStatementsOf } from '../../../node/policy/missing-principals.ts';
import { type BucketGoal, bucketGoal, directoryOf } from './bucket-goal.ts';
import { type Change, type ChangingPolicy, orderChanges } from './order.ts';
import type { Step, Stored, StoredUser, Wanted, WantedUser } from './state.ts';
import { type UserGoal, userGoal } from './user-goal.ts';

const DENY_ALL = JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Deny', Action: '*', Resource: '*' }] });
const PHASES: readonly Step['phase'][] = ['revoke', 'deny', 'allow'];

/** `mayHaveKeys`: whether all that limits the user is in effect. `isWaiting`: whether their policies have yet to change. */
export type UserVerdict = Omit<UserGoal, 'documents'> & { readonly mayHaveKeys: boolean; readonly isWaiting: boolean };

export type Plan = {
  /** In the order revoke, deny, allow. */
  readonly steps: readonly Step[];
  /** Those whose policy the resource manages, by name. */
  readonly buckets: ReadonlyMap<string, BucketGoal>;
  /** Those who exist and belong to their resource, by name. */
  readonly users: ReadonlyMap<string, UserVerdict>;
};

type Policy = ChangingPolicy & { readonly policyName: string; readonly present: string; readonly document: string };

export function planAccess(wanted: Wanted, stored: Stored): Plan {
  const { home } = wanted;
  const policies: Policy[] = [];
  const add = (policy: Omit<Policy, 'hasFailed'>): number => policies.push({ ...policy, hasFailed: stored.failures.has(policy.holder) });
  const found = wanted.users.flatMap((user) => [stored.users.get(user.name) ?? []].flat().map((own) => ({ user, own })));
  const users = found.filter(({ user, own }) => own.namespace === user.namespace && user.standing !== 'unknown');
  const taken = found.filter(({ user, own }) => own.namespace !== user.namespace).map(({ own }) => own.arn);

  const buckets = new Map<string, BucketGoal>();
  const frozen = wanted.buckets.filter(({ name }) => !stored.buckets.has(name)).map(({ name }) => name);
  for (const bucket of wanted.buckets) {
    const { name } = bucket;
    const { namespace, policy: present = '' } = stored.buckets.get(name) ?? {};
    if (namespace !== bucket.namespace) continue;
    const directory = directoryOf(stored, present, taken);
    const goal = bucket.isPaused ? undefined : bucketGoal(bucket, stored, directory);
    const isRejected = goal?.problem !== undefined && !(bucket.isOmitted && goal.isRestricted === true);
    if (goal === undefined || isRejected || bucket.onlyRevokes === true) frozen.push(name);
    if (goal !== undefined) buckets.set(name, goal);
    if (goal === undefined || goal.document === present) continue;
    const statements = { stored: storedStatementsOf(present, directory), goal: statementsOf(goal.document) };
    add({ holder: `bucket/${name}`, name, policyName: '', userArn: undefined, present, document: goal.document, ...statements });
  }
  const undenied = frozen.filter((name) => !buckets.has(name) || buckets.get(name)?.lacksDenial === true);
  const goals = users.map(({ user, own }) => {
    const { name, standing } = user;
    const isLeaving = standing === 'deleted' || standing === 'orphan' || (standing === 'closed' && isRefused(stored, name, DENY_ALL));
    const goal = isLeaving ? withoutGrants(own) : userGoal(user, { stored, home, frozen, undenied });
    for (const [policyName, document] of goal.documents) {
      const present = own.policies.get(policyName) ?? '';
      if (document === present) continue;
      const statements = { stored: userStatementsOf(present), goal: userStatementsOf(document) };
      add({ holder: `user/${name}`, name, policyName, userArn: own.arn, present, document, ...statements });
    }
    return { user, own, goal };
  });

  const changes = orderChanges(policies);
  const limiting = changes.filter(({ stage }) => stage === 'addDeny' || stage === 'removeAllow');
  const changing = new Set(policies.map(({ userArn }) => userArn));
  const verdicts = goals.map(({ user, own, goal: { documents: _documents, ...goal } }) => {
    // Another namespace can name any user, so its failure must not keep them from their keys.
    const limits = ({ policy, statement, isStuck }: Change): boolean =>
      policy.userArn === undefined
        ? mayConcern(statement, own.arn) && (!isStuck || [home, user.namespace].includes(stored.buckets.get(policy.name)?.namespace ?? ''))
        : policy.userArn === own.arn;
    return { user, own, verdict: { ...goal, mayHaveKeys: !limiting.some(limits), isWaiting: changing.has(own.arn) } };
  });
  const isOpen = (step: Step): boolean =>
    !stored.failures.has(step.holder) && !('document' in step && stored.refusals.get(step.holder)?.has(step.document) === true);
  const byPolicy = Map.groupBy(changes, ({ policy }) => policy);
  const writes = policies.flatMap((policy) => nextWrite(policy, byPolicy.get(policy) ?? []));
  const unlocks = verdicts
    .filter(({ user, own, verdict }) => user.standing === 'active' && verdict.mayHaveKeys && own.policies.has(LOCKOUT_POLICY))
    .map(({ user: { name } }): Step => ({ ...ofUser(name, 'allow'), kind: 'userPolicy', policyName: LOCKOUT_POLICY, document: '' }));
  const creations = wanted.users
    .filter(({ name, standing }) => standing === 'active' && !stored.users.has(name))
    .map(({ name, namespace }): Step => ({ ...ofUser(name, 'deny'), kind: 'createUser', namespace }))
    .filter(isOpen);
  const candidates = [
    users.flatMap(({ user, own }) => endAccess(user, own)),
    // Policies are bound to the IDs of new users, so only revocations do not wait for them.
    [...[...writes, ...unlocks].filter(({ phase }) => creations.length === 0 || phase === 'revoke'), ...creations],
    // A mix of old and new statements can be rejected where the new ones are not, for example for its size.
    policies.filter((policy) => writes.some((step) => isAbout(step, policy) && !isOpen(step))).flatMap((policy) => nextWrite(policy, [])),
  ].map((steps) => steps.filter(isOpen));
  const steps = candidates.find((list) => list.length > 0) ?? [];
  return {
    steps: PHASES.flatMap((phase) => steps.filter((step) => step.phase === phase)),
    buckets,
    users: new Map(verdicts.map(({ user, verdict }) => [user.name, verdict])),
  };
}

const ofUser = (name: string, phase: Step['phase']) => ({ holder: `user/${name}`, name, phase }) as const;
const isAbout = (step: Step, { holder, policyName }: Policy): boolean =>
  step.holder === holder && 'policyName' in step && step.policyName === policyName;
const isRefused = ({ refusals }: Stored, name: string, document: string): boolean => refusals.get(`user/${name}`)?.has(document) === true;

/** The policy with all its changes that wait for no other. */
function nextWrite({ holder, name, policyName, userArn, stored, goal, present, document }: Policy, changes: readonly Change[]): Step[] {
  const isDue = (...stages: readonly Change['stage'][]): boolean => changes.some(({ stage, waits }) => !waits && stages.includes(stage));
  const waiting = changes.filter(({ waits }) => waits).map(({ statement }) => statement);
  if (waiting.length > 0 && waiting.length === changes.length) return [];
  const next = waiting.length === 0 ? document : documentOf([...except(goal, waiting), ...stored.filter((one) => waiting.includes(one))]);
  const grows = isDue('addBucketAllow', 'addUserAllow', 'removeDeny');
  const phase = isDue('addDeny') && !grows ? 'deny' : isDue('removeAllow') && !grows ? 'revoke' : 'allow';
  const kind = userArn === undefined ? 'bucketPolicy' : 'userPolicy';
  return next === present ? [] : [{ holder, name, phase, kind, policyName, document: next, previous: present }];
}

/** Keys end first, as that also works while an erasure set is down, or the cluster has no room for another policy. */
function endAccess({ name, namespace, standing, expiredKey }: WantedUser, own: StoredUser): readonly Step[] {
  const of = ofUser(name, 'revoke');
  const deleted = own.keys.filter(({ id }) => standing === 'deleted' || id === expiredKey).map(({ id }) => id);
  // Otherwise a later resource of the name, which may be another team's, would give these keys its permissions for a grace period.
  const inactive = own.keys.filter(({ isActive }) => isActive && standing === 'orphan').map(({ id }) => id);
  const steps: Step[] = [];
  if (deleted.length > 0) steps.push({ ...of, kind: 'deleteKeys', keys: deleted });
  else if (standing === 'deleted' && !outlivesResource(own)) steps.push({ ...of, kind: 'deleteUser', namespace });
  if (inactive.length > 0) steps.push({ ...of, kind: 'deactivateKeys', keys: inactive });
  // Policies of buckets and roles can name the user, and an administrator can attach others, so it is not enough to remove ours.
  const isKept = standing === 'closed' || standing === 'orphan' || (standing === 'deleted' && outlivesResource(own));
  if (isKept && !own.policies.has(LOCKOUT_POLICY))
    steps.push({ ...of, kind: 'userPolicy', policyName: LOCKOUT_POLICY, document: DENY_ALL });
  return steps;
}

/** A new user of the name would not have the limit that an administrator has set by a command. */
export function outlivesResource({ rateLimits }: StoredUser): boolean {
  return rateLimits?.Administrator !== undefined;
}

function withoutGrants({ policies }: StoredUser): UserGoal {
  const granting = [...policies].filter(([, text]) => statementsOf(text).some(isAllow));
  const documents = granting.map(([name, text]) => [name, documentOf(userStatementsOf(text).filter((one) => !isAllow(one)))] as const);
  return { documents: new Map(documents), problems: [], held: [] };
}
