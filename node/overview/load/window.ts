/** The load of a node's users and buckets in the recent period, from the samples of its data plane. Pure. */
import type { RawLoad } from '../../engine/addon.ts';
import { LOAD_PERIOD_SECONDS } from '../../text/load-summary.ts';
import { addCounts, type Load, NO_COUNTS } from './counts.ts';

/** Timers are late, which must not keep a sample for another step. */
const TOLERANCE_MS = 500;

type Step = { readonly startMs: number; readonly endMs: number; readonly loads: readonly RawLoad[] };

export class LoadWindow {
  #steps: readonly Step[] = [];

  /** `loads` are those since the last call. `nowMs` is of a monotonic clock. */
  add(loads: readonly RawLoad[], nowMs: number): void {
    const step = { startMs: this.#steps.at(-1)?.endMs ?? nowMs, endMs: nowMs, loads };
    this.#steps = [...this.#steps.filter(({ endMs }) => nowMs - endMs < LOAD_PERIOD_SECONDS * 1000 - TOLERANCE_MS), step];
  }

  /** Shorter than the period after a start, and longer after a stall. */
  get seconds(): number {
    return Math.max(1, ((this.#steps.at(-1)?.endMs ?? 0) - (this.#steps[0]?.startMs ?? 0)) / 1000);
  }

  /** Each with its latest rate limit. */
  totals(wanted: RawLoad['kind']): Load[] {
    const totals = new Map<string, Load>();
    for (const { kind, ...load } of this.#steps.flatMap(({ loads }) => loads)) {
      if (kind === wanted) totals.set(load.name, { ...load, ...addCounts(totals.get(load.name) ?? NO_COUNTS, load) });
    }
    return [...totals.values()];
  }
}
