/**
 * Which members are unavailable, and how many slots the sets of a member retain without it.
 *
 * Each set is evaluated separately, so a failed member blocks only the members that share a set with it. A slot is available if its drive
 * is serving and fully redundant, and its node is not about to be drained.
 */
import type { Coding } from '../../../node/layout/quorum.ts';
import type { LayoutStatus } from '../../api/status.ts';
import { isLost, whyLeaving } from './machine.ts';
import type { ObservedMember } from './members.ts';
import type { SetHealth } from './sets.ts';

/** Why all slots of a member count as unavailable; undefined if the member is available. */
export function whyUnavailable(
  observed: ObservedMember,
  from: { readonly nowMs: number; readonly minReadySeconds: number },
): string | undefined {
  const { node, pod } = observed;
  if (isLost(observed)) return node === undefined ? 'does not exist' : 'is not Ready';
  const leaving = whyLeaving(node);
  if (leaving !== undefined) return leaving;
  if (pod === undefined || pod.deletedAtMs !== undefined || !pod.ready) return 'has no ready storage pod';
  const readyMs = from.nowMs - (pod.readySinceMs ?? from.nowMs);
  return readyMs < from.minReadySeconds * 1000
    ? `has a storage pod that has been ready for less than ${from.minReadySeconds} s`
    : undefined;
}

/** A set without one member. */
export type Remainder = {
  readonly id: number;
  readonly coding: Coding;
  readonly health: SetHealth | undefined;
  readonly size: number;
  /** Slots that the member has in it. */
  readonly own: number;
  /** Available slots of other members. */
  readonly left: number;
  /** Which other slots are not available, and why. */
  readonly missing: readonly string[];
};

/** Each set of the member, without the member. */
export function setsWithout(
  target: ObservedMember,
  from: {
    readonly layout: LayoutStatus;
    readonly sets: readonly SetHealth[];
    /** Why members are unavailable, by ID. */
    readonly unavailable: ReadonlyMap<number, string>;
  },
): Remainder[] {
  const prefix = `${target.member.id}/`;
  return from.layout.sets.flatMap((set) => {
    const own = set.slots.filter((slot) => slot.startsWith(prefix)).length;
    if (own === 0) return [];
    const slots = Map.groupBy(set.slots, (slot) => Number(slot.split('/')[0]));
    const health = from.sets.find((candidate) => candidate.id === set.id);
    let left = 0;
    const missing: string[] = [];
    for (const [id, { length }] of slots) {
      if (id === target.member.id) continue;
      const why = from.unavailable.get(id);
      const available = why === undefined ? (health?.whole[id] ?? 0) : 0;
      left += available;
      if (why !== undefined) missing.push(`member ${id}, whose node ${why}`);
      else if (available < length) missing.push(`${length - available} of ${length} drives of member ${id}`);
    }
    return [{ id: set.id, coding: set, health, size: set.slots.length, own, left, missing }];
  });
}
