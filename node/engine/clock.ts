/** The node's clocks and timers, apart from `node/runtime/deadline.ts`. Code that tests run in their own time receives them as arguments. */

/** Milliseconds since 1970. */
export function wallMs(): number {
  return Date.now();
}

/** Milliseconds of a monotonic clock, with fractions. */
export function monotonicMs(): number {
  return performance.now();
}

/** Calls `task` every `periodMs` until disposed. It keeps the process alive unless `background` is true. */
export function every(periodMs: number, task: () => void, options: { readonly background?: boolean } = {}): Disposable {
  const timer = setInterval(task, periodMs);
  if (options.background === true) timer.unref();
  return { [Symbol.dispose]: () => clearInterval(timer) };
}

/** Lets other requests run in the middle of a long computation. */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Calls `task` once after `delayMs`, unless the process ends before; that does not wait for it. */
export function later(delayMs: number, task: () => void): void {
  setTimeout(task, delayMs).unref();
}

/** The promise's result, or 'timeout' once `durationMs` have passed; the promise is not canceled. */
export async function within<T>(durationMs: number, promise: Promise<T>): Promise<T | 'timeout'> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<'timeout'>((resolve) => {
    timer = setTimeout(() => resolve('timeout'), durationMs);
  });
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

/** Resolves after `durationMs`. */
export function pause(durationMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, durationMs));
}
