/**
 * Applies the data plane's judgement of slow members to erasure sets. Pure.
 *
 * The nodes have agreed on it already, so one current report suffices. It need not be that of the slow node, which may come too late.
 */
import { causeOf, type SlowMember } from '../text/slow-member.ts';
import { isVoting, type SetFacts, type SlotFacts } from './health.ts';

/** The same for all reports of one slow drive, or of one slow node. */
export const slowKey = (slow: SlowMember): string => (causeOf(slow) === 'Drive' ? `${slow.node}/${slow.drive}` : `${slow.node}`);

const rank = (slow: SlowMember): number => (causeOf(slow) === 'Drive' ? slow.drive : -1);

/** Each slow member once, from the report that has known it longest. By node, with the node itself before its drives. */
export function mergeSlowMembers(
  reports: readonly ({ readonly slowMembers?: readonly SlowMember[] | undefined } | undefined)[],
): SlowMember[] {
  const listed = reports.flatMap((report) => report?.slowMembers ?? []).toSorted((left, right) => left.seconds - right.seconds);
  const merged = new Map(listed.map((slow) => [slowKey(slow), slow]));
  return [...merged.values()].toSorted((left, right) => left.node - right.node || rank(left) - rank(right));
}

/** Why the drive is avoided; undefined if it is not. */
export function slownessOf({ node, drive }: Pick<SlotFacts, 'node' | 'drive'>, members: readonly SlowMember[]): SlowMember | undefined {
  return members.find((slow) => slow.node === node && (causeOf(slow) !== 'Drive' || slow.drive === drive));
}

/** A slot that does not serve is described by that alone. */
export function markSlow(slot: SlotFacts, members: readonly SlowMember[]): SlotFacts {
  return isVoting(slot) && slownessOf(slot, members) !== undefined ? { ...slot, slow: true } : slot;
}

export function withSlowSlots<Set extends SetFacts>(set: Set, members: readonly SlowMember[]): Set {
  return members.length === 0 ? set : { ...set, slots: set.slots.map((slot) => markSlow(slot, members)) };
}
