/** The time limit of an outgoing request. It is here because the operator and the layers below `node/engine/clock.ts` need it too. */

/** A signal that aborts with a `TimeoutError` after `durationMs`. It does not keep the process alive. */
export function deadlineAfter(durationMs: number): AbortSignal {
  return AbortSignal.timeout(durationMs);
}
