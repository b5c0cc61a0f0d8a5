/**
 * May this member's pod be deleted now? Each gate asks one question, and the first that is shut is the reason to wait.
 *
 * | Gate | Open when |
 * |---|---|
 * | authority | the resource is neither paused nor deleted, and this operator certainly still leads |
 * | agreement | nodes agree on the state of the member's sets |
 * | previousBack | the member that was restarted last serves again with all its drives, and has done so for a while |
 * | spareShards | every version can still be read: one that was written while a slot was away may have only W shards |
 * | quorum | every set keeps its write quorum (or read quorum, by `update.availability`) without this member and all that are away |
 *
 * They look at the member's own sets only, so what is broken elsewhere holds back nobody. A pod whose container does not run takes
 * nothing away when it goes: for it, authority is enough.
 */
import type { ClusterSpec } from '../../api/cluster.ts';
import type { Reason } from '../../api/reasons.ts';
import type { LayoutStatus } from '../../api/status.ts';
import { keepOf } from '../../api/update.ts';
import { neededSlots } from '../../desired/sharing.ts';
import { type Remainder, setsWithout, whyAway } from '../health/away.ts';
import { isLost, whyLeaving } from '../health/machine.ts';
import type { MemberFacts } from '../health/members.ts';
import type { SetHealth } from '../health/sets.ts';

export type GateInput = {
  readonly nowMs: number;
  readonly leaseAgeMs: number;
  readonly paused: boolean;
  readonly deleting: boolean;
  readonly update: ClusterSpec['update'];
  /** A person accepted what the layout cannot spare. */
  readonly approved: boolean;
  readonly layout: LayoutStatus;
  readonly sets: readonly SetHealth[];
  readonly members: readonly MemberFacts[];
  /** The member that was restarted last. */
  readonly previous: Previous | undefined;
};

export type Previous = {
  readonly id: number;
  /** Whether it was the first of its rollout. */
  readonly isFirst: boolean;
  /** How many of its drives served before its restart; undefined if that is not recorded. */
  readonly drives: number | undefined;
};

export type Verdict = { readonly allowed: true } | { readonly allowed: false; readonly reason: Reason; readonly message: string };

/** With what stays of the member's sets when it goes. */
type SetsInput = GateInput & { readonly remainders: readonly Remainder[] };

type Gate = (target: MemberFacts, input: SetsInput) => Verdict;

/** Above the Lease's period (2 s), below the time in which another could have taken it. */
const MAXIMUM_LEASE_AGE_MS = 5_000;

const open: Verdict = { allowed: true };
const shut = (reason: Reason, message: string): Verdict => ({ allowed: false, reason, message });

/** The first gate that is shut, or open. */
export function mayRestart(target: MemberFacts, input: GateInput): Verdict {
  const gates: readonly Gate[] = target.pod?.running === false ? [authority] : [authority, agreement, previousBack, spareShards, quorum];
  const { nowMs, update } = input;
  const away = new Map<number, string>();
  for (const facts of input.members) {
    const why = whyAway(facts, { nowMs, minReadySeconds: update.minReadySeconds });
    if (why !== undefined) away.set(facts.member.id, why);
  }
  const withSets = { ...input, remainders: setsWithout(target, { ...input, away }) };
  for (const gate of gates) {
    const verdict = gate(target, withSets);
    if (!verdict.allowed) return verdict;
  }
  return open;
}

function authority(_target: MemberFacts, input: GateInput): Verdict {
  if (input.paused) return shut('RolloutPaused', 'spec.paused is true');
  if (input.deleting) return shut('RolloutPaused', 'the resource is being deleted');
  if (input.leaseAgeMs > MAXIMUM_LEASE_AGE_MS)
    return shut('LeaseTooOld', `the Lease was renewed ${Math.round(input.leaseAgeMs / 1000)} s ago`);
  return open;
}

function agreement(_target: MemberFacts, input: SetsInput): Verdict {
  const unknown = input.remainders.find(({ health }) => health === undefined || health.state === 'Unknown');
  if (unknown === undefined) return open;
  return shut('ViewsDisagree', `set ${unknown.id}: ${unknown.health?.reason ?? 'nobody was asked'}`);
}

function previousBack(target: MemberFacts, input: GateInput): Verdict {
  const { previous } = input;
  const facts = input.members.find(({ member }) => member.id === previous?.id);
  if (previous === undefined || facts === undefined || facts.member.id === target.member.id) return open;
  const why = whyNotBack(facts, { ...input, previous });
  return why === undefined ? open : shut('PreviousNotBack', `member ${previous.id} (${facts.member.nodeName}) ${why}`);
}

/** What a restarted member still lacks; undefined once it serves as before, or if its machine is lost or being taken away. */
export function whyNotBack(
  facts: MemberFacts,
  from: { readonly nowMs: number; readonly update: ClusterSpec['update']; readonly previous: Previous },
): string | undefined {
  const { pod, serving, drives } = facts;
  if (isLost(facts) || whyLeaving(facts.node) !== undefined) return undefined;
  if (pod === undefined || pod.deletedAtMs !== undefined || !pod.ready) return 'is not ready';
  if (serving === undefined || serving < (from.previous.drives ?? drives)) return 'does not serve with all its drives yet';
  const neededMs = from.update.minReadySeconds * 1000 * (from.previous.isFirst ? 2 : 1);
  const readyMs = from.nowMs - (pod.readySinceMs ?? from.nowMs);
  return readyMs < neededMs ? `has not been ready for ${neededMs / 1000} s yet` : undefined;
}

/** An approved rollout passes where the layout itself can't spare a node, and only while nothing else is away. */
function quorum(target: MemberFacts, input: SetsInput): Verdict {
  for (const { id, coding, size, own, left, missing } of input.remainders) {
    const needed = neededSlots(coding, keepOf(input.update));
    if (left >= needed) continue;
    const never = size - own < needed;
    if (never && input.approved && missing.length === 0) continue;
    const others = missing.length === 0 ? '' : `; away besides: ${missing.join(', ')}`;
    const message = `set ${id}: without ${target.member.nodeName} ${left} of ${size} slots stay, ${needed} must${others}`;
    return never ? shut('LayoutCannotSpareNode', message) : shut('SetsWouldLoseWrites', message);
  }
  return open;
}

/** Until all slots of a set are known to lack nothing, any version may be one that only W slots hold. */
function spareShards(target: MemberFacts, input: SetsInput): Verdict {
  for (const { id, health, coding, own, size, missing } of input.remainders) {
    const fewest = health?.minShards ?? 0;
    const takes = health === undefined ? own : (health.serving[target.member.id] ?? 0);
    if (fewest - takes >= coding.data) continue;
    const never = size - own < coding.data;
    if (never && input.approved && missing.length === 0) continue;
    const message =
      `set ${id}: a version may have ${fewest} shards, ${takes} of them on ${target.member.nodeName}, and needs ${coding.data}` +
      (health === undefined || health.healing === '' ? '' : ` (${health.healing})`);
    return never ? shut('LayoutCannotSpareNode', message) : shut('TooFewSpareShards', message);
  }
  return open;
}
