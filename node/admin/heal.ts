/**
 * The healing progress of this node's drives, from the counters of the data plane.
 *
 * The remaining time is estimated from the rate since the pass was first observed, which is the only state between requests.
 */
import type { DriveStatus, EngineStatus } from '../engine/addon.ts';
import type { DriveHealView, HealState, HealView, Redundancy } from './schemas.ts';

const STATES = {
  whole: { redundancy: 'Redundant', released: 'Whole' },
  blank: { redundancy: 'Blank', released: 'Blank' },
  dirty: { redundancy: 'Backfilling', released: 'Dirty' },
  healing: { redundancy: 'Healing', released: 'Healing' },
} as const;

/** A drive's state by its current and its released name. A drive that has not been checked since the start may be missing data. */
export function healStates(drive: Pick<DriveStatus, 'healState'>): { readonly redundancy: Redundancy; readonly released: HealState } {
  return STATES[drive.healState || 'healing'];
}

/** The number of keys whose writes the drives of other nodes missed, according to this node. */
export function hintsHeld(status: Pick<EngineStatus, 'drives'>): number {
  return status.drives.reduce((sum, drive) => sum + counterOf(drive, 'hints_held'), 0);
}

/** When the pass of each drive was first seen, and what was healed by then. */
export class HealRates {
  readonly #begun = new Map<number, { readonly atSeconds: number; readonly objects: number }>();

  /** Seconds that `left` objects take at the rate so far; null if the rate is unknown or nothing is left. */
  secondsLeft(drive: number, now: { readonly atSeconds: number; readonly objects: number; readonly left: number }): number | null {
    if (now.left === 0) {
      this.#begun.delete(drive);
      return null;
    }
    const begun = this.#begun.get(drive);
    if (begun === undefined || now.objects < begun.objects) {
      this.#begun.set(drive, { atSeconds: now.atSeconds, objects: now.objects });
      return null;
    }
    const healed = now.objects - begun.objects;
    return healed === 0 ? null : (now.left * (now.atSeconds - begun.atSeconds)) / healed;
  }
}

/** The response of GET /v1/heal. */
export function viewHeal(
  status: Pick<EngineStatus, 'drives'>,
  seen: { readonly uptimeSeconds: number; readonly rates: HealRates },
): HealView {
  const drives = status.drives.map((drive): DriveHealView => {
    const counter = (name: string): number => counterOf(drive, name);
    const [objects, left] = [counter('heal_objects_total'), counter('heal_objects_left')];
    return {
      index: drive.index,
      setId: drive.set,
      slot: drive.slot,
      redundancy: healStates(drive).redundancy,
      state: healStates(drive).released,
      reason: drive.healReason,
      unrecoverable: [...drive.healUnrecoverable],
      irreparable: [...drive.healUnrecoverable],
      objectsTotal: objects,
      bytesTotal: counter('heal_bytes_total'),
      failedTotal: counter('heal_failed_total'),
      objectsLeft: left,
      bytesLeft: counter('heal_bytes_left'),
      secondsLeft: seen.rates.secondsLeft(drive.index, { atSeconds: seen.uptimeSeconds, objects, left }),
      hintsWaiting: counter('heal_hints_waiting'),
      damagedWaiting: counter('heal_damaged_waiting'),
      leastShards: counter('heal_shards_least') || null,
      allShards: counter('heal_shards_all'),
      scrub: {
        objects: counter('scrub_objects_total'),
        bytes: counter('scrub_bytes_total'),
        damaged: counter('scrub_damaged_total'),
        differences: counter('scrub_differences_total'),
        passes: counter('scrub_passes_total'),
      },
    };
  });
  const fullyRedundant = drives.every((drive) => drive.redundancy === 'Redundant');
  return { fullyRedundant, whole: fullyRedundant, drives, hintsHeld: hintsHeld(status) };
}

function counterOf(drive: Pick<DriveStatus, 'counters'>, name: string): number {
  return drive.counters.find((candidate) => candidate.name === name)?.value ?? 0;
}
