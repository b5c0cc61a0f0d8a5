/** A FIFO semaphore that limits the number of concurrent tasks. */
export class Semaphore {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  /** `limit`: how many run at once. */
  constructor(limit: number) {
    this.#free = limit;
  }

  /** Runs the task when it has a permit; resolves or rejects as the task does. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await task();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free += 1;
      else next();
    }
  }
}
