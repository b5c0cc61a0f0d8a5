/** The capacity of the cluster, and when it will be full. Pure. */
import type { Capacity } from '../cluster-api/contract.ts';
import type { SetSafety } from './safety.ts';
import { sum } from './traffic.ts';

/** Slower growth is the noise of logs and checkpoints. */
const LONGEST_FORECAST_SECONDS = 10 * 365 * 86_400;

/** Every object takes the same space on each drive of its set, so the smallest and the fullest drive count. */
function spaceOf({ set, drives }: SetSafety) {
  const sized = drives.map(({ status }) => status).filter(({ capacityBytes }) => capacityBytes > 0);
  // The last known usage of an unreachable drive may be far out of date.
  const current = sized.filter(({ state }) => state !== 'Unreachable' && state !== 'Failed');
  const capacityBytes = sized.length === 0 ? 0 : Math.min(...sized.map((drive) => drive.capacityBytes));
  const growths = drives.flatMap(({ report }) => report?.growth ?? []);
  return {
    data: set.data,
    capacityBytes,
    rawBytes: sum(drives, ({ status }) => status.capacityBytes || capacityBytes),
    usedBytes: Math.min(capacityBytes, Math.max(0, ...(current.length > 0 ? current : sized).map(({ usedBytes }) => usedBytes))),
    // In the unit of the usable space, of which it is shown as a part.
    cacheBytes: Math.round((sum(drives, ({ report }) => report?.cacheBytes ?? 0) * set.data) / (set.data + set.parity)),
    // The drive that has measured longest, so that one restart does not reset the forecast.
    growth: growths.toSorted((left, right) => right.windowSeconds - left.windowSeconds)[0],
  };
}

const secondsFor = (freeBytes: number, rate = 0): number => (rate > 0 ? freeBytes / rate : Infinity);

/** `isMoving`: objects move between the sets, so that only the sum of their growth says something about the future. */
export function capacityOf(sets: readonly SetSafety[], { isMoving }: { readonly isMoving: boolean }): Capacity {
  const spaces = sets.map(spaceOf);
  const usableBytes = sum(spaces, ({ data, capacityBytes }) => data * capacityBytes);
  const usedBytes = sum(spaces, (space) => space.data * space.usedBytes);
  const windows = spaces.flatMap(({ growth }) => growth?.windowSeconds ?? []);
  const growthBytesPerSecond = Math.round(sum(spaces, ({ data, growth }) => data * (growth?.bytesPerSecond ?? 0)));
  // A drive refuses data before its last byte is used.
  const isFull = sets.some(({ drives }) => drives.some(({ isVoting, report }) => isVoting && report?.isFull === true));
  const forecastSeconds = isMoving
    ? secondsFor(usableBytes - usedBytes, growthBytesPerSecond)
    : Math.min(...spaces.map((space) => secondsFor(space.capacityBytes - space.usedBytes, space.growth?.bytesPerSecond)));
  const fullInSeconds = isFull ? 0 : forecastSeconds;
  return {
    rawBytes: sum(spaces, ({ rawBytes }) => rawBytes),
    usableBytes,
    usedBytes,
    cacheBytes: sum(spaces, ({ cacheBytes }) => cacheBytes),
    growthBytesPerSecond: windows.length === 0 ? null : growthBytesPerSecond,
    growthWindowSeconds: windows.length === 0 ? 0 : Math.min(...windows),
    fullInSeconds: fullInSeconds <= LONGEST_FORECAST_SECONDS ? Math.round(fullInSeconds) : null,
  };
}
