/** Compare-and-swap on the settings of hidden buckets, in which everything about identities is stored. */
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { EngineError, LOST_RACE, unless } from '../../engine/errors.ts';
import type { BucketSettings, Primitives } from '../../engine/primitives.ts';

export const HIDDEN = '.openlake.';
/** The largest setting that the data plane stores. */
export const MAX_SETTING_BYTES = 1 << 20;
/** Each failed attempt means that another writer succeeded. */
const MAX_ATTEMPTS = 20;
const PAGE_BUCKETS = 1000;

export type StorePrimitives = Pick<
  Primitives,
  'createBucket' | 'deleteBucket' | 'listBuckets' | 'readBucketSettings' | 'writeBucketSettings'
>;

/** `bucket` is the name without the hidden prefix. */
export type Place = { readonly bucket: string; readonly setting: string };

export class HiddenSettings {
  readonly #primitives: StorePrimitives;

  constructor(primitives: StorePrimitives) {
    this.#primitives = primitives;
  }

  async read({ bucket, setting }: Place, { isApplied = false } = {}): Promise<BucketSettings | undefined> {
    return await unless(['NoSuchBucket'], this.#primitives.readBucketSettings(HIDDEN + bucket, setting, { isApplied }));
  }

  /** Also succeeds if the bucket exists. */
  async createBucket(bucket: string): Promise<void> {
    await retried(() => unless(LOST_RACE, this.#primitives.createBucket(HIDDEN + bucket)));
  }

  /** False: the bucket is not empty. */
  async deleteBucket(bucket: string): Promise<boolean> {
    return (await unless(['NoSuchBucket'], this.#primitives.deleteBucket(HIDDEN + bucket))) ?? true;
  }

  /** One page of the names that start with `prefix`, in order; empty at the end. */
  async listBuckets(prefix: string, after: string): Promise<readonly string[]> {
    const query = { prefix: HIDDEN + prefix, after: HIDDEN + after, limit: PAGE_BUCKETS, hidden: true };
    return (await this.#primitives.listBuckets(query)).buckets.map(({ name }) => name.slice(HIDDEN.length));
  }

  /** Writes `text` if the setting still has this ETag, or without one is absent. False: it has changed. Rejects with NoSuchBucket. */
  async replace({ bucket, setting }: Place, etag: string | undefined, text: string): Promise<boolean> {
    const condition = etag === undefined ? ({ kind: 'absent' } as const) : ({ kind: 'matches', etag } as const);
    const write = this.#primitives.writeBucketSettings(HIDDEN + bucket, setting, text, condition).then(() => true);
    return (await unless(LOST_RACE, write)) ?? false;
  }

  /**
   * Writes what `next` makes of the stored text, unless that is undefined. Without `create`, a bucket that does not exist stays absent, so that
   * a late writer cannot bring back what was deleted.
   */
  async update(place: Place, next: (text: string | undefined) => string | undefined, { create = false } = {}): Promise<void> {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt += 1) {
      // A caller that writes nothing relies on every node enforcing what it found.
      const found = await this.read(place, { isApplied: true });
      const text = next(found?.text);
      if (text === undefined) return;
      if (create && found === undefined) await this.createBucket(place.bucket);
      if ((await retried(() => unless(['NoSuchBucket'], this.replace(place, found?.etag, text)))) !== false) return;
    }
    throw conflict();
  }
}

/** Repeats an idempotent write once. The data plane reports an unknown outcome not only in an outage, but also when writers race. */
async function retried<Result>(write: () => Promise<Result>): Promise<Result> {
  try {
    return await write();
  } catch (error) {
    if (error instanceof EngineError && error.code === 'ServiceUnavailable') return await write();
    throw error;
  }
}

export function conflict(): EngineError {
  return new EngineError('ConditionalRequestConflict', 'Too many concurrent changes of identities. Try again.');
}

/** JSON, deflated, in Base64. */
export function pack(value: unknown): string {
  return deflateRawSync(JSON.stringify(value)).toString('base64');
}

export function unpack(text: string): unknown {
  return JSON.parse(inflateRawSync(Buffer.from(text, 'base64')).toString());
}
