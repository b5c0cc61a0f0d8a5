/**
 * The rolling restart: which member is next, and whether its pod may be deleted now.
 *
 * One member is restarted at a time. It is written to the status before its pod is deleted, so that an operator that restarts meanwhile
 * knows which one to wait for. Pods that don't run go first, then members from the highest id to the lowest, as far as the gates
 * (gates.ts) let them. The first is the canary. If a member is not back at the deadline, no other one is restarted.
 *
 * A member whose machine is lost is neither restarted nor waited for. Its outdated pod is restarted when the machine returns.
 */
import type { Reason } from '../../api/reasons.ts';
import type { RolloutStatus } from '../../api/status.ts';
import { hashOf } from '../../desired/hash.ts';
import { changedFields, type LastTemplate } from '../../desired/revision.ts';
import type { RdmaDevices } from '../health/devices.ts';
import { isLost, whyLeaving } from '../health/machine.ts';
import { nameMember } from '../health/member-names.ts';
import type { ObservedMember } from '../health/members.ts';
import type { ObservedPod } from '../snapshot.ts';
import { type GateInput, mayRestart, type Previous, whyNotBack } from './gates.ts';

export type RolloutInput = Omit<GateInput, 'approved' | 'previous'> & {
  /** Value of the annotation that approves a rollout. */
  readonly approval: string | undefined;
  /** The desired pod template, by pool. */
  readonly templates: Readonly<Record<string, Pick<ObservedPod, 'revision' | 'restartFields' | 'capabilities'>>>;
  /** The pod template of the DaemonSets on the API server, by pool. */
  readonly lastTemplates: ReadonlyMap<string, LastTemplate>;
  /** Hash of the configuration by node name. */
  readonly configHashes: ReadonlyMap<string, string>;
  readonly devices?: Pick<RdmaDevices, 'waiting'>;
  readonly recorded: RolloutStatus | undefined;
};

/** The one pod to delete now. */
export type Restart = { readonly pod: ObservedPod; readonly memberId: number; readonly message: string };

export type RolloutPlan = {
  readonly rollout: RolloutStatus | undefined;
  readonly restart: Restart | undefined;
  /** Why a member did not recover before the deadline. */
  readonly stuck: string | undefined;
  /** Whether pods still have to be restarted or become ready. */
  readonly active: boolean;
};

/** The next step of the rollout. */
export function planRollout(input: RolloutInput): RolloutPlan {
  const { recorded, members } = input;
  const stale = members.filter((observed) => !isLost(observed) && isStale(observed, input));
  if (stale.length === 0 && recorded === undefined) return { rollout: undefined, restart: undefined, stuck: undefined, active: false };

  const base = startOrContinue(stale, input);
  const previous = previousOf(base);
  const current = members.find((observed) => observed.member.id === previous?.id);
  const isRestarting =
    previous !== undefined &&
    current !== undefined &&
    !isStale(current, input) &&
    whyNotBack(current, { ...input, previous }) !== undefined;
  if (stale.length === 0 && !isRestarting) {
    return { rollout: finish(base), restart: undefined, stuck: undefined, active: false };
  }
  const stuck = isRestarting ? whyOverdue(current, input) : undefined;
  const { target, blocked } = findNext(stale, { base, previous, input });
  if (target === undefined) return { rollout: base, restart: undefined, stuck, active: true };
  if (blocked !== undefined) {
    const rollout = { ...base, blockedReason: blocked.reason, blockedMessage: blocked.message.slice(0, 512) };
    return { rollout, restart: undefined, stuck, active: true };
  }
  if (recorded?.id !== base.id || recorded.current !== target.member.id) {
    // The status first; the next pass deletes the pod.
    return { rollout: markCurrent(target, { base, nowMs: input.nowMs }), restart: undefined, stuck: undefined, active: true };
  }
  const { pod, member } = target;
  const message = `restarting pod ${pod.name} of member ${member.id} on ${member.nodeName} (${base.done + 1} of ${base.total})`;
  return { rollout: base, restart: { pod, memberId: member.id, message }, stuck, active: true };
}

/** Whether a pod is of an older template, cannot get a device or a capability, or read a configuration with keys that wait for a restart. */
function isStale({ member, pod, answer }: ObservedMember, input: RolloutInput): boolean {
  if (pod === undefined || pod.deletedAtMs !== undefined) return false;
  if (pod.revision !== input.templates[member.pool]?.revision) return true;
  if (input.devices?.waiting.includes(pod.name) === true || failsWithNeedlessCapability(pod, input)) return true;
  return keysOf(answer).length > 0 && answer?.config?.hash === input.configHashes.get(member.nodeName);
}

/**
 * Earlier operators requested SYS_RESOURCE for every pod, and a container does not start on a node that lacks it. Other differences from the
 * template do not count: an admission webhook would add them to the next pod too, which would then be deleted again.
 */
function failsWithNeedlessCapability(pod: ObservedPod, { templates }: RolloutInput): boolean {
  const fails =
    !pod.running && /^(?:CrashLoopBackOff|RunContainerError|CreateContainerError|StartError|ContainerCannotRun)/.test(pod.trouble);
  return (
    fails && pod.capabilities?.includes('SYS_RESOURCE') === true && templates[pod.pool]?.capabilities?.includes('SYS_RESOURCE') !== true
  );
}

/**
 * Keys that wait for a restart. Limits and log settings may differ with each release of the operator, and can wait for the next restart.
 */
function keysOf(answer: ObservedMember['answer']): string[] {
  return (answer?.config?.restartKeys ?? []).filter((key) => !/^(limits|log)\b/.test(key));
}

/** Names of the changed fields that cause the restart. A pod from operator 0.1.0 does not record its fields; its template may. */
function causeOf(stale: readonly ObservedMember[], { templates, lastTemplates }: RolloutInput): string {
  const names = stale.flatMap(({ member, pod, answer }) => {
    const last = lastTemplates.get(member.pool);
    const before = pod?.restartFields || (last?.revision === pod?.revision ? last?.fields : undefined);
    const fields = templates[member.pool]?.restartFields ?? '';
    return [...(before === undefined ? [] : changedFields(before, fields)), ...keysOf(answer)];
  });
  return [...new Set(names)].join(', ').slice(0, 256);
}

function previousOf({ current, first, currentDrives }: RolloutStatus): Previous | undefined {
  return current === undefined ? undefined : { id: current, isFirst: first === current, drives: currentDrives };
}

/** The rollout with the member that is restarted next. */
function markCurrent(target: ObservedMember, from: { readonly base: RolloutStatus; readonly nowMs: number }): RolloutStatus {
  const { currentDrives: _drives, ...base } = from.base;
  const { member, serving } = target;
  return {
    ...base,
    first: base.done === 0 ? member.id : (base.first ?? member.id),
    current: member.id,
    currentSince: new Date(from.nowMs).toISOString(),
    ...(serving === undefined ? {} : { currentDrives: serving }),
  };
}

/** The recorded rollout continues while the templates are unchanged. A new one still waits for the member that is restarting. */
function startOrContinue(stale: readonly ObservedMember[], input: RolloutInput): RolloutStatus {
  const { recorded } = input;
  const goal = hashOf(Object.fromEntries(Object.entries(input.templates).map(([pool, { revision }]) => [pool, revision]))).slice(0, 12);
  const isSame = recorded !== undefined && (stale.length === 0 || recorded.id === goal);
  if (!isSame || recorded === undefined) {
    const { current, currentSince, currentDrives } = recorded ?? {};
    const carried = Object.entries(current === undefined ? {} : { current, currentSince, currentDrives });
    const cause = causeOf(stale, input);
    return {
      id: goal,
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
  const { current: _current, currentSince: _since, currentDrives: _drives, ...rest } = rollout;
  return { ...rest, done: rest.total };
}

/** Pods that are not running go first, at no cost to availability. Nodes that are being drained go late: a restart may hang there. */
function rank({ member, pod, node }: ObservedMember, { obstacles }: RolloutInput): number {
  if (obstacles?.has(member.id) === true) return 4;
  if (pod?.running === false) return 0;
  if (whyLeaving(node) !== undefined) return 3;
  return pod?.ready === false ? 1 : 2;
}

type Blocked = { readonly reason: Reason; readonly message: string };

type RolloutContext = { readonly base: RolloutStatus; readonly previous: Previous | undefined; readonly input: RolloutInput };

/** The first member that may restart now, since gates apply per member. If none may, the first member and what it waits for. */
function findNext(
  stale: readonly ObservedMember[],
  context: RolloutContext,
): { readonly target?: WithPod; readonly blocked?: Blocked | undefined } {
  const { input } = context;
  const order = stale.filter(hasPod).toSorted((left, right) => rank(left, input) - rank(right, input) || right.member.id - left.member.id);
  let first: ReturnType<typeof findNext> = {};
  for (const target of order) {
    const blocked = whyBlocked(target, context);
    if (blocked === undefined) return { target };
    if (first.target === undefined) first = { target, blocked };
  }
  return first;
}

type WithPod = ObservedMember & { readonly pod: ObservedPod };

function hasPod(observed: ObservedMember): observed is WithPod {
  return observed.pod !== undefined;
}

function whyBlocked(target: ObservedMember, { base, previous, input }: RolloutContext): Blocked | undefined {
  const approved = input.approval === base.id;
  if (input.update.type === 'OnApproval' && !approved && target.pod?.running !== false) {
    return { reason: 'WaitingForApproval', message: `waiting for annotation openlake.dev/approve-rollout=${base.id}` };
  }
  const result = mayRestart(target, { ...input, approved, previous });
  return result.allowed ? undefined : result;
}

function whyOverdue(observed: ObservedMember, input: RolloutInput): string | undefined {
  const since = Date.parse(input.recorded?.currentSince ?? '');
  const waitedMs = input.nowMs - since;
  if (!(waitedMs > input.update.progressDeadlineSeconds * 1000)) return undefined;
  const trouble = observed.pod?.trouble ?? '';
  return `${nameMember(observed.member)} is not ready ${Math.round(input.update.progressDeadlineSeconds)} s after its restart${trouble === '' ? '' : `: ${trouble}`}`;
}
