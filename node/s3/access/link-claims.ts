/**
 * Orders simultaneous requests that would make two buckets write to the same remote keys.
 *
 * A request claims its target before it links, by a compare-and-swap on one setting of a hidden bucket, and releases the claim afterwards. It
 * reads the claims before the links. So it either finds a rival's claim, or finds the rival's link, or loses the compare-and-swap.
 */
import { every, pause, wallMs } from '../../engine/clock.ts';
import { EngineError, unless } from '../../engine/errors.ts';
import { HiddenSettings, type Place, type StorePrimitives } from '../../identity/store/hidden-settings.ts';
import type { Link } from '../../text/link-options.ts';
import { S3Error } from '../errors.ts';

export type Target = Pick<Link, 'remote' | 'bucket' | 'prefix'>;
/** `name`: the local bucket. */
export type Claimant = { readonly requestId: string; readonly name: string; readonly target: Target };
type Claim = Claimant & { readonly expiresMs: number };

type Rules = {
  readonly overlaps: (target: Target) => boolean;
  /** Throws if an existing link writes to the target. */
  readonly checkLinks: () => Promise<void>;
};
type Clock = { readonly nowMs: () => number; readonly pause: typeof pause; readonly every: typeof every };

const PLACE: Place = { bucket: 'links', setting: 'claims' };
/** How long the claim of a failed node blocks its target. A request that waits for a slow remote renews its claim. */
const VALID_MS = 60_000;
const RENEWAL_MS = 15_000;
/** How long a request waits for a rival's outcome. */
const WAIT_MS = 10_000;
const POLL_MS = 100;

/** Without claims the text is empty, which the data plane does not encrypt. So links do not depend on an old master key. */
const encode = (claims: readonly Claim[]): string => (claims.length === 0 ? '' : JSON.stringify(claims));
const isOf = (claimant: Claimant, { requestId, name }: Claim): boolean => requestId === claimant.requestId && name === claimant.name;

export class LinkClaims {
  readonly #settings: HiddenSettings;
  readonly #clock: Clock;

  constructor(primitives: StorePrimitives, clock: Clock = { nowMs: wallMs, pause, every }) {
    this.#settings = new HiddenSettings(primitives);
    this.#clock = clock;
  }

  /** Runs `link` while no other bucket can be linked to an overlapping target. */
  async hold(claimant: Claimant, rules: Rules, link: () => Promise<void>): Promise<void> {
    await this.#acquire(claimant, rules);
    const renewal = this.#clock.every(RENEWAL_MS, () => void this.#update(claimant, true).catch(() => undefined), { background: true });
    let mayTakeEffect = false;
    try {
      await link();
    } catch (error) {
      mayTakeEffect = error instanceof EngineError && /outcome is unknown/i.test(error.text);
      throw error;
    } finally {
      renewal[Symbol.dispose]();
      // A link that may yet appear keeps its claim until that expires.
      if (!mayTakeEffect) await this.#update(claimant, false);
    }
  }

  async #acquire(claimant: Claimant, { overlaps, checkLinks }: Rules): Promise<void> {
    const deadlineMs = this.#clock.nowMs() + WAIT_MS;
    let mayBeStored = false;
    try {
      do {
        const found = await this.#settings.read(PLACE);
        const others = this.#valid(found?.text).filter((claim) => !isOf(claimant, claim));
        await checkLinks();
        if (!others.some(({ name, target }) => name !== claimant.name && overlaps(target))) {
          if (found === undefined) await this.#settings.createBucket(PLACE.bucket);
          const text = encode([...others, { ...claimant, expiresMs: this.#clock.nowMs() + VALID_MS }]);
          // Racing writers can get an unknown outcome. The next attempt replaces the claim if it was stored.
          const isStored = await unless(['ServiceUnavailable'], this.#settings.replace(PLACE, found?.etag, text));
          if (isStored === true) return;
          mayBeStored ||= isStored === undefined;
        }
        await this.#clock.pause(POLL_MS);
      } while (this.#clock.nowMs() < deadlineMs);
      const cause = mayBeStored ? 'Too few drives are available' : 'Another request is linking a bucket to the same keys';
      throw new S3Error('ServiceUnavailable', `${cause}. Nothing was changed; try again.`);
    } catch (error) {
      if (mayBeStored) await this.#update(claimant, false);
      throw error;
    }
  }

  /** Renews or releases a claim that is still there. If that fails, the claim expires. */
  async #update(claimant: Claimant, renews: boolean): Promise<void> {
    const next = (text: string | undefined): string | undefined => {
      const claims = this.#valid(text);
      const others = claims.filter((claim) => !isOf(claimant, claim));
      if (others.length === claims.length) return undefined;
      return encode(renews ? [...others, { ...claimant, expiresMs: this.#clock.nowMs() + VALID_MS }] : others);
    };
    await unless('any', this.#settings.update(PLACE, next));
  }

  #valid(text = ''): readonly Claim[] {
    const claims = text === '' ? [] : (JSON.parse(text) as readonly Claim[]);
    return claims.filter(({ expiresMs }) => expiresMs > this.#clock.nowMs());
  }
}
