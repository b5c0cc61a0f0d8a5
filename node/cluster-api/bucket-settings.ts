/** Reads the bucket settings that the cluster API depends on. Each read asks a quorum, so a list of many buckets reuses recent results. */
import type { ResourcePolicies } from '../engine/addon.ts';
import { monotonicMs } from '../engine/clock.ts';
import { unless } from '../engine/errors.ts';
import type { BucketRow, Primitives } from '../engine/primitives.ts';
import { Semaphore } from '../engine/semaphore.ts';
import { ACCESS_SETTING } from '../s3/settings/ownership.ts';
import { PUBLIC_ACCESS_SETTING } from '../s3/settings/public-access-block.ts';

/** Up to this many buckets, a list is always current. */
const UNCACHED_BUCKETS = 100;
const MAX_AGE_MS = 30_000;
const CONCURRENT_BUCKETS = 32;

/** Undefined also if the bucket does not exist. */
export async function settingOf(primitives: Primitives, bucket: string, name: string): Promise<string | undefined> {
  return (await unless(['NoSuchBucket'], primitives.readBucketSettings(bucket, name)))?.text;
}

/** Undefined if the bucket has neither a policy nor an ACL. */
export async function policiesOf(primitives: Primitives, bucket: string): Promise<ResourcePolicies | undefined> {
  const [policy, acl] = await Promise.all(['policy', ACCESS_SETTING].map((name) => settingOf(primitives, bucket, name)));
  if (policy === undefined && acl === undefined) return undefined;
  return { policy, acl, publicAccess: await settingOf(primitives, bucket, PUBLIC_ACCESS_SETTING) };
}

/** Reads one value for each of many buckets. */
export class BucketCache<Value> {
  readonly #read: (bucket: string) => Promise<Value>;
  readonly #permits = new Semaphore(CONCURRENT_BUCKETS);
  /** By name and creation time, so that a recreated bucket inherits nothing. Concurrent requests share reads in progress. */
  #values = new Map<string, Promise<Value>>();
  #expiresMs = 0;

  constructor(read: (bucket: string) => Promise<Value>) {
    this.#read = read;
  }

  async of(buckets: readonly BucketRow[]): Promise<readonly Value[]> {
    if (buckets.length <= UNCACHED_BUCKETS) return await Promise.all(buckets.map(({ name }) => this.#read(name)));
    if (monotonicMs() >= this.#expiresMs) [this.#values, this.#expiresMs] = [new Map(), monotonicMs() + MAX_AGE_MS];
    const values = this.#values;
    let failure: { readonly error: unknown } | undefined;
    const read = async (name: string, key: string): Promise<Value> => {
      try {
        // Without a quorum, thousands of reads would each wait for their timeout.
        if (failure !== undefined) throw failure.error;
        return await this.#read(name);
      } catch (error) {
        failure = { error };
        values.delete(key);
        throw error;
      }
    };
    const reads = buckets.map(({ name, createdMs }) => {
      const key = `${name} ${createdMs}`;
      const value = values.get(key) ?? this.#permits.run(() => read(name, key));
      values.set(key, value);
      return value;
    });
    return await Promise.all(reads);
  }
}
