/** Finds the names of the buckets that the data plane reports by ID. It never waits, so that a status is available without a quorum. */
import type { Primitives } from '../engine/primitives.ts';

export type BucketSource = Pick<Primitives, 'listBuckets' | 'headBucket'>;

const PAGE = 1000;

export class BucketNames {
  readonly #source: () => BucketSource | undefined;
  /** By ID in 16 hex digits. IDs are never reused. */
  readonly #names = new Map<string, string>();
  #isReading = false;

  constructor(source: () => BucketSource | undefined) {
    this.#source = source;
  }

  /** The bucket's name. Until that was read, and for a bucket without one, its ID. */
  of(id: string): string {
    const name = this.#names.get(id);
    if (name === undefined && !this.#isReading) void this.#read(id);
    return name ?? id;
  }

  async #read(wanted: string): Promise<void> {
    this.#isReading = true;
    try {
      const source = this.#source();
      if (source === undefined) return;
      for (let after: string | undefined = ''; after !== undefined;) {
        const page = await source.listBuckets({ prefix: '', after, limit: PAGE });
        for (const { name } of page.buckets) {
          const id = BigInt(await source.headBucket(name))
            .toString(16)
            .padStart(16, '0');
          this.#names.set(id, name);
          if (id === wanted) return;
        }
        after = page.next;
      }
      this.#names.set(wanted, wanted);
    } catch {
      // The next status tries again.
    } finally {
      this.#isReading = false;
    }
  }
}
