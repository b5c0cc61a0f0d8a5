/** The state of each member, from its pod, its Node and its admin API. */

import { type DriveView, type InfoView, NETWORK_REASONS } from '../../../node/admin/schemas.ts';
import { describeShortage } from '../../../node/config/memory-need.ts';
import type { Reason } from '../../api/reasons.ts';
import type { MemberStatus } from '../../api/status.ts';
import { taintText } from '../../desired/tolerations.ts';
import type { ObservedAnswer, ObservedNode, ObservedPod, Snapshot } from '../snapshot.ts';
import { progressOf } from './healing.ts';
import { removalMarkOf, whyLeaving } from './machine.ts';
import { describeRdma } from './rdma.ts';
import { findSlowness, type Slowness } from './slowness.ts';

export type ObservedMember = {
  readonly member: MemberStatus;
  readonly pod: ObservedPod | undefined;
  readonly node: ObservedNode | undefined;
  readonly answer: ObservedAnswer | undefined;
  /** Why its pool lacks pods, if Kubernetes reported it. */
  readonly refusal?: string | undefined;
  /** How many of its drives have a slot. */
  readonly drives: number;
  /** How many of these are serving; undefined while the member is not. */
  readonly serving: number | undefined;
  /** Which of its drives are not fully redundant, and what healing waits for. */
  readonly healing: readonly string[];
  /** Only if the nodes report it, or one of its drives, as slow. */
  readonly slowness?: Slowness | undefined;
  /** What this pass decided about its replacement. The status keeps it only while every pass decides it again. */
  readonly pending?: Pick<MemberStatus, 'downSince' | 'claimedNode'>;
};

type MemberState = { readonly state: NonNullable<MemberStatus['state']>; readonly reason: Reason; readonly message: string };

export function gatherMembers(members: readonly MemberStatus[], snapshot: Snapshot): ObservedMember[] {
  const slow = findSlowness(snapshot);
  return members.map((member) => {
    // While a pod ends, its successor may be on the node already. The successor counts.
    const pods = snapshot.pods.filter((pod) => pod.nodeName === member.nodeName && pod.pool === member.pool);
    const pod = pods.find((candidate) => candidate.deletedAtMs === undefined) ?? pods[0];
    const answer = snapshot.answers.get(member.id);
    const node = snapshot.nodes.find((candidate) => candidate.name === member.nodeName);
    const drives = answer?.info?.drives.filter((drive) => drive.setId !== null) ?? [];
    const serving = answer?.info?.ready === true ? drives.filter(isServing).length : undefined;
    return {
      member,
      pod,
      node,
      answer,
      refusal: snapshot.refusals?.get(member.pool),
      drives: drives.length,
      serving,
      healing: healingOf(answer),
      slowness: slow.get(member.id),
    };
  });
}

function healingOf(answer: ObservedAnswer | undefined): string[] {
  return (answer?.view?.sets ?? []).flatMap((set) =>
    set.slots.flatMap(({ nodeId, drive, state, redundancy = 'Redundant' }) => {
      if (nodeId !== answer?.view?.nodeId || state !== 'Serving' || redundancy === 'Redundant') return [];
      const reason = answer.heal?.drives.find(({ index }) => index === drive)?.reason ?? '';
      return [`drive ${drive} (set ${set.id}) is ${redundancy}${reason === '' ? '' : `: ${reason}`}`];
    }),
  );
}

function isServing({ state }: DriveView): boolean {
  return state !== 'Failed' && state !== 'Rebuilding';
}

/** Whether Kubernetes confirms that a member is down, so that its silence is not just a blocked admin port. */
export function isStopped({ pod, node, answer }: ObservedMember): boolean {
  return answer?.info === undefined && (node?.ready === false || pod?.running !== true);
}

/** What was decided for a member, without the state that it is in. */
export function placementOf(member: MemberStatus): MemberStatus {
  const { id, pool, nodeName, address, zone, incarnation = 0, previousNodes = [], backfillPending = false } = member;
  return {
    id,
    pool,
    nodeName,
    address,
    zone,
    ...(member.joining === true ? { joining: true } : {}),
    ...(incarnation === 0 ? {} : { incarnation }),
    ...(previousNodes.length === 0 ? {} : { previousNodes }),
    ...(backfillPending ? { backfillPending } : {}),
  };
}

/** The member as the status shows it. */
export function describeMember(observed: ObservedMember): MemberStatus {
  const { state, reason, message } = withSlowness(memberState(observed), observed);
  const { pod, answer } = observed;
  const progress = progressOf(answer?.heal);
  // Kept while the node restarts, so that the certificate is not issued again for that. A node responds before it has found its address.
  const { storageAddress } = answer?.info?.ready === true ? (answer.info.network ?? {}) : { ...observed.member, ...answer?.info?.network };
  const removalMark = removalMarkOf(observed);
  return {
    ...placementOf(observed.member),
    ...(removalMark === undefined ? {} : { removalMark }),
    ...(storageAddress === undefined ? {} : { storageAddress }),
    ...observed.pending,
    state,
    ...(state === 'Serving' && message === '' ? {} : { reason, message: message.slice(0, 512) }),
    ...(pod === undefined ? {} : { podName: pod.name, revision: pod.revision }),
    ...(answer?.config === undefined ? {} : { configHash: answer.config.hash }),
    ...(answer?.info === undefined ? {} : { engine: answer.info.engine.kind }),
    ...(answer?.info?.rdma === undefined ? {} : { rdma: describeRdma(answer.info.rdma, 256) }),
    ...(progress === undefined ? {} : { healing: progress }),
  };
}

/** If a node gets no pod, the most likely cause is a taint. */
function describeTaints({ taints = [] }: ObservedNode): string {
  const hard = taints.filter((taint) => taint.effect !== 'PreferNoSchedule').map(taintText);
  return hard.length === 0 ? '' : `; the node has taints: ${hard.join(', ')}`;
}

/** Why a running pod does not answer. In a crash loop it runs for some seconds each time, so its last termination message counts too. */
function describeSilence({ ready, terminationMessage }: ObservedPod, answer: ObservedAnswer | undefined): string {
  const silence = answer?.error ?? 'not queried yet';
  return ready || terminationMessage === '' ? silence : `last terminated with: ${terminationMessage}; after the restart: ${silence}`;
}

function memberState({ member, pod, node, answer, refusal, drives, serving, healing }: ObservedMember): MemberState {
  // This comes first: what else is known of such a node is outdated, or follows from it.
  if (node?.ready === false) {
    const stillServing = answer?.info?.ready === true ? '; its storage pod is serving, but no Service routes to it' : '';
    return { state: 'Unreachable', reason: 'NodeNotReady', message: `node ${member.nodeName} is not ready${stillServing}` };
  }
  if (pod === undefined) {
    if (node === undefined) return { state: 'Unreachable', reason: 'NoPod', message: `node ${member.nodeName} does not exist` };
    const why = refusal === undefined ? describeTaints(node) : `: ${refusal}`;
    return { state: 'Joining', reason: 'NoPod', message: `there is no pod on node ${member.nodeName} yet${why}` };
  }
  if (pod.deletedAtMs !== undefined) return { state: 'Starting', reason: 'NotReady', message: `pod ${pod.name} is terminating` };
  if (pod.phase === 'Failed') return { state: 'Failed', reason: 'PodFailed', message: `pod ${pod.name} failed: ${pod.trouble}` };
  if (!pod.running) {
    const failed = /BackOff|Err|Invalid|Crash/.test(pod.trouble);
    const message = `pod ${pod.name} is not running${pod.trouble === '' ? '' : `: ${pod.trouble}`}`;
    return { state: failed ? 'Failed' : 'Starting', reason: 'PodNotRunning', message };
  }
  if (answer?.info === undefined) {
    return { state: pod.ready ? 'Unreachable' : 'Starting', reason: 'NoAnswer', message: describeSilence(pod, answer) };
  }
  if (!answer.info.ready) return { state: 'Starting', reason: 'NotReady', message: `pod ${pod.name} is not serving yet` };
  if (serving !== drives) {
    const failed = answer.info.drives.filter((drive) => drive.setId !== null && !isServing(drive));
    const message = failed.map((drive) => `drive ${drive.index} (${drive.path}): ${drive.reason}`).join('; ');
    return { state: 'CatchingUp', reason: 'DrivesFailed', message };
  }
  if (!pod.ready) return { state: 'Starting', reason: 'NotReady', message: `pod ${pod.name} is not ready yet` };
  const leaving = whyLeaving(node);
  if (leaving !== undefined) return { state: 'Maintenance', reason: 'NodeCordoned', message: `node ${member.nodeName} ${leaving}` };
  if (healing.length > 0) return { state: 'CatchingUp', reason: 'DrivesHealing', message: healing.join('; ') };
  return withNetworkProblem(servingState(answer.info), answer.info);
}

/** Slowness goes before the reasons of a member that serves with all drives. A graver reason keeps its place, with both messages. */
function withSlowness(other: MemberState, { slowness, pod }: ObservedMember): MemberState {
  if (slowness === undefined) return other;
  // Its peers are connected to it, and its admin port is as slow as the rest of it.
  if (other.reason === 'NoAnswer' && pod?.ready === true && slowness.reason !== 'SlowDrive') return { state: 'Serving', ...slowness };
  if (other.state !== 'Serving' && other.reason !== 'DrivesHealing') return { ...other, message: `${other.message}; ${slowness.message}` };
  return { ...other, ...slowness, ...(other.message !== '' && { message: `${slowness.message}; ${other.message}` }) };
}

function servingState(info: InfoView): MemberState {
  // Drives on the same disk have the same warning.
  const warnings = new Set(info.drives.flatMap((drive) => drive.warnings ?? []));
  if (warnings.size > 0) return { state: 'Serving', reason: 'DrivesAtRisk', message: [...warnings].join('; ') };
  const { memoryShortage } = info;
  if (memoryShortage !== undefined) {
    const message = `${describeShortage('spec.io.memory', memoryShortage)}, which restarts the pods`;
    return { state: 'Serving', reason: 'MemoryTooSmall', message };
  }
  return { state: 'Serving', reason: 'Serving', message: '' };
}

/** Another reason keeps its place, but does not hide this one's message. */
function withNetworkProblem(other: MemberState, { network: { problem } = {} }: InfoView): MemberState {
  const reason = NETWORK_REASONS.find((known) => known === problem?.reason);
  if (problem === undefined || reason === undefined) return other;
  const message = `${problem.cause}: ${problem.remedy}`;
  return other.message === '' ? { ...other, reason, message } : { ...other, message: `${other.message}; ${message}` };
}
