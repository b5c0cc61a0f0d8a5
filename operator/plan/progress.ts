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
  readonly waiting?: NonNullable<ClusterStatus['waiting']>;
};

export function assessProgress(input: ProgressInput, parts: Parts): Progress {
  const { findings, spec } = input;
  const blocker = findings.Stalled ?? findBlocker(findings);
  if (spec?.paused === true) {
    const Reconciling = no('Paused', 'spec.paused is true: only the status is updated');
    return blocker === undefined ? settled(Reconciling) : { ...stalled(blocker), Reconciling, isBlocked: true };
  }
  if (blocker !== undefined) return { ...stalled(blocker), isBlocked: true };
  if (input.cluster.deleting) return settled(findings.Reconciling ?? yes('Deleting'));
  const all = [...Object.values(parts), ...input.unmet];
  const refusal = findRefusal(input, parts);
  if (refusal !== undefined) return stalled(refusal);
  const work = findWork(input, { parts, all });
  if (work !== undefined) return awaitWork(work, input, parts);
  const lasting = findLasting(input, parts);
  return lasting === undefined ? settled(no('UpToDate')) : stalled(lasting);
}

function settled(Reconciling: Finding): Progress {
  return { Reconciling, Stalled: no('NotStalled'), isBlocked: false };
}

function stalled({ reason, message }: Finding): Progress {
  return { Reconciling: no('UpToDate', 'see Stalled'), Stalled: yes(reason, message), isBlocked: false };
}

function findBlocker({ SpecValid, CredentialsValid, CertificatesValid, ConfigApplied }: Findings): Finding | undefined {
  const refused = ConfigApplied?.reason === 'ConfigRefused' ? ConfigApplied : undefined;
  return [SpecValid, CredentialsValid, CertificatesValid, refused].find((finding) => finding?.status === false);
}

function findRefusal({ rollout, findings, members, unmet, cluster }: ProgressInput, parts: Parts): Finding | undefined {
  const held = rollout?.blockedReason ?? '';
  if (findings.Reconciling?.reason === 'RollingRestart' && endedBy(held) === 'administrator')
    return held === 'LayoutCannotSpareNode' ? parts.UpgradeSafe : no(held as Reason, findings.Reconciling.message);
  // In the first pass of a generation, Kubernetes has refused only the previous template.
  const isSeen = cluster.status.observedGeneration === cluster.generation;
  const refused = members.filter(
    ({ pod, node, refusal }) => pod === undefined && node?.ready === true && refusal?.startsWith('FailedCreate'),
  );
  if (isSeen && refused.length > 0) return no('PodRefused', describeStates(refused.map(describeMember)));
  // Procedures wait for Reconciling to end, so these must not hide a rollout or a change of TLS that goes on.
  if (findings.Reconciling !== undefined) return undefined;
  return [parts.DrainProtected, ...unmet].find(({ reason }) => endedBy(reason) === 'administrator');
}

/** The gravest problem that is left once no change is in progress. A move can still make room in a full set. */
function findLasting({ unmet }: ProgressInput, parts: Parts): Finding | undefined {
  const { Degraded, Ready, MembershipStable, Rebalancing, RemotesValid, ConfigApplied } = parts;
  return [Degraded, Ready, MembershipStable, Rebalancing, RemotesValid, ...unmet, ConfigApplied].find(
    ({ reason }) => endedBy(reason) === 'change' && (reason !== 'SetsFull' || Rebalancing.reason !== 'Moving'),
  );
}

function findWork(input: ProgressInput, { parts, all }: { readonly parts: Parts; readonly all: readonly Finding[] }): Finding | undefined {
  if (input.findings.Reconciling !== undefined) return input.findings.Reconciling;
  if (parts.NodesEligible.status === false) return yes('NodesNotEligible', parts.NodesEligible.message);
  const awaited = all.find(({ reason }) => endedBy(reason) === 'waiting');
  if (!input.bootstrapped && !['ConfigPending', 'CertificateRequested'].includes(awaited?.reason ?? '')) {
    const starting = input.members.map(describeMember).filter((member) => member.state !== 'Serving');
    return yes('Progressing', starting.length === 0 ? 'waiting for every set to become Healthy' : describeStates(starting));
  }
  if (awaited !== undefined) return yes('Progressing', awaited.message);
  // The pass has ended early, to read back what it created.
  return parts.SpecValid.reason === 'NotEvaluated' ? yes('Progressing', 'the spec is not applied yet') : undefined;
}

/** As for a Deployment, a wait without progress ends at the deadline. Each change of the spec starts it again. */
function awaitWork(work: Finding, { nowMs, cluster, spec, members, rollout }: ProgressInput, { Degraded }: Parts): Progress {
  // Healing takes as long as its data needs. A restarted member has a deadline of its own (RolloutStuck).
  const isHealing = members.some(({ healing }) => healing.length > 0);
  const isRolling = work.reason === 'RollingRestart' && ['PreviousNotBack', undefined].includes(rollout?.blockedReason);
  if (spec === undefined || isRolling || (isHealing && (work.reason === 'RollingRestart' || Degraded.reason === 'NodesStarting')))
    return settled(work);
  const { progressDeadlineSeconds, minReadySeconds } = spec.update;
  const step = `${work.reason}/${cluster.generation}/${rollout?.done ?? 0}`;
  const waiting = cluster.status.waiting?.step === step ? cluster.status.waiting : { step, since: formatTimestamp(nowMs) };
  const returns = members.flatMap(({ pod }) => (pod?.readySinceMs === undefined ? [] : [pod.readySinceMs + minReadySeconds * 1000]));
  if (nowMs - Math.max(Date.parse(waiting.since), ...returns) <= progressDeadlineSeconds * 1000) return { ...settled(work), waiting };
  return { ...stalled(no('ProgressDeadlineExceeded', `no progress for ${progressDeadlineSeconds} s: ${work.message}`)), waiting };
}
