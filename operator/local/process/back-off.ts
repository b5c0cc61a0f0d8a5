/** Restart backoff for a process that exited: exponential, like the kubelet's, but with shorter delays. */

/** Long enough for its ports to become free. */
const FIRST_DELAY_MS = 1_000;
const MAX_DELAY_MS = 30_000;
/** The backoff is reset after a process has run for this long. */
const STEADY_MS = 30_000;

/** The number of consecutive failures, after a process that ran for `ranMs` exited. */
export function countFailure(failures: number, ranMs: number): number {
  return ranMs >= STEADY_MS ? 1 : failures + 1;
}

/** How long to wait after this many consecutive failures: 1, 2, 4, ... 30 s. */
export function restartDelayMs(failures: number): number {
  return Math.min(MAX_DELAY_MS, FIRST_DELAY_MS * 2 ** Math.max(0, failures - 1));
}
