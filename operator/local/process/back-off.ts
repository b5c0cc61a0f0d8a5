/** How long a process that ended waits for its restart: longer each time, as with the kubelet, but with shorter waits. */

/** Long enough for its ports to become free. */
const FIRST_DELAY_MS = 1_000;
const MAXIMUM_DELAY_MS = 30_000;
/** After a process ran for this long, its failures are counted from the beginning. */
const STEADY_MS = 30_000;

/** The number of failures in a row, after a process ended that had run for `ranMs`. */
export function countFailure(failures: number, ranMs: number): number {
  return ranMs >= STEADY_MS ? 1 : failures + 1;
}

/** How long to wait after this many consecutive failures: 1, 2, 4, ... 30 s. */
export function restartDelayMs(failures: number): number {
  return Math.min(MAXIMUM_DELAY_MS, FIRST_DELAY_MS * 2 ** Math.max(0, failures - 1));
}
