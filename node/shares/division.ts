/** Divides a total among nodes by their demand: max-min fairness, by water-filling. */

/** An unthrottled node may grow by this factor before it has to ask. */
export const HEADROOM = 1.25;
/** A bucket holds 2 s of its rate, so a larger share of spare capacity would only allow a larger burst. */
const MAX_SPARE_SHARE = 1.5;

export type Demand = {
  /** In the last report. */
  readonly rate: number;
  /** Over several reports. */
  readonly meanRate: number;
  readonly isThrottled: boolean;
};

export type Division = {
  /** The most that a node gets of what it wants. */
  readonly level: number;
  /** What nobody wants is divided by the mean rates, because they predict where the next burst arrives. */
  readonly sparePerRate: number;
};

function wantOf({ rate, isThrottled }: Demand): number {
  return isThrottled ? Infinity : rate * HEADROOM;
}

export function divide(demands: readonly Demand[], total: number): Division {
  const wants = Float64Array.from(demands, wantOf).toSorted();
  let left = total;
  for (const [index, want] of wants.entries()) {
    const level = left / (wants.length - index);
    if (want >= level) return { level, sparePerRate: 0 };
    left -= want;
  }
  const rates = demands.reduce((sum, { meanRate }) => sum + meanRate, 0);
  return { level: left + (wants.at(-1) ?? 0), sparePerRate: rates > 0 ? left / rates : 0 };
}

/** `demand` may be newer than the division. */
export function shareOf(demand: Demand, { level, sparePerRate }: Division): number {
  const wanted = Math.min(level, wantOf(demand));
  return Math.max(wanted, Math.min(MAX_SPARE_SHARE, wanted + sparePerRate * demand.meanRate));
}
