/** Asks the safety rule (node/layout/safety.ts) whether a member may move, with what Kubernetes and the operator know of the cluster. */
import { isServing, whyNotReplaced } from '../../../node/layout/safety.ts';
import type { MemberReplacementSpec } from '../../api/replacement.ts';
import type { MemberStatus } from '../../api/status.ts';
import { unavailableMembers } from '../health/availability.ts';
import type { ObservedMember } from '../health/members.ts';
import type { GateInput } from '../restart/gates.ts';

export type SafetyInput = Pick<GateInput, 'nowMs' | 'update' | 'layout' | 'sets' | 'members'> & {
  /** Whether a rolling restart has chosen a member. */
  readonly isRestarting: boolean;
};

type Request = SafetyInput & {
  /** The administrator's entries that are pending. A member without one is replaced automatically. */
  readonly entries: readonly MemberReplacementSpec[];
  /** For a member whose node is marked for removal: the others whose nodes leave after it. */
  readonly waiting?: ReadonlySet<number>;
};

/** Why the member must keep its node for now; undefined if it may move. */
export function whyUnsafe({ member, answer }: ObservedMember, input: Request): string | undefined {
  const { sets, members, entries, nowMs, update, waiting } = input;
  const target = { node: member.id, name: member.nodeName, isReady: answer?.info?.ready };
  if (input.isRestarting && isServing(sets, target)) return 'a rolling restart is in progress';
  return whyNotReplaced(sets, {
    ...target,
    unavailable: unavailableMembers(members, { nowMs, minReadySeconds: update.minReadySeconds, waiting }),
    isEarly: waiting !== undefined,
    isAutomatic: entries.every(({ id }) => id !== member.id),
    members: members.map((other) => other.member),
    poweredOff: new Set(entries.flatMap(({ id, poweredOff }) => (poweredOff === true ? [id] : []))),
    confirmation: 'with --powered-off (poweredOff: true in its entry)',
  });
}

/** Another replaced member that shares a set with this one, and is not fully redundant yet. */
export function findBackfillingNeighbor({ id }: MemberStatus, { layout, members }: SafetyInput): MemberStatus | undefined {
  const sets = layout.sets.map(({ slots }) => slots.map((slot) => Number(slot.split('/')[0]))).filter((ids) => ids.includes(id));
  const neighbors = new Set(sets.flat());
  return members.find(({ member }) => member.backfillPending === true && member.id !== id && neighbors.has(member.id))?.member;
}
