/** Chooses the steps of one round: those of the first kind that has any. Pure. */
import type { AwsError } from '../../../node/client/aws-client.ts';
import { LOCKOUT_POLICY } from '../../../node/names/namespace-protocol.ts';
import { documentOf, except } from '../../../node/policy/json-statements.ts';
import { TOO_LARGE_MESSAGE } from '../../../node/policy/policy-error.ts';
import { DENY_ALL, endAccess } from './end-access.ts';
import type { Change } from './order.ts';
import type { PlannedUser } from './planned-users.ts';
import type { ChangingPolicy, Step, Stored, Wanted } from './state.ts';
import type { UserVerdict } from './verdict.ts';

const PHASES: readonly Step['phase'][] = ['revoke', 'deny', 'allow'];

type Round = {
  readonly wanted: Wanted;
  readonly stored: Stored;
  readonly users: readonly PlannedUser[];
  /** By user name. */
  readonly verdicts: ReadonlyMap<string, UserVerdict>;
  readonly policies: readonly ChangingPolicy[];
  readonly changes: readonly Change[];
};

/** In the order revoke, deny, allow. */
export function chooseSteps(round: Round): readonly Step[] {
  const kinds = [endingsOfAccess, orderedSteps, shortcuts, earlyRevocations, wholeWrites];
  for (const stepsOf of kinds) {
    const steps = stepsOf(round).filter((step) => maySucceed(step, round.stored));
    if (steps.length > 0) return PHASES.flatMap((phase) => steps.filter((step) => step.phase === phase));
  }
  return [];
}

/** False if its holder has failed in this pass, or if nodes have rejected its document. */
function maySucceed(step: Step, { failures, refusals }: Stored): boolean {
  if (failures.has(step.holder)) return false;
  return !('document' in step) || refusals.get(step.holder)?.has(step.document) !== true;
}

function endingsOfAccess({ users }: Round): readonly Step[] {
  return users.flatMap(({ wanted, own }) => endAccess(wanted, own));
}

/** The usual way to the goals. */
function orderedSteps(round: Round): readonly Step[] {
  const writes = [...nextWrites(round).values(), ...unlocks(round)];
  const newUsers = creations(round);
  if (newUsers.length === 0) return writes;
  // Policies are bound to the IDs of new users, so only revocations do not wait for them.
  const revocations = writes.filter(({ phase }) => phase === 'revoke');
  return [...revocations, ...newUsers];
}

/**
 * A mix of old and new statements can be rejected where the new ones are not, for example for its size. Then only the changes wait that
 * could grant too much, although access that both specs grant may be interrupted.
 */
function shortcuts(round: Round): readonly Step[] {
  return blockedPolicies(round).flatMap((blocked) => writeAhead(blocked, waitsForLimit));
}

/** A revocation may wait for an Allow that has no room beside a Deny, whose removal waits for that revocation. It then goes first. */
function earlyRevocations(round: Round): readonly Step[] {
  const deadlocked = blockedPolicies(round).filter((blocked) => lacksRoom(blocked, round) && !waitsForFailure(blocked));
  const awaited = new Set(deadlocked.flatMap(limitsAwaitedBy));
  const awaitedPolicies = pendingPolicies(round).filter(({ changes }) => changes.some((change) => awaited.has(change)));
  return awaitedPolicies.flatMap((pending) => writeAhead(pending, (change) => change.waits && !awaited.has(change)));
}

/**
 * The last resort. If there is room, nodes object to a new statement, and the goal changes once they have rejected the whole policy too.
 * If there is none, as when two large policies swap their positions, no order is safe. So the users who could get too much in between are
 * locked out first, until all that limits them is in effect.
 */
function wholeWrites(round: Round): readonly Step[] {
  // It would grant too much for as long as the failure lasts.
  const mustWait = (blocked: Pending): boolean => lacksRoom(blocked, round) && waitsForFailure(blocked);
  const due = blockedPolicies(round).filter((blocked) => !mustWait(blocked));
  const steps = due.map((blocked) => {
    const exposed = lacksRoom(blocked, round) ? exposedUsers(blocked, round) : [];
    return { exposed, writes: exposed.length === 0 ? [writeOf(blocked.policy, blocked.policy.document, 'allow')] : [] };
  });
  const lockouts = [...new Set(steps.flatMap(({ exposed }) => exposed))].map((name) => lockoutStep(name, DENY_ALL));
  return [...lockouts, ...steps.flatMap(({ writes }) => writes)];
}

/** The names of the users whom a write ahead of the limits that it waits for may concern, and who are not locked out yet. */
function exposedUsers(blocked: Pending, { stored, verdicts }: Round): readonly string[] {
  const limits = limitsAwaitedBy(blocked);
  const policies = limits.length === 0 ? [] : [blocked.policy, ...limits.map(({ policy }) => policy)];
  const names = policies.filter(({ userArn }) => userArn !== undefined).map(({ name }) => name);
  return names.filter((name) => verdicts.get(name)?.mayHaveKeys === false && stored.users.get(name)?.policies.has(LOCKOUT_POLICY) !== true);
}

/** An empty document ends the lockout. */
function lockoutStep(name: string, document: string): Step {
  return {
    holder: `user/${name}`,
    name,
    phase: document === '' ? 'allow' : 'deny',
    kind: 'userPolicy',
    policyName: LOCKOUT_POLICY,
    document,
  };
}

type Pending = { readonly policy: ChangingPolicy; readonly changes: readonly Change[] };

function pendingPolicies({ changes }: Round): readonly Pending[] {
  const changesByPolicy = Map.groupBy(changes, ({ policy }) => policy);
  return [...changesByPolicy].map(([policy, ownChanges]) => ({ policy, changes: ownChanges }));
}

/** Those whose next write nodes have rejected. */
function blockedPolicies(round: Round): readonly Pending[] {
  const writes = nextWrites(round);
  return pendingPolicies(round).filter(({ policy }) => {
    const write = writes.get(policy);
    return write !== undefined && !policy.hasFailed && !maySucceed(write, round.stored);
  });
}

const waitsForLimit = ({ awaitedLimits }: Change): boolean => awaitedLimits.length > 0;
const limitsAwaitedBy = ({ changes }: Pending): readonly Change[] => changes.flatMap(({ awaitedLimits }) => awaitedLimits);
const waitsForFailure = (pending: Pending): boolean => limitsAwaitedBy(pending).some(({ isStuck }) => isStuck);

/** Whether nodes have rejected even its shortcut for its size. */
function lacksRoom(blocked: Pending, { stored }: Round): boolean {
  const refusal = stored.refusals.get(blocked.policy.holder)?.get(documentAhead(blocked, waitsForLimit));
  return refusal !== undefined && isTooLarge(refusal);
}

/** IAM says so with a code, and S3 with a message. */
function isTooLarge({ code, message }: AwsError): boolean {
  return code === 'LimitExceeded' || message.includes(TOO_LARGE_MESSAGE);
}

/** None if it would change nothing. */
function writeAhead(pending: Pending, stillWaits: (change: Change) => boolean): readonly Step[] {
  const document = documentAhead(pending, stillWaits);
  return document === pending.policy.present ? [] : [writeOf(pending.policy, document, 'allow')];
}

/** The next document if fewer changes wait than usual. */
function documentAhead({ policy, changes }: Pending, stillWaits: (change: Change) => boolean): string {
  const sooner = changes.map((change) => ({ ...change, waits: stillWaits(change) }));
  return nextDocument(policy, sooner);
}

function creations({ wanted, stored }: Round): readonly Step[] {
  return wanted.users
    .filter(({ name, standing }) => standing === 'active' && !stored.users.has(name))
    .map(({ name, namespace }): Step => ({ holder: `user/${name}`, name, phase: 'deny', kind: 'createUser', namespace }))
    .filter((step) => maySucceed(step, stored));
}

/** A lockout ends once all that limits the user is in effect. */
function unlocks({ users, verdicts }: Round): readonly Step[] {
  return users.flatMap(({ wanted: { name, standing }, own }): Step[] => {
    const mayReturn = standing === 'active' && verdicts.get(name)?.mayHaveKeys === true;
    return mayReturn && own.policies.has(LOCKOUT_POLICY) ? [lockoutStep(name, '')] : [];
  });
}

/** For each policy that can advance, the write with all its changes that wait for no other. */
function nextWrites({ policies, changes }: Round): ReadonlyMap<ChangingPolicy, Step> {
  const changesByPolicy = Map.groupBy(changes, ({ policy }) => policy);
  const writes = new Map<ChangingPolicy, Step>();
  for (const policy of policies) {
    const ownChanges = changesByPolicy.get(policy) ?? [];
    const document = nextDocument(policy, ownChanges);
    if (document !== policy.present) writes.set(policy, writeOf(policy, document, phaseOf(ownChanges)));
  }
  return writes;
}

function nextDocument({ stored, goal, present, document }: ChangingPolicy, changes: readonly Change[]): string {
  const waiting = changes.filter(({ waits }) => waits).map(({ statement }) => statement);
  if (waiting.length === 0) return document;
  if (waiting.length === changes.length) return present;
  const withoutWaitingAdditions = except(goal, waiting);
  const waitingRemovals = stored.filter((statement) => waiting.includes(statement));
  return documentOf([...withoutWaitingAdditions, ...waitingRemovals]);
}

/** A write that lets access grow in any way is in the last phase. */
function phaseOf(changes: readonly Change[]): Step['phase'] {
  const due = new Set(changes.filter(({ waits }) => !waits).map(({ stage }) => stage));
  if (due.has('addBucketAllow') || due.has('addUserAllow') || due.has('removeDeny')) return 'allow';
  if (due.has('addDeny')) return 'deny';
  return due.has('removeAllow') ? 'revoke' : 'allow';
}

function writeOf(policy: ChangingPolicy, document: string, phase: Step['phase']): Step {
  const { holder, name, policyName, userArn, present, isOwn = false } = policy;
  const kind = userArn === undefined ? 'bucketPolicy' : 'userPolicy';
  return { holder, name, phase, kind, policyName, document, previous: present, isOwn };
}
