/** Exponential backoff with an upper bound, and with jitter so that clients do not all retry at once. */

export type BackOff = {
  /** Counts a failure and returns the delay before the next retry, in milliseconds. */
  readonly next: () => number;
  readonly reset: () => void;
};

/** Each delay is a random 50 to 100% of the exponentially growing interval. */
export function createBackOff(bounds: { readonly firstMs: number; readonly maximumMs: number; readonly random?: () => number }): BackOff {
  const random = bounds.random ?? Math.random;
  let failures = 0;
  return {
    next: () => {
      const full = Math.min(bounds.maximumMs, bounds.firstMs * 2 ** Math.min(failures, 30));
      failures += 1;
      return full / 2 + (full / 2) * random();
    },
    reset: () => {
      failures = 0;
    },
  };
}

/** Resolves after `ms`, or as soon as `signal` is aborted. */
export function sleep(ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    signal.addEventListener('abort', done);
  });
}
