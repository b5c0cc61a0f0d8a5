/**
 * Decides whether a member's pod may be deleted now. The first closed gate gives the reason to wait.
 *
 * | Gate | Open when |
 * |---|---|
 * | mayAct | the resource is neither paused nor deleted, and this operator certainly still holds the Lease |
 * | agreement | nodes agree on the state of the member's sets |
 * | previousBack | each member of the previous batch has been serving with all its drives for `update.minReadySeconds` |
 * | canReturn | no taint, lack of resources or admission rule would keep the new pod from starting (obstacles.ts) |
 * | safety | the safety rule (node/layout/safety.ts) allows it, with the write or read quorum by `update.availability` |
 *
 * Only previousBack looks beyond the member's own sets, so other failures elsewhere block nothing. Deleting a pod whose container is not
 * running does not reduce availability, so it needs only mayAct and canReturn.
 */
import { type Refusal, type Restart, whyNotStopped } from '../../../node/layout/safety.ts';
import type { ClusterSpec } from '../../api/cluster.ts';
import type { Reason } from '../../api/reasons.ts';
import type { LayoutStatus, Restarting } from '../../api/status.ts';
import { keepOf } from '../../api/update.ts';
import { unavailableMembers } from '../health/availability.ts';
import { isLost, whyLeaving } from '../health/machine.ts';
import type { ObservedMember } from '../health/members.ts';
import type { SetHealth } from '../health/sets.ts';

export type GateInput = {
  readonly nowMs: number;
  readonly leaseAgeMs: number;
  readonly paused: boolean;
  readonly deleting: boolean;
  readonly update: ClusterSpec['update'];
  /** An administrator approved a restart that the layout does not tolerate. */
  readonly approved: boolean;
  readonly layout: LayoutStatus;
  readonly sets: readonly SetHealth[];
  readonly members: readonly ObservedMember[];
  /** Why members would get no new pod, by ID. */
  readonly obstacles?: ReadonlyMap<number, string>;
  /** The members that were restarted last. */
  readonly previous: readonly Previous[];
};

export type Previous = Restarting & {
  /** Whether it was the first of its rollout. */
  readonly isFirst: boolean;
};

export type GateResult = { readonly allowed: true } | { readonly allowed: false; readonly reason: Reason; readonly message: string };

type Gate = (target: ObservedMember, input: GateInput) => GateResult;

/** Above the Lease's renewal period (2 s), and below the time after which another replica could acquire it. */
export const MAX_LEASE_AGE_MS = 5_000;

const open: GateResult = { allowed: true };
const shut = (reason: Reason, message: string): GateResult => ({ allowed: false, reason, message });

/** The first closed gate, if any. */
export function mayRestart(target: ObservedMember, input: GateInput): GateResult {
  const gates: readonly Gate[] = target.pod?.running === false ? [mayAct, canReturn] : [mayAct, agreement, previousBack, canReturn, safety];
  for (const gate of gates) {
    const result = gate(target, input);
    if (!result.allowed) return result;
  }
  return open;
}

function mayAct(_target: ObservedMember, input: GateInput): GateResult {
  if (input.paused) return shut('RolloutPaused', 'spec.paused is true');
  if (input.deleting) return shut('RolloutPaused', 'the resource is being deleted');
  if (input.leaseAgeMs > MAX_LEASE_AGE_MS) return shut('LeaseTooOld', `the Lease was renewed ${Math.round(input.leaseAgeMs / 1000)} s ago`);
  return open;
}

function canReturn({ member }: ObservedMember, { obstacles }: GateInput): GateResult {
  const obstacle = obstacles?.get(member.id);
  return obstacle === undefined ? open : shut('PodCannotReturn', `member ${member.id} is not restarted, because ${obstacle}`);
}

function agreement({ member }: ObservedMember, { layout, sets }: GateInput): GateResult {
  for (const { id } of layout.sets.filter(({ slots }) => slots.some((slot) => slot.startsWith(`${member.id}/`)))) {
    const health = sets.find((set) => set.id === id);
    if (health === undefined || health.state === 'Unknown') return shut('ViewsDisagree', health?.reason ?? 'no node was queried');
  }
  return open;
}

function previousBack(_target: ObservedMember, input: GateInput): GateResult {
  for (const previous of input.previous) {
    const observed = input.members.find(({ member }) => member.id === previous.id);
    const why = observed && whyNotBack(observed, { ...input, previous });
    if (why !== undefined) return shut('PreviousNotBack', `member ${previous.id} (${observed?.member.nodeName}) ${why}`);
  }
  return open;
}

type Return = Pick<GateInput, 'nowMs' | 'update'> & { readonly previous: Previous };

/** Why a restarted member is not back yet; undefined once it serves as before, or if its machine is lost or being drained. */
export function whyNotBack(observed: ObservedMember, from: Return): string | undefined {
  return isLost(observed) || whyLeaving(observed.node) !== undefined ? undefined : whyNotServing(observed, from);
}

export function whyNotServing({ pod, serving, drives }: ObservedMember, from: Return): string | undefined {
  if (pod === undefined || pod.deletedAtMs !== undefined || !pod.ready) return 'is not ready';
  if (serving === undefined || serving < (from.previous.drives ?? drives)) return 'is not serving with all its drives yet';
  const neededMs = from.update.minReadySeconds * 1000 * (from.previous.isFirst ? 2 : 1);
  const readyMs = from.nowMs - (pod.readySinceMs ?? from.nowMs);
  return readyMs < neededMs ? `has not been ready for ${neededMs / 1000} s yet` : undefined;
}

function safety(target: ObservedMember, input: GateInput): GateResult {
  const refusal = whyUnsafe(target, input, { keep: keepOf(input.update), approved: input.approved });
  return refusal === undefined ? open : shut(refusal.reason, refusal.message);
}

export function whyUnsafe({ member }: ObservedMember, input: GateInput, terms: Pick<Restart, 'keep' | 'approved'>): Refusal | undefined {
  const { nowMs, update, layout, sets, members } = input;
  const unavailable = unavailableMembers(members, { nowMs, minReadySeconds: update.minReadySeconds });
  const ids = new Set(layout.sets.map(({ id }) => id));
  return whyNotStopped(
    sets.filter(({ id }) => ids.has(id)),
    { ...terms, node: member.id, name: member.nodeName, unavailable },
  );
}
