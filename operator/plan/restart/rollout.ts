/**
 * The rolling restart: which members are outdated, which are restarting, and whose pods are deleted now.
 *
 * Members restart in batches (batch.ts), and the first batch is a single canary. A batch is written to the status before its pods are
 * deleted, so that an operator that restarts meanwhile knows which members to wait for. The next batch waits until all of them are back, so
 * a member that fails stops the rollout in every erasure set.
 *
 * A member whose machine is lost is neither restarted nor waited for. Its outdated pod is restarted when the machine returns.
 */
import { batchOf, type Restarting, type RolloutStatus } from '../../api/status.ts';
import { maxRestarting } from '../../api/update.ts';
import { hashOf } from '../../desired/hash.ts';
import { changedFields } from '../../desired/revision.ts';
import type { RdmaDevices } from '../health/devices.ts';
import { isLost } from '../health/machine.ts';
import { nameMember } from '../health/member-names.ts';
import type { ObservedMember } from '../health/members.ts';
import type { ObservedPod } from '../snapshot.ts';
import { type BatchInput, chooseBatch } from './batch.ts';
import { type GateInput, type Previous, whyNotBack, whyNotServing } from './gates.ts';

export type RolloutInput = Omit<GateInput, 'approved' | 'previous'> & {
  /** Value of the annotation that approves a rollout. */
  readonly approval: string | undefined;
  /** The desired pod template, by pool. */
  readonly templates: Readonly<Record<string, Pick<ObservedPod, 'revision' | 'restartFields' | 'pullSecrets'>>>;
  /** Hash of the configuration by node name. */
  readonly configHashes: ReadonlyMap<string, string>;
  readonly devices?: Pick<RdmaDevices, 'waiting' | 'returning'>;
  readonly growing: BatchInput['growing'];
  readonly recorded: RolloutStatus | undefined;
};

/** A pod to delete now. */
export type Restart = { readonly pod: ObservedPod; readonly memberId: number; readonly message: string };

export type RolloutPlan = {
  readonly rollout: RolloutStatus | undefined;
  readonly restarts: readonly Restart[];
  /** Why a member did not recover before the deadline. */
  readonly stuck: string | undefined;
  /** Whether pods still have to be restarted or become ready. */
  readonly active: boolean;
};

/** The next step of the rollout. */
export function planRollout(input: RolloutInput): RolloutPlan {
  const { recorded, members } = input;
  const stale = members.filter((observed) => !isLost(observed) && isStale(observed, input));
  if (stale.length === 0 && recorded === undefined) return { rollout: undefined, restarts: [], stuck: undefined, active: false };

  const base = startOrContinue(stale, input);
  const previous = batchOf(base).map((entry): Previous => ({ ...entry, isFirst: entry.id === base.first }));
  const starting = members.filter((observed) => {
    const entry = previous.find(({ id }) => id === observed.member.id);
    return entry !== undefined && !isStale(observed, input) && whyNotBack(observed, { ...input, previous: entry }) !== undefined;
  });
  if (stale.length === 0 && starting.length === 0) return { rollout: finish(base), restarts: [], stuck: undefined, active: false };

  const stuck = starting[0] && whyOverdue(starting[0], input);
  const isUnderWay = base.first !== undefined && previous.length > 0;
  const marked = isUnderWay ? idsOf(stale).filter((id) => previous.some((entry) => entry.id === id)) : [];
  const canary = isUnderWay && base.done > 0 ? members.find(({ member }) => member.id === base.first) : undefined;
  const hasCanary = canary !== undefined && !stale.includes(canary);
  // Not by whyNotBack, which does not wait for a node that is being drained.
  const isProven =
    hasCanary && whyNotServing(canary, { ...input, previous: { id: canary.member.id, isFirst: true, drives: 0 } }) === undefined;
  const maxMembers = isProven ? maxRestarting(input.update, members.length) : 1;
  const approved = input.approval === base.id;
  const { targets, blocked } = chooseBatch({ ...input, rolloutId: base.id, approved, previous, stale, marked, maxMembers });
  if (targets.length === 0) {
    const waiting = blocked && { blockedReason: blocked.reason, blockedMessage: blocked.message.slice(0, 512) };
    return { rollout: { ...base, ...waiting }, restarts: [], stuck, active: true };
  }
  const due = targets.filter(({ member }) => marked.includes(member.id));
  // If some of the recorded members are back, the others were left over, and join a new batch.
  if (due.length === 0 || marked.length + starting.length < previous.length) {
    const chosen = targets.map(({ member, serving }) => ({ id: member.id, ...(serving !== undefined && { drives: serving }) }));
    // A pod that is not running does not wait for the previous batch, but the pods after it do.
    const awaited = batchOf(base).filter(({ id }) => idsOf(starting).includes(id));
    // The status first; the next pass deletes the pods.
    const rollout = withBatch(base, { batch: [...chosen, ...awaited], isFirst: !hasCanary, nowMs: input.nowMs });
    return { rollout, restarts: [], stuck: undefined, active: true };
  }
  const restarts = due.map(({ pod, member }, index) => {
    const message = `restarting pod ${pod.name} of member ${member.id} on ${member.nodeName} (${base.done + index + 1} of ${base.total})`;
    return { pod, memberId: member.id, message };
  });
  return { rollout: base, restarts, stuck, active: true };
}

function idsOf(members: readonly ObservedMember[]): number[] {
  return members.map(({ member }) => member.id);
}

/** Whether a pod is of an older template, cannot start as it is, would gain a device, or has configuration keys that wait for a restart. */
function isStale({ member, pod, answer }: ObservedMember, input: RolloutInput): boolean {
  if (pod === undefined || pod.deletedAtMs !== undefined) return false;
  if (pod.revision !== input.templates[member.pool]?.revision) return true;
  if (input.devices?.waiting.includes(pod.name) === true) return true;
  if (input.devices?.returning.has(member.id) === true || failsWithoutPullSecret(pod, input)) return true;
  return keysOf(answer).length > 0 && answer?.config?.hash === input.configHashes.get(member.nodeName);
}

/** Pull Secrets are no restart field, as a running pod does not need them. But they cannot be added to a pod that exists. */
function failsWithoutPullSecret(pod: ObservedPod, { templates }: RolloutInput): boolean {
  const fails = !pod.running && /^(?:ErrImagePull|ImagePullBackOff)/.test(pod.trouble);
  return fails && templates[pod.pool]?.pullSecrets?.some((name) => pod.pullSecrets?.includes(name) !== true) === true;
}

/**
 * Keys that wait for a restart. Limits and log settings may differ with each release of the operator, and can wait for the next restart.
 */
function keysOf(answer: ObservedMember['answer']): string[] {
  return (answer?.config?.restartKeys ?? []).filter((key) => !/^(limits|log)\b/.test(key));
}

/** Names of the changed fields that cause the restart. */
function causeOf(stale: readonly ObservedMember[], { templates, devices }: RolloutInput): string {
  const names = stale.flatMap(({ member, pod, answer }) => {
    const before = pod?.restartFields || undefined;
    const fields = templates[member.pool]?.restartFields ?? '';
    const isForDevices = devices?.returning.has(member.id) === true && pod?.revision === templates[member.pool]?.revision;
    return [...(before === undefined ? [] : changedFields(before, fields)), ...keysOf(answer), ...(isForDevices ? ['RDMA devices'] : [])];
  });
  return [...new Set(names)].join(', ').slice(0, 256);
}

/** The rollout with the members that are restarted next. */
function withBatch(
  base: RolloutStatus,
  next: { readonly batch: readonly Restarting[]; readonly isFirst: boolean; readonly nowMs: number },
): RolloutStatus {
  const [current, ...concurrent] = next.batch;
  if (current === undefined) return base;
  return {
    ...withoutBatch(base),
    ...(next.isFirst && { first: current.id }),
    current: current.id,
    currentSince: new Date(next.nowMs).toISOString(),
    ...(current.drives !== undefined && { currentDrives: current.drives }),
    ...(concurrent.length > 0 && { concurrent }),
  };
}

function withoutBatch(rollout: RolloutStatus): RolloutStatus {
  const { current: _current, currentSince: _since, currentDrives: _drives, concurrent: _concurrent, ...rest } = rollout;
  return rest;
}

/** The recorded rollout continues while the templates are unchanged. A new one still waits for the members that are restarting. */
function startOrContinue(stale: readonly ObservedMember[], input: RolloutInput): RolloutStatus {
  const { recorded } = input;
  const goal = hashOf(Object.fromEntries(Object.entries(input.templates).map(([pool, { revision }]) => [pool, revision]))).slice(0, 12);
  // A restart for devices leaves the templates as they are, but must not inherit the approval or the canary of a finished rollout.
  const returning = stale.filter(({ member }) => input.devices?.returning.has(member.id) === true).map(({ pod }) => pod?.uid);
  const isFinished = recorded?.current === undefined && recorded?.done === recorded?.total;
  const isNew = isFinished && returning.length > 0;
  const isSame = recorded !== undefined && (stale.length === 0 || (recorded.id.startsWith(goal) && !isNew));
  if (!isSame || recorded === undefined) {
    const { current, currentSince, currentDrives, concurrent } = recorded ?? {};
    const carried = Object.entries(current === undefined ? {} : { current, currentSince, currentDrives, concurrent });
    const cause = causeOf(stale, input);
    return {
      id: isNew ? `${goal}-${hashOf(returning).slice(0, 6)}` : goal,
      done: 0,
      total: stale.length,
      ...(cause === '' ? {} : { cause }),
      ...Object.fromEntries(carried.filter(([, value]) => value !== undefined)),
    };
  }
  const { blockedReason: _reason, blockedMessage: _message, first, ...others } = recorded;
  // If the canary's machine is lost, the next member takes its place.
  const isFirstLost = input.members.some((observed) => observed.member.id === first && isLost(observed));
  const rest = first === undefined || isFirstLost ? others : { ...others, first };
  return { ...rest, total: Math.max(rest.total, stale.length), done: Math.max(0, Math.max(rest.total, stale.length) - stale.length) };
}

function finish(rollout: RolloutStatus): RolloutStatus {
  return { ...withoutBatch(rollout), done: rollout.total };
}

function whyOverdue(observed: ObservedMember, input: RolloutInput): string | undefined {
  const since = Date.parse(input.recorded?.currentSince ?? '');
  const waitedMs = input.nowMs - since;
  if (!(waitedMs > input.update.progressDeadlineSeconds * 1000)) return undefined;
  // A pod that became ready in time may still have to stay so for minReadySeconds, and twice as long as the canary.
  const readySinceMs = observed.pod?.readySinceMs ?? Number.POSITIVE_INFINITY;
  const wasInTime = readySinceMs - since <= input.update.progressDeadlineSeconds * 1000;
  if (wasInTime && input.nowMs - readySinceMs < 2 * input.update.minReadySeconds * 1000) return undefined;
  const trouble = observed.pod?.trouble ?? '';
  return `${nameMember(observed.member)} is not ready ${Math.round(input.update.progressDeadlineSeconds)} s after its restart${trouble === '' ? '' : `: ${trouble}`}`;
}
