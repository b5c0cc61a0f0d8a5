/** Turns what nodes report about slots (GET /v1/sets) into the facts that health.ts assesses. */
import { isSlow, isVoting, type SetFacts, type SlotCondition, type SlotFacts } from './health.ts';
import type { ErasureSet } from './layout.ts';
import { codingOf } from './quorum.ts';

export type SlotReport = {
  readonly slot: number;
  readonly nodeId: number;
  readonly drive: number;
  readonly state: string;
  readonly reason?: string | undefined;
  /** Absent if only the link to its node is known. */
  readonly redundancy?: string | undefined;
  readonly full?: boolean | undefined;
  readonly unrecoverable?: number | undefined;
};

/** One node's report of one set. */
export type SetReport = { readonly nodeId: number; readonly slots: readonly SlotReport[] };

const CONDITIONS: readonly SlotCondition[] = ['Redundant', 'Blank', 'Backfilling', 'Healing'];

export function slotFacts({ nodeId: node, drive, state, reason, redundancy, full, unrecoverable }: SlotReport): SlotFacts {
  if (state !== 'Serving') return { node, drive, condition: state === 'Failed' ? 'Failed' : 'Unreachable', reason: reason ?? '' };
  return { node, drive, condition: CONDITIONS.find((known) => known === redundancy) ?? 'Unreported', full, unrecoverable };
}

/** What each node says of its own slots, by slot. Only a drive's own node knows its state. */
export function ownSlots(reports: readonly SetReport[]): Map<number, SlotReport> {
  return new Map(reports.flatMap(({ nodeId, slots }) => slots.filter((slot) => slot.nodeId === nodeId).map((slot) => [slot.slot, slot])));
}

/** A set by the word of each drive's own node. A node that did not report counts as Unreported while another one is connected to it. */
export function factsByOwners(set: ErasureSet, reports: readonly SetReport[]): SetFacts {
  const own = ownSlots(reports);
  const facts = set.slots.map(({ node, drive }, slot): SlotFacts => {
    const report = own.get(slot);
    if (report !== undefined) return slotFacts(report);
    const isLinked = reports.some((other) => other.slots[slot]?.state === 'Serving');
    return { node, drive, condition: isLinked ? 'Unreported' : 'Unreachable' };
  });
  return { id: set.id, ...codingOf(set), slots: facts };
}

const missesWrites = ({ slots }: SetFacts): boolean => slots.some((slot) => !isVoting(slot) || isSlow(slot));

/**
 * Attributes the hints that all nodes hold to sets. Nodes do not report which slots they are for. A serving slot receives its hints within
 * seconds, so the remaining ones are for sets with an unavailable or slow slot.
 */
export function withMissedWrites<Set extends SetFacts>(sets: readonly Set[], hints: number): Set[] {
  const isComplete = !sets.some(missesWrites);
  return sets.map((set) => ({ ...set, missedWrites: isComplete || missesWrites(set) ? hints : 0 }));
}
