/**
 * The health of an erasure set, from what is known of its slots. Every status, metric and alert about sets derives from `assessSet`, and so
 * does the safety rule (safety.ts).
 */
import { count } from '../text/count.ts';
import { type Coding, quorums } from './quorum.ts';

/**
 * | Condition | Votes | Has the shards of earlier writes |
 * |---|---|---|
 * | Unreachable, Failed, Blank | no | |
 * | Backfilling | yes | no |
 * | Healing | yes | except those that it missed |
 * | Unreported: its node is connected, but has not described the drive | presumably | presumably as Healing |
 * | Redundant | yes | yes |
 */
export type SlotCondition = 'Unreachable' | 'Failed' | 'Blank' | 'Backfilling' | 'Healing' | 'Unreported' | 'Redundant';

export type SlotFacts = {
  readonly node: number;
  readonly drive: number;
  readonly condition: SlotCondition;
  readonly reason?: string | undefined;
  /** Its drive rejects new data. */
  readonly full?: boolean | undefined;
  /** Writes leave it out while they can. It still votes, but lacks recent writes whatever its node reports (slow-members.ts). */
  readonly slow?: boolean | undefined;
  /** The number of objects that its drive lists as unrecoverable. */
  readonly unrecoverable?: number | undefined;
};

export type SetFacts = Coding & {
  readonly id: number;
  /** By slot. */
  readonly slots: readonly SlotFacts[];
  /** Keys that its slots may have missed without knowing it yet, by the hints that nodes hold. */
  readonly missedWrites?: number | undefined;
};

/** The best first. Healing: every drive serves and accepts data, but some lack shards. */
export const HEALTH_STATES = ['Healthy', 'Healing', 'Degraded', 'ReadOnly', 'Offline'] as const;
export type HealthState = (typeof HEALTH_STATES)[number];

export type SetAssessment = {
  readonly state: HealthState;
  /** Slots that count toward the quorums. */
  readonly voting: number;
  /** It is ReadOnly although it has its write quorum, because too few drives have free space. */
  readonly full: boolean;
  /** At least this many objects are unrecoverable. Several drives may list the same one. */
  readonly unrecoverable: number;
  /** No acknowledged version has fewer shards on the slots that serve. */
  readonly minShards: number;
  /** Why it is not Healthy. */
  readonly reason: string;
  /** What healing has yet to restore; empty if nothing. */
  readonly healing: string;
};

export const isVoting = ({ condition }: SlotFacts): boolean => !['Unreachable', 'Failed', 'Blank'].includes(condition);
export const hasData = (slot: SlotFacts): boolean => isVoting(slot) && slot.condition !== 'Backfilling';
export const isSlow = ({ slow }: SlotFacts): boolean => slow === true;
export const isRedundant = (slot: SlotFacts): boolean => slot.condition === 'Redundant' && !isSlow(slot);
export const acceptsWrites = (slot: SlotFacts): boolean => isVoting(slot) && slot.full !== true;

export function assessSet(set: SetFacts): SetAssessment {
  const { slots, missedWrites = 0 } = set;
  const voting = slots.filter(isVoting).length;
  const unrecoverable = Math.max(0, ...slots.map((slot) => slot.unrecoverable ?? 0));
  const state = stateOf(set, unrecoverable);
  const gaps = slots.flatMap(({ node, condition, slow }, slot) => {
    if (slow === true) return [`slot ${slot} of member ${node} is slow`];
    return condition === 'Redundant'
      ? []
      : [`slot ${slot} is ${condition === 'Unreported' ? 'not known to be fully redundant' : condition}`];
  });
  return {
    state,
    voting,
    full: state === 'ReadOnly' && voting >= quorums(set).write,
    unrecoverable,
    minShards: unrecoverable > 0 ? 0 : fewestShards(set),
    reason: reasonsOf(set, state).join('; '),
    healing: [...gaps, ...(missedWrites === 0 ? [] : [`${missedWrites} missed writes are not healed yet`])].join('; '),
  };
}

function stateOf(set: SetFacts, unrecoverable: number): HealthState {
  const { size, write, read } = quorums(set);
  const writable = set.slots.filter(acceptsWrites).length;
  // A drive that is being backfilled has no shard of an earlier version, and cannot confirm that there is none.
  if (set.slots.filter(hasData).length < read) return 'Offline';
  if (writable < write) return 'ReadOnly';
  if (writable < size || unrecoverable > 0 || set.slots.some(isSlow)) return 'Degraded';
  return set.slots.some(({ condition }) => condition === 'Healing' || condition === 'Backfilling') ? 'Healing' : 'Healthy';
}

/** A lower bound for the shards of every acknowledged version on the slots that serve, apart from the objects listed as unrecoverable. */
export function fewestShards(set: SetFacts): number {
  const { size, write } = quorums(set);
  const { slots, missedWrites = 0 } = set;
  const redundant = slots.filter(isRedundant).length;
  if (redundant === size && missedWrites === 0) return size;
  // W slots acknowledged the version, and each slot without data may be one of them.
  const ofWriteQuorum = write - (size - slots.filter(hasData).length);
  // Hints reach a slot within seconds of its return, and it is Healing from then on.
  return Math.max(0, ofWriteQuorum, Math.min(write, redundant));
}

/** The gravest first, because callers shorten the text. */
function reasonsOf(set: SetFacts, state: HealthState): string[] {
  const [worst] = set.slots.toSorted((left, right) => (right.unrecoverable ?? 0) - (left.unrecoverable ?? 0));
  const lost = worst?.unrecoverable ?? 0;
  const bySlot = set.slots.flatMap(({ node, drive, condition, reason, full, slow }, slot) => {
    const faults = [
      ...(condition === 'Redundant' || condition === 'Unreported' ? [] : [condition]),
      ...(full === true ? ['full'] : []),
      ...(slow === true ? ['slow'] : []),
    ];
    return faults.length === 0
      ? []
      : [`slot ${slot} (node ${node}, drive ${drive}) is ${faults.join(' and ')}${reason ? `: ${reason}` : ''}`];
  });
  return [
    ...(lost === 0 ? [] : [`at least ${count(lost, 'unrecoverable object')}, listed by GET /v1/heal on node ${worst?.node}`]),
    ...(state !== 'Offline' && mayLackShards(set) ? ['objects that the serving drives missed may be unreadable'] : []),
    ...bySlot,
  ];
}

/** Whether a version that was written while some of the serving slots were unavailable may have too few shards to be read. */
export function mayLackShards(set: SetFacts): boolean {
  return fewestShards(set) < set.data;
}

/** The state in the admin API, the resource and `openlake status`, whose released values do not include Healing. */
export function withoutHealing(state: HealthState): Exclude<HealthState, 'Healing'> {
  return state === 'Healing' ? 'Degraded' : state;
}
