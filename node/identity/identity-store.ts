/**
 * Reads and changes the identities of the cluster, so that a change is in force on every node when it returns. Any number of nodes may do so
 * at once, and any of them may die in between. A change takes three steps:
 *
 * 1. Replace the document, if it is still the one that was read. It names the records that have to follow from it (signers.ts).
 * 2. Write these records.
 * 3. Take their names out of the document.
 *
 * Whoever reads a document with such names does that first, as its writer may have died.
 *
 * Several may write the same record. So each notes the record's ETag before it reads the document, and replaces only that version: whoever is
 * late finds another one, and never brings back old rights. For that a record exists before the document names its key or role.
 */
import { EngineError } from '../engine/errors.ts';
import type { Condition, Primitives } from '../engine/primitives.ts';
import { Turns } from '../engine/turns.ts';
import type { Identities } from './identities.ts';
import {
  changedSigners,
  decodeDocument,
  encodeDocument,
  type IdentityDocument,
  noDocument,
  pendingRecords,
  type Signers,
  signersOf,
} from './identity-document.ts';
import { isKey, signerText } from './signers.ts';

const HIDDEN = '.openlake.';
const DOCUMENT = { bucket: `${HIDDEN}identities`, setting: 'identities' } as const;
const SIGNER = 'signer';
/** A setting of a bucket has no more. */
const MOST_BYTES = 1 << 20;
/** Records that are read or written at once. */
const RECORDS_AT_ONCE = 16;
/** Each time, somebody else was faster. */
const MOST_ATTEMPTS = 50;

type StorePrimitives = Pick<Primitives, 'createBucket' | 'deleteBucket' | 'readBucketSettings' | 'writeBucketSettings'>;
type Found = { readonly document: IdentityDocument; readonly etag: string | undefined };

/** There is no room for more identities. */
export class IdentitiesFullError extends Error {}

export class IdentityStore {
  readonly #primitives: StorePrimitives;
  /** Changes of this node go one after the other. */
  readonly #changes = new Turns(1);
  readonly #records = new Turns(RECORDS_AT_ONCE);

  constructor(primitives: StorePrimitives) {
    this.#primitives = primitives;
  }

  /** The identities as they are in force. */
  async read(): Promise<Identities> {
    const { document } = await this.#find();
    return pendingRecords(document).length === 0 ? document : await this.#changes.run(async () => (await this.#settle()).document);
  }

  /**
   * Replaces the identities by what `edit` makes of them, which runs again if they have changed meanwhile. If it returns the same ones, or
   * throws, nothing is written.
   */
  async change<Outcome extends { readonly identities: Identities }>(edit: (identities: Identities) => Outcome): Promise<Outcome> {
    return await this.#changes.run(async () => {
      for (let attempt = 0; attempt < MOST_ATTEMPTS; attempt += 1) {
        const found = await this.#settle();
        const outcome = edit(found.document);
        if (outcome.identities === found.document) return outcome;
        const [before, after] = [signersOf(found.document), signersOf(outcome.identities)];
        const pending = changedSigners(before, after);
        const change = found.document.change + 1;
        const text = encode({ ...outcome.identities, change, recorded: change, pending });
        await this.#each(pending, async (name) => (before.has(name) ? undefined : await this.#prepare(name)));
        if (!(await this.#replace(found, text))) continue;
        if (pending.length > 0) await afterChange(() => this.#settle());
        return outcome;
      }
      throw conflict();
    });
  }

  async #find(): Promise<Found> {
    const settings = await unlessGone(this.#primitives.readBucketSettings(DOCUMENT.bucket, DOCUMENT.setting));
    return settings === undefined ? { document: noDocument, etag: undefined } : { ...settings, document: decodeDocument(settings.text) };
  }

  /** False: it is another one by now. */
  async #replace({ etag }: Found, text: string): Promise<boolean> {
    if (etag === undefined) await this.#createBucket(DOCUMENT.bucket);
    return await this.#write(DOCUMENT, text, etag === undefined ? { kind: 'absent' } : { kind: 'matches', etag });
  }

  /** Has all records follow from the document. */
  async #settle(): Promise<Found> {
    let found = await this.#find();
    for (let attempt = 0; attempt < MOST_ATTEMPTS; attempt += 1) {
      const pending = pendingRecords(found.document);
      if (pending.length === 0) return found;
      await this.#follow(pending);
      found = await this.#find();
    }
    throw conflict();
  }

  async #follow(names: readonly string[]): Promise<void> {
    const etags = new Map<string, string | undefined>();
    await this.#each(names, async (name) => {
      const record = await unlessGone(this.#primitives.readBucketSettings(HIDDEN + name, SIGNER));
      etags.set(name, record?.etag);
    });
    const found = await this.#find();
    const signers = signersOf(found.document);
    const done = new Set<string>();
    await this.#each(names, async (name) => {
      if (await this.#writeSigner(name, etags.get(name), { signers, change: found.document.change })) done.add(name);
    });
    const before = pendingRecords(found.document);
    const pending = before.filter((name) => !done.has(name));
    if (pending.length === before.length) return;
    await this.#replace(found, encode({ ...found.document, pending, recorded: found.document.change }));
  }

  /** False: somebody else wrote it, perhaps from an older document. */
  async #writeSigner(
    name: string,
    etag: string | undefined,
    { signers, change }: { readonly signers: Signers; readonly change: number },
  ): Promise<boolean> {
    const parts = signers.get(name);
    if (etag === undefined) return parts === undefined;
    const place = { bucket: HIDDEN + name, setting: SIGNER };
    const isWritten = await this.#write(place, signerText(change, parts ?? []), { kind: 'matches', etag });
    // The empty record is the revocation. Deleting its bucket only frees space, and fails if the bucket holds an object.
    if (isWritten && parts === undefined && isKey(name)) await unlessGone(this.#primitives.deleteBucket(place.bucket));
    return isWritten;
  }

  /** Makes the record of a new key or role. If the change then fails, it stays, and gives nobody any rights. */
  async #prepare(name: string): Promise<void> {
    await this.#createBucket(HIDDEN + name);
    await this.#write({ bucket: HIDDEN + name, setting: SIGNER }, signerText(0, []), { kind: 'absent' });
  }

  async #createBucket(bucket: string): Promise<void> {
    try {
      await this.#primitives.createBucket(bucket);
    } catch (error) {
      if (!isRefused(error)) throw error;
    }
  }

  /** False: the condition does not hold. */
  async #write(place: { readonly bucket: string; readonly setting: string }, text: string, condition: Condition): Promise<boolean> {
    try {
      await this.#primitives.writeBucketSettings(place.bucket, place.setting, text, condition);
      return true;
    } catch (error) {
      if (isRefused(error) || isGone(error)) return false;
      throw error;
    }
  }

  async #each(names: readonly string[], task: (name: string) => Promise<void>): Promise<void> {
    await Promise.all(names.map((name) => this.#records.run(() => task(name))));
  }
}

function encode(document: IdentityDocument): string {
  const text = encodeDocument(document);
  if (text.length <= MOST_BYTES) return text;
  throw new IdentitiesFullError(`The identities take ${text.length} bytes, and have room for ${MOST_BYTES}.`);
}

function isRefused(error: unknown): boolean {
  return error instanceof EngineError && (error.code === 'PreconditionFailed' || error.code === 'ConditionalRequestConflict');
}

function isGone(error: unknown): boolean {
  return error instanceof EngineError && error.code === 'NoSuchBucket';
}

async function unlessGone<Result>(work: Promise<Result>): Promise<Result | undefined> {
  try {
    return await work;
  } catch (error) {
    if (isGone(error)) return undefined;
    throw error;
  }
}

/** Whatever fails now, the change is made, and the client has to know that. */
async function afterChange(work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    throw new EngineError('ServiceUnavailable', `The outcome is unknown: the change is stored, but not in force everywhere. ${error.text}`);
  }
}

function conflict(): EngineError {
  return new EngineError('ConditionalRequestConflict', 'Others change identities all the time.');
}
