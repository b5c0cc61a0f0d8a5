/** Stores the claim on a bucket's name, which exists from before the first write of a creation until after its last. */
import { createHash } from 'node:crypto';
import { EngineError, LOST_RACE, unless } from '../../engine/errors.ts';
import { HIDDEN, HiddenSettings, type Place, type StorePrimitives } from '../../identity/store/hidden-settings.ts';

export type Claim = {
  /** `root`, `user NAME`, `role NAME` or `namespace NAME`. */
  readonly creator: string;
  /** A hash of what the request asks for, which its retry repeats. */
  readonly request: string;
  /** The name was free after the claim had been stored, and all nodes respect claims. */
  readonly isConfirmed: boolean;
  readonly renewedMs: number;
};
export type StoredClaim = Claim & { readonly etag: string };

export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/** Each write of a setting also writes its bucket's record, so the claims are spread over 16 buckets. A setting's name has no dots. */
function placeOf(name: string): Place {
  const hash = sha256(name);
  return { bucket: `creations.${hash.slice(0, 1)}`, setting: hash };
}

export class BucketClaims {
  readonly #primitives: StorePrimitives;
  readonly #settings: HiddenSettings;

  constructor(primitives: StorePrimitives) {
    this.#primitives = primitives;
    this.#settings = new HiddenSettings(primitives);
  }

  async read(name: string): Promise<StoredClaim | undefined> {
    const found = await this.#settings.read(placeOf(name));
    return found && { ...(JSON.parse(found.text) as Claim), etag: found.etag };
  }

  /** Does nothing if the claim is no longer as it was `found`, so the caller has to read it again. */
  async replace(name: string, found: StoredClaim | undefined, claim: Claim): Promise<void> {
    const place = placeOf(name);
    try {
      await this.#settings.replace(place, found?.etag, JSON.stringify(claim));
    } catch (error) {
      if (!(error instanceof EngineError)) throw error;
      if (error.code === 'NoSuchBucket') return await this.#settings.createBucket(place.bucket);
      // Racing writers can get an unknown outcome.
      if (error.code !== 'ServiceUnavailable' || (await this.read(name))?.etag === found?.etag) throw error;
    }
  }

  /** False: the claim is no longer as it was `found`. */
  async remove(name: string, { etag }: StoredClaim): Promise<boolean> {
    const { bucket, setting } = placeOf(name);
    const removal = this.#primitives.writeBucketSettings(HIDDEN + bucket, setting, undefined, { kind: 'matches', etag });
    const isRemoved = removal.then(() => true);
    return (await unless(LOST_RACE, isRemoved)) ?? false;
  }

  /** Removes whatever claim there is. */
  async revoke(name: string): Promise<void> {
    const { bucket, setting } = placeOf(name);
    await this.#primitives.writeBucketSettings(HIDDEN + bucket, setting, undefined);
  }
}
