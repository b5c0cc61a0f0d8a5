/**
 * Healing progress for the status.
 *
 * Numbers are rounded to two significant digits: exact ones change every second and would cause as many status writes.
 */
import type { HealView } from '../../../node/admin/schemas.ts';
import type { MemberStatus } from '../../api/status.ts';

export type Progress = NonNullable<MemberStatus['healing']>;

/** The progress of a member's healing drives; undefined if there are none, or its node did not respond. */
export function progressOf(heal: HealView | undefined): Progress | undefined {
  const lacking = (heal?.drives ?? []).filter(({ redundancy }) => redundancy !== 'Redundant');
  if (lacking.length === 0) return undefined;
  const sum = (amount: (drive: HealView['drives'][number]) => number): number => lacking.reduce((total, drive) => total + amount(drive), 0);
  const left = sum(({ objectsLeft, hintsWaiting, damagedWaiting }) => objectsLeft + hintsWaiting + damagedWaiting);
  // A node can estimate the time only for a blank drive that is filled, not for one that missed some writes.
  const seconds = lacking.map(({ redundancy, secondsLeft }) => (redundancy === 'Backfilling' ? secondsLeft : null));
  const longest = seconds.every((value) => value !== null) ? Math.max(...seconds) : undefined;
  return {
    drives: lacking.length,
    objectsDone: roundToTwoDigits(sum(({ objectsTotal }) => objectsTotal)),
    // A drive that just started to heal does not know yet what it lacks.
    ...(left === 0 ? {} : { objectsLeft: roundToTwoDigits(left) }),
    ...(longest === undefined ? {} : { minutesLeft: roundToTwoDigits(Math.ceil(longest / 60)) }),
  };
}

/** Such as `1 drive healing: 37000 objects done, about 60000 left`. */
export function describeProgress({ drives, objectsDone, objectsLeft, minutesLeft }: Progress): string {
  const subject = drives === 1 ? '1 drive healing' : `${drives} drives healing`;
  const left = objectsLeft === undefined ? 'remainder unknown' : `about ${objectsLeft} left`;
  return `${subject}: ${objectsDone} objects done, ${left}${minutesLeft === undefined ? '' : `, about ${minutesLeft} min`}`;
}

/** All members together, for a column of `kubectl get`; undefined if nothing heals. */
export function summarizeProgress(members: readonly MemberStatus[]): string | undefined {
  const all = members.flatMap(({ healing }) => (healing === undefined ? [] : [healing]));
  if (all.length === 0) return undefined;
  const drives = all.reduce((sum, progress) => sum + progress.drives, 0);
  const isKnown = all.every(({ objectsLeft }) => objectsLeft !== undefined);
  const left = roundToTwoDigits(all.reduce((sum, { objectsLeft = 0 }) => sum + objectsLeft, 0));
  return `${drives} ${drives === 1 ? 'drive' : 'drives'}${isKnown ? `, ${left} objects left` : ''}`;
}

export function roundToTwoDigits(value: number): number {
  return Number(value.toPrecision(2));
}
