/** Kubernetes Events for changes of the status, each recorded once when it happens. */
import { endedBy, type Reason } from '../api/reasons.ts';
import type { ClusterStatus } from '../api/status.ts';
import type { PlannedEvent } from './actions.ts';

/** Conditions that get a Warning when they change to this status. */
const WARNINGS = [
  ['SpecValid', 'False'],
  ['NodesEligible', 'False'],
  ['MembershipStable', 'False'],
  ['CredentialsValid', 'False'],
  ['CertificatesValid', 'False'],
  ['RemotesValid', 'False'],
  ['UpgradeSafe', 'False'],
  ['Stalled', 'True'],
  ['Degraded', 'True'],
] as const;

/** A certificate that expires soon gets a Warning although its condition is still True. */
function warnOfExpiry(before: ClusterStatus, after: ClusterStatus): PlannedEvent[] {
  const [was, now] = [before, after].map(({ conditions }) => conditions?.find(({ type }) => type === 'CertificatesValid'));
  if (now?.reason !== 'CertificateExpiresSoon' || was?.reason === now.reason) return [];
  return [{ type: 'Warning', reason: 'CertificateExpiresSoon', message: now.message }];
}

/** Not for all reasons of DrainProtected: guards are missing for a moment whenever they start, and Stalled reports lasting problems. */
function warnOfPlatform(before: ClusterStatus, after: ClusterStatus): PlannedEvent[] {
  const [was, now] = [before, after].map(({ conditions }) => conditions?.find(({ type }) => type === 'DrainProtected'));
  if (now?.reason !== 'NodeMarkedForRemoval' || was?.reason === now.reason) return [];
  return [{ type: 'Warning', reason: now.reason, message: now.message }];
}

function comparePools(before: ClusterStatus, after: ClusterStatus): PlannedEvent[] {
  if (before.pools === undefined) return [];
  const changed = (after.pools ?? []).filter(({ name, state }) => before.pools?.find((pool) => pool.name === name)?.state !== state);
  const events = changed.map(
    ({ name, state }): PlannedEvent => ({ type: 'Normal', reason: 'PoolChanged', message: `pool ${name} is ${state}` }),
  );
  const [was, now] = [before, after].map(({ conditions }) => conditions?.find(({ type }) => type === 'Rebalancing'));
  if (now === undefined || now.reason === was?.reason) return events;
  const mayNeedAdministrator = endedBy(now.reason) === 'change' || endedBy(now.reason) === 'recovery';
  // The condition NodesEligible has a Warning of its own.
  if (!mayNeedAdministrator || now.reason === 'NodesNotEligible') return events;
  return [...events, { type: 'Warning', reason: now.reason as Reason, message: now.message }];
}

function hasOwnWarning(cause: string, { conditions = [] }: ClusterStatus): boolean {
  const others = conditions.filter(({ type, reason }) => type !== 'Stalled' && reason === cause);
  return others.some(({ type }) => type === 'Rebalancing' || WARNINGS.some(([warned]) => warned === type));
}

export function compareStatus(before: ClusterStatus, after: ClusterStatus): PlannedEvent[] {
  const events: PlannedEvent[] = [];
  if (before.bootstrapped !== true && after.bootstrapped === true) {
    events.push({
      type: 'Normal',
      reason: 'Bootstrapped',
      message: 'every set has its write quorum: the cluster is in service',
    });
  }
  for (const [type, bad] of WARNINGS) {
    const now = after.conditions?.find((condition) => condition.type === type);
    const was = before.conditions?.find((condition) => condition.type === type);
    if (now?.status !== bad || (was?.status === bad && was.reason === now.reason)) continue;
    // Stalled repeats the condition that caused it, which has its Warning already.
    if (type === 'Stalled' && hasOwnWarning(now.reason, after)) continue;
    events.push({ type: 'Warning', reason: now.reason as Reason, message: now.message });
  }
  events.push(...warnOfExpiry(before, after), ...warnOfPlatform(before, after), ...comparePools(before, after));
  if (before.setsHealthy !== after.setsHealthy && after.bootstrapped === true && before.bootstrapped === true) {
    events.push({ type: 'Normal', reason: 'SetsChanged', message: `${after.setsHealthy} sets are healthy` });
  }
  const { rollout } = after;
  if (rollout !== undefined && rollout.current === undefined && before.rollout?.current !== undefined && rollout.done === rollout.total) {
    events.push({ type: 'Normal', reason: 'RolloutDone', message: `all ${rollout.total} pods were restarted` });
  }
  return events;
}
