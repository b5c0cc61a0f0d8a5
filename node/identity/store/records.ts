/**
 * Writes signer records (signers.ts). Each names the change from which it derives and is only ever replaced, conditionally, by a later one. So any
 * number of nodes can write a record, and a late writer never restores withdrawn permissions.
 */

import { unless } from '../../engine/errors.ts';
import { Semaphore } from '../../engine/semaphore.ts';
import { changeOfSigner, isKey, type Signer, signerOf, signerText } from '../signers.ts';
import { type HiddenSettings, MAX_SETTING_BYTES, type Place } from './hidden-settings.ts';
import type { State } from './legacy-document.ts';

/** Twice the batch of one task, so that a large task leaves room for others. */
const CONCURRENT_WRITES = 64;

const placeOf = (name: string): Place => ({ bucket: name, setting: 'signer' });

/** If the policies of a signer exceed the size of a setting, it loses all permissions: keeping the old record would drop a revocation. */
function storableText(change: number, signer: Signer | undefined, replaced: string | undefined): string {
  const text = signerText(change, signer, replaced);
  return Buffer.byteLength(text) <= MAX_SETTING_BYTES ? text : signerText(change, undefined);
}

export class Records {
  readonly #settings: HiddenSettings;
  readonly #turns = new Semaphore(CONCURRENT_WRITES);

  constructor(settings: HiddenSettings) {
    this.#settings = settings;
  }

  /**
   * Creates the bucket of a new key or role before its change is committed: later writers create none. If the change then fails, the bucket
   * grants nothing.
   */
  async prepare(name: string): Promise<void> {
    await this.#turns.run(() => this.#settings.createBucket(name));
  }

  /** When this resolves, every node enforces a record that derives from the change `needed` or a later one. `state` includes that change. */
  async write(name: string, needed: number, { change, identities }: State): Promise<void> {
    await this.#turns.run(async () => {
      const signer = signerOf(identities, name);
      let isWritten = false;
      await this.#settings.update(placeOf(name), (text) => {
        isWritten = text === undefined || changeOfSigner(text) < needed;
        return isWritten ? storableText(change, signer, text) : undefined;
      });
      // The empty record is the revocation. Deleting its bucket only frees space, so the outcome does not matter.
      if (isWritten && signer === undefined && isKey(name)) await unless('any', this.#settings.deleteBucket(name));
    });
  }

  /** The next page of the records of access keys; empty at the end. */
  listKeys(after: string): Promise<readonly string[]> {
    return this.#settings.listBuckets('key.', after);
  }

  /** Revokes the record of a key that was deleted before the change `needed`. */
  async revokeIfOrphaned(name: string, needed: number, state: State): Promise<void> {
    if (signerOf(state.identities, name) !== undefined) return;
    const stored = await this.#settings.read(placeOf(name));
    // A record that derives from no change may belong to a key whose creation is about to be committed.
    if (stored !== undefined && changeOfSigner(stored.text) > 0) await this.write(name, needed, state);
  }
}
