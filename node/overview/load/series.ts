/**
 * The counters behind the metrics of users or of buckets: one series for each of the busiest, and one for all others. Pure.
 *
 * Each request is counted once, in the series that its name has at that moment, and nothing moves between series. So none ever falls.
 */
import { addCounts, busiest, type Counts, type Load, NO_COUNTS } from './counts.ts';

export const MAX_NAMED = 20;
/** A name that has a series keeps it against one that is up to this much busier, so that equal loads do not take turns. */
const INCUMBENT_FACTOR = 1.2;
/** A name that returns continues its counters. One that so many others have followed starts at 0, as after a restart. */
const MAX_REMEMBERED = 4096;

export class LoadSeries {
  #named: ReadonlySet<string> = new Set();
  /** Of present and former series, the most recent last. */
  readonly #totals = new Map<string, Counts>();
  #others = NO_COUNTS;

  /** Gives series to the busiest of `recent`. Idle names keep theirs while there is room. */
  choose(recent: readonly Load[]): void {
    const favored = recent.map((load) => ({
      name: load.name,
      ...addCounts(NO_COUNTS, load, this.#named.has(load.name) ? INCUMBENT_FACTOR : 1),
    }));
    const names = new Set([...busiest(favored, MAX_NAMED).map(({ name }) => name), ...this.#named]);
    this.#named = new Set([...names].slice(0, MAX_NAMED));
    for (const name of this.#named) {
      const total = this.#totals.get(name) ?? NO_COUNTS;
      this.#totals.delete(name);
      this.#totals.set(name, total);
    }
    for (const name of this.#totals.keys()) {
      if (this.#totals.size <= MAX_REMEMBERED) break;
      this.#totals.delete(name);
    }
  }

  /** Until the next `choose`, everything counts for the others. */
  dropNames(): void {
    this.#named = new Set();
  }

  count(loads: readonly Load[]): void {
    for (const load of loads) {
      if (this.#named.has(load.name)) this.#totals.set(load.name, addCounts(this.#totals.get(load.name) ?? NO_COUNTS, load));
      else this.#others = addCounts(this.#others, load);
    }
  }

  get named(): readonly (readonly [name: string, total: Counts])[] {
    return [...this.#named].map((name) => [name, this.#totals.get(name) ?? NO_COUNTS]);
  }

  get others(): Counts {
    return this.#others;
  }
}
