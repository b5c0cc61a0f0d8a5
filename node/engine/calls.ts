/**
 * In-flight calls to the data plane. Each has an ID, and its promise waits here for the completion.
 *
 * A map of promises is cheaper than native promises: completions arrive in batches, and a batch costs one native call.
 */
import type { RawCompletion } from './addon.ts';
import { monotonicMs } from './clock.ts';
import { EngineError, type EngineErrorCode } from './errors.ts';
import { currentRequesters, type Requester } from './requester.ts';

type Waiting = {
  readonly resolve: (end: RawCompletion) => void;
  readonly reject: (error: unknown) => void;
  readonly requesters: readonly Requester[];
};

/** IDs wrap after 2^32 calls, long after the first has completed. */
const NUMBERS = 2 ** 32;

export class Calls {
  #next = 0;
  readonly #waiting = new Map<number, Waiting>();
  readonly #announce: (id: number, ageMs: number) => void;

  /** `announce` precedes a call that serves clients' writes, with the age of the oldest request. */
  constructor(announce: (id: number, ageMs: number) => void) {
    this.#announce = announce;
  }

  /** Starts a call with a fresh number; resolves with its end, rejects with EngineError when it failed. */
  run(start: (id: number) => void): Promise<RawCompletion> {
    const id = this.#next;
    this.#next = (this.#next + 1) % NUMBERS;
    return new Promise((resolve, reject) => {
      const requesters = currentRequesters();
      this.#waiting.set(id, { resolve, reject, requesters });
      try {
        if (requesters.length > 0) this.#announce(id, monotonicMs() - Math.min(...requesters.map(({ beganMs }) => beganMs)));
        start(id);
      } catch (error) {
        this.#waiting.delete(id);
        reject(error);
      }
    });
  }

  /** Whether all clients of a call still wait for it. */
  async isAwaited(id: number): Promise<boolean> {
    const requesters = this.#waiting.get(id)?.requesters ?? [];
    await Promise.all(requesters.map((requester) => requester.check()));
    return !requesters.some(({ hasGivenUp }) => hasGivenUp);
  }

  /** Settles calls. Unknown IDs are ignored. */
  settle(completions: readonly RawCompletion[]): void {
    for (const completion of completions) {
      const waiting = this.#waiting.get(completion.id);
      if (waiting === undefined) continue;
      this.#waiting.delete(completion.id);
      if (typeof completion.code === 'string') {
        waiting.reject(
          new EngineError(completion.code as EngineErrorCode, completion.message ?? '', completion.marker, completion.unavailableSet),
        );
      } else {
        waiting.resolve(completion);
      }
    }
  }

  /** Rejects all pending calls. */
  abandon(reason: string): void {
    for (const waiting of this.#waiting.values())
      waiting.reject(new EngineError('ServiceUnavailable', `${reason}: the outcome is unknown.`));
    this.#waiting.clear();
  }
}

/** A field that a successful call of this kind always has. */
export function present<T>(value: T | undefined, field: string): T {
  if (value === undefined) throw new Error(`The data plane ended a call without its ${field}`);
  return value;
}
