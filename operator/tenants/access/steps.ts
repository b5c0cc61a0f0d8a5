/** Chooses the steps of one round: those of the first of three kinds that has any. Pure. */
import { LOCKOUT_POLICY } from '../../../node/names/namespace-protocol.ts';
import { documentOf, except } from '../../../node/policy/json-statements.ts';
import { endAccess } from './end-access.ts';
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
  const kinds = [endingsOfAccess, orderedSteps, wholeWrites];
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

/** A mix of old and new statements can be rejected where the new ones are not, for example for its size. */
function wholeWrites(round: Round): readonly Step[] {
  const blocked = [...nextWrites(round)].filter(([, step]) => !maySucceed(step, round.stored));
  return blocked.map(([policy]) => writeOf(policy, policy.document, 'allow'));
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
    if (!mayReturn || !own.policies.has(LOCKOUT_POLICY)) return [];
    return [{ holder: `user/${name}`, name, phase: 'allow', kind: 'userPolicy', policyName: LOCKOUT_POLICY, document: '' }];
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

function writeOf({ holder, name, policyName, userArn, present }: ChangingPolicy, document: string, phase: Step['phase']): Step {
  const kind = userArn === undefined ? 'bucketPolicy' : 'userPolicy';
  return { holder, name, phase, kind, policyName, document, previous: present };
}
