/**
 * Decides when a node restarts after losing a data core, whose drives only a new process can reopen.
 *
 * A node that has run for a while restarts immediately. A young one continues with its other drives first, so that a core that dies after
 * every start does not put the entire node into a crash loop.
 */

/** After this time the kubelet resets a container's restart backoff. */
const STEADY_MS = 10 * 60_000;

/** How long the node continues to serve, given its uptime. */
export function restartDelayMs(ranMs: number): number {
  return Math.max(0, STEADY_MS - ranMs);
}
