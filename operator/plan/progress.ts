/**
 * Decides between Reconciling and Stalled: whether the spec will take effect without an administrator. Flux, Helm and Argo CD wait while
 * the first is True, and give up on the second. docs/reference/reasons.md, "Reconciling and Stalled".
 */
import { formatTimestamp } from '../../node/text/time.ts';
import type { ClusterSpec } from '../api/cluster.ts';
import { type ConditionType, endedBy, type Reason } from '../api/reasons.ts';
import type { ClusterStatus, RolloutStatus } from '../api/status.ts';
import { type Finding, type Findings, no, yes } from './conditions.ts';
import { describeStates } from './health/member-names.ts';
import { describeMember, type ObservedMember } from './health/members.ts';
import { describeNodeHazards } from './health/node-hazards.ts';
import { gravest } from './missing-secret.ts';
import type { ObservedCluster } from './snapshot.ts';

/** The conditions that describe a part of the cluster. */
export type Parts = Readonly<Record<Exclude<ConditionType, 'Reconciling' | 'Stalled'>, Finding>>;

export type ProgressInput = {
  readonly nowMs: number;
  readonly cluster: ObservedCluster;
  readonly spec: ClusterSpec | undefined;
  readonly bootstrapped: boolean;
  readonly members: readonly ObservedMember[];
  readonly rollout: RolloutStatus | undefined;
  readonly findings: Findings;
  /** Parts of the spec that are not in effect, and have no condition of their own. */
  readonly unmet: readonly Finding[];
};

export type Progress = {
  readonly Reconciling: Finding;
  readonly Stalled: Finding;
  /** Whether the cause of Stalled keeps the operator from applying changes. */
  readonly isBlocked: boolean;
  readonly waiting?: Wait;
  readonly waitingForSecret?: Wait;
};

type Wait = NonNullable<ClusterStatus['waiting']>;

/** A missing Secret. Once it is overdue, it counts as a malformed one does. */
type Late = { readonly finding: Finding; readonly isOverdue: boolean };

/**
 * A hazard to the members' drives needs an administrator, but holds nothing up. So it is Stalled beside whatever is in progress, and hides
 * neither that nor another reason.
 */
export function assessProgress(input: ProgressInput, parts: Parts): Progress {
  const { spec, members, cluster } = input;
  const progress = assessChanges(input, parts);
  if (spec === undefined || cluster.deleting || progress.Stalled.status === true) return progress;
  const nodes = members.flatMap(({ node }) => node ?? []);
  const hazards = describeNodeHazards(nodes, spec);
  return hazards === undefined ? progress : { ...progress, Stalled: yes('BudgetNotEnforced', hazards) };
}

function assessChanges(input: ProgressInput, parts: Parts): Progress {
  const finding = [...Object.values(parts), ...input.unmet].find(({ isLate }) => isLate);
  if (finding === undefined || input.spec === undefined) return assess(input, parts, undefined);
  // It has a deadline of its own, which no other progress extends.
  const waitingForSecret = continueWait(input, input.cluster.status.waitingForSecret, `${finding.reason}/${input.cluster.generation}`);
  const isOverdue = input.nowMs - Date.parse(waitingForSecret.since) > input.spec.update.progressDeadlineSeconds * 1000;
  return { ...assess(input, parts, { finding, isOverdue }), waitingForSecret };
}

function assess(input: ProgressInput, parts: Parts, late: Late | undefined): Progress {
  const { findings, spec } = input;
  const isDue = (finding: Finding | undefined): finding is Finding =>
    finding !== undefined && (finding.isLate !== true || late?.isOverdue === true);
  const obstacle = findBlocker(findings);
  const blocker = [findings.Stalled, obstacle].find(isDue);
  if (spec?.paused === true) {
    const Reconciling = no('Paused', 'spec.paused is true: only the status is updated');
    return blocker === undefined ? settled(Reconciling) : { ...stalled(blocker), Reconciling, isBlocked: true };
  }
  if (blocker !== undefined) return { ...stalled(blocker), isBlocked: true };
  if (input.cluster.deleting) return settled(findings.Reconciling ?? yes('Deleting'));
  const refusal = findRefusal(input, parts);
  if (refusal !== undefined) return stalled(refusal);
  // A pass that ends for lack of a Secret changes nothing.
  const work = obstacle !== undefined && parts.SpecValid.reason === 'NotEvaluated' ? undefined : findWork(input, parts);
  const problem = lastingProblems(input, parts)
    .filter(isDue)
    // Procedures wait for Reconciling to end, so these must not hide a rollout or a change of TLS that goes on.
    .find(({ reason }) => work === undefined || (endedBy(reason) === 'administrator' && findings.Reconciling === undefined));
  if (problem !== undefined) return stalled(problem);
  if (work !== undefined) return awaitWork(work, input, parts);
  return settled(late === undefined ? no('UpToDate') : yes('Progressing', late.finding.message));
}

function continueWait({ nowMs }: ProgressInput, last: Wait | undefined, step: string): Wait {
  return last?.step === step ? last : { step, since: formatTimestamp(nowMs) };
}

function settled(Reconciling: Finding): Progress {
  return { Reconciling, Stalled: no('NotStalled'), isBlocked: false };
}

function stalled({ reason, message }: Finding): Progress {
  return { Reconciling: no('UpToDate', 'see Stalled'), Stalled: yes(reason, message), isBlocked: false };
}

function findBlocker({ SpecValid, CredentialsValid, CertificatesValid, ConfigApplied }: Findings): Finding | undefined {
  const refused = ConfigApplied?.reason === 'ConfigRefused' ? ConfigApplied : undefined;
  return gravest([SpecValid, CredentialsValid, CertificatesValid, refused]);
}

function findRefusal({ rollout, findings, members, cluster }: ProgressInput, parts: Parts): Finding | undefined {
  const held = rollout?.blockedReason ?? '';
  if (findings.Reconciling?.reason === 'RollingRestart' && endedBy(held) === 'administrator')
    return held === 'LayoutCannotSpareNode' ? parts.UpgradeSafe : no(held as Reason, findings.Reconciling.message);
  // In the first pass of a generation, Kubernetes has refused only the previous template.
  const isSeen = cluster.status.observedGeneration === cluster.generation;
  const refused = members.filter(
    ({ pod, node, refusal }) => pod === undefined && node?.ready === true && refusal?.startsWith('FailedCreate'),
  );
  return isSeen && refused.length > 0 ? no('PodRefused', describeStates(refused.map(describeMember))) : undefined;
}

/** What needs an administrator, at the latest once no change is in progress. The gravest first. A move can still make room in a full set. */
function lastingProblems({ unmet }: ProgressInput, parts: Parts): Finding[] {
  const { Degraded, Ready, MembershipStable, DrainProtected, Rebalancing, RemotesValid, ConfigApplied } = parts;
  return [Degraded, Ready, MembershipStable, DrainProtected, Rebalancing, RemotesValid, ...unmet, ConfigApplied].filter(
    ({ reason }) =>
      endedBy(reason) === 'administrator' || (endedBy(reason) === 'change' && (reason !== 'SetsFull' || Rebalancing.reason !== 'Moving')),
  );
}

function findWork(input: ProgressInput, parts: Parts): Finding | undefined {
  if (input.findings.Reconciling !== undefined) return input.findings.Reconciling;
  if (parts.NodesEligible.status === false) return yes('NodesNotEligible', parts.NodesEligible.message);
  const awaited = [...Object.values(parts), ...input.unmet].find(({ reason }) => endedBy(reason) === 'waiting');
  if (!input.bootstrapped && !['ConfigPending', 'CertificateRequested'].includes(awaited?.reason ?? '')) {
    const starting = input.members.map(describeMember).filter((member) => member.state !== 'Serving');
    return yes('Progressing', starting.length === 0 ? 'waiting for every set to become Healthy' : describeStates(starting));
  }
  if (awaited !== undefined) return yes('Progressing', awaited.message);
  // The pass has ended early, to read back what it created.
  return parts.SpecValid.reason === 'NotEvaluated' ? yes('Progressing', 'the spec is not applied yet') : undefined;
}

/** As for a Deployment, a wait without progress ends at the deadline. Each change of the spec starts it again. */
function awaitWork(work: Finding, input: ProgressInput, { Degraded }: Parts): Progress {
  const { nowMs, cluster, spec, members, rollout } = input;
  // Healing takes as long as its data needs. A restarted member has a deadline of its own (RolloutStuck).
  const isHealing = members.some(({ healing }) => healing.length > 0);
  const isRolling = work.reason === 'RollingRestart' && ['PreviousNotBack', undefined].includes(rollout?.blockedReason);
  if (spec === undefined || isRolling || (isHealing && (work.reason === 'RollingRestart' || Degraded.reason === 'NodesStarting')))
    return settled(work);
  const { progressDeadlineSeconds, minReadySeconds } = spec.update;
  const waiting = continueWait(input, cluster.status.waiting, `${work.reason}/${cluster.generation}/${rollout?.done ?? 0}`);
  const returns = members.flatMap(({ pod }) => (pod?.readySinceMs === undefined ? [] : [pod.readySinceMs + minReadySeconds * 1000]));
  if (nowMs - Math.max(Date.parse(waiting.since), ...returns) <= progressDeadlineSeconds * 1000) return { ...settled(work), waiting };
  return { ...stalled(no('ProgressDeadlineExceeded', `no progress for ${progressDeadlineSeconds} s: ${work.message}`)), waiting };
}
