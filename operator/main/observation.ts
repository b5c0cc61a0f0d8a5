/** Tracks since when this process has reconciled each resource without a gap. Only that time counts toward an automatic replacement. */

/** Far above the interval of passes. A longer pause means a lost Lease, an unavailable API server or a suspended process. */
const MAX_GAP_MS = 60_000;

export type Observation = { readonly sinceMs: number; readonly lastMs: number };

/** The observation after a pass at `nowMs`. A clock that was set back also starts a new one. */
export function continueObservation(last: Observation | undefined, nowMs: number): Observation {
  const isContinuous = last !== undefined && nowMs >= last.lastMs && nowMs - last.lastMs <= MAX_GAP_MS;
  return { sinceMs: isContinuous ? last.sinceMs : nowMs, lastMs: nowMs };
}
