/**
 * Revokes access keys while the identities cannot be changed (protocol.md, "Revocation during an outage"). The data plane stores an intent and
 * refuses the key. Any node makes the ordinary change once it can, and only then removes the intent.
 */
import type { RawRevocation } from '../engine/addon.ts';
import { unless } from '../engine/errors.ts';
import type { RevocationPrimitives } from '../engine/revocations.ts';
import { type Identities, ownerOfKey, withEntity } from './identities.ts';
import type { IdentityStore } from './identity-store.ts';
import { KEY } from './signers.ts';
import { HIDDEN } from './store/hidden-settings.ts';

/** A node that expects no intent still looks this often: the node that stored one may have crashed before it told any other. */
const LISTING_INTERVALS = 30;

const PREFIX = HIDDEN + KEY;

type Store = Pick<IdentityStore, 'change' | 'isBeingDeleted' | 'stalledRevocations'>;

export class Revocations {
  readonly #primitives: RevocationPrimitives;
  readonly #store: Store;
  #intervals = 0;

  constructor(primitives: RevocationPrimitives, store: Store) {
    this.#primitives = primitives;
    this.#store = store;
  }

  /** True: no reachable node serves the key any more. False: nothing was stored. */
  revoke(accessKey: string, options: { readonly isDeletion: boolean }): Promise<boolean> {
    return this.#primitives.revokeSigner(PREFIX + accessKey, options);
  }

  /** Like `revoke`, for a key whose deletion was committed just before the outage. False for any other key. */
  async enforceDeletion(accessKey: string): Promise<boolean> {
    return this.#store.isBeingDeleted(accessKey) && (await this.revoke(accessKey, { isDeletion: true }));
  }

  /** The identities as they will be once the revocations that this node knows of are complete. */
  async appliedTo(identities: Identities): Promise<Identities> {
    const pending = await this.#primitives.listRevocations({ isForced: false });
    await unless('any', this.#enforceStalled(pending));
    return pending.reduce((known, intent) => withRevocation(known, intent), identities);
  }

  /** Precedes an activation, which an intent would otherwise undo. The last listing follows the last completion, so it misses no intent. */
  async completeFor(accessKey: string): Promise<void> {
    for (;;) {
      const intent = (await this.#primitives.listRevocations({ isForced: true })).find((one) => keyOf(one) === accessKey);
      if (intent === undefined) return;
      await this.#complete(intent);
    }
  }

  /** One round of background work. An intent that cannot be completed does not hold up the others. */
  async maintain(): Promise<void> {
    this.#intervals += 1;
    const pending = await this.#primitives.listRevocations({ isForced: this.#intervals % LISTING_INTERVALS === 0 });
    await finishAll([this.#enforceStalled(pending), ...pending.map((intent) => this.#complete(intent))]);
  }

  /** These keys already appear revoked, so no client would revoke them again. */
  async #enforceStalled(pending: readonly RawRevocation[]): Promise<void> {
    const stalled = await this.#store.stalledRevocations(new Set(pending.map(keyOf)));
    await finishAll(stalled.map(({ accessKey, isDeletion }) => this.revoke(accessKey, { isDeletion })));
  }

  async #complete(intent: RawRevocation): Promise<void> {
    await this.#store.change(
      (identities) => ({ identities: withRevocation(identities, intent) }),
      (identities) => ownerOfKey(identities, keyOf(intent))?.id,
    );
    await this.#primitives.completeRevocation(intent.token);
  }
}

/** Throws the first failure, but only when all have ended. */
async function finishAll(work: readonly Promise<unknown>[]): Promise<void> {
  for (const result of await Promise.allSettled(work)) if (result.status === 'rejected') throw result.reason;
}

function keyOf({ bucket }: RawRevocation): string {
  return bucket.slice(PREFIX.length);
}

/** Applies an intent at most once, because a slow node may get here after the key was activated again. */
function withRevocation(identities: Identities, intent: RawRevocation): Identities {
  const user = ownerOfKey(identities, keyOf(intent));
  const key = user?.keys.find(({ id }) => id === keyOf(intent));
  if (user === undefined || key === undefined || key.revocations?.includes(intent.token) === true) return identities;
  const kept = intent.isDeletion ? [] : [{ ...key, isActive: false, revocations: [...(key.revocations ?? []), intent.token] }];
  return withEntity(identities, 'users', { ...user, keys: user.keys.flatMap((one) => (one === key ? kept : [one])) });
}
