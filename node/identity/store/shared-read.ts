/** Lets concurrent callers share one read. A read in flight may predate a caller, who therefore gets the result of the next one. */
export class SharedRead<Result> {
  readonly #read: () => Promise<Result>;
  #inFlight: Promise<unknown> = Promise.resolve();
  #next: Promise<Result> | undefined;

  constructor(read: () => Promise<Result>) {
    this.#read = read;
  }

  run(): Promise<Result> {
    if (this.#next === undefined) {
      this.#next = this.#inFlight.then(() => {
        this.#next = undefined;
        return this.#read();
      });
      this.#inFlight = this.#next.catch(() => undefined);
    }
    return this.#next;
  }
}
