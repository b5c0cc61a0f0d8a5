/**
 * When access keys and roles were last used, so that administrators can find unused ones. The data plane reports each at most once an hour. This
 * is best effort: an entry may be an hour old, and is lost if it cannot be stored. Entries are spread over shards, so that reading or writing one
 * costs little however many there are.
 */
import { createHash } from 'node:crypto';
import { unless } from '../engine/errors.ts';
import { Semaphore } from '../engine/semaphore.ts';
import { HiddenSettings, type Place, pack, type StorePrimitives, unpack } from './store/hidden-settings.ts';

/** Cluster version 2 stored all entries in one document. It still answers for keys that have not been used since. */
const LEGACY: Place = { bucket: 'uses', setting: 'uses' };
/** Only the most recent entries are kept. */
const MAX_SHARD_ENTRIES = 1000;
/** Several cores and nodes report the same use. */
const HOUR_SECONDS = 3600;
const CONCURRENT_WRITES = 4;

export type LastUse = { readonly atSeconds: number; readonly service: string; readonly region: string };
/** By access key, or by the id of a role. */
type Uses = ReadonlyMap<string, LastUse>;

export class KeyUses {
  readonly #settings: HiddenSettings;
  readonly #writes = new Semaphore(CONCURRENT_WRITES);
  /** By bucket: the entries that wait for a write, and the last write, which the next one follows. */
  readonly #queued = new Map<string, Map<string, LastUse>>();
  readonly #lastWrites = new Map<string, Promise<void>>();
  /** Uses that this node is still storing, so that it can report them at once. */
  readonly #unsaved = new Map<string, LastUse>();
  /** No node writes it, so it is read once. */
  #legacy: Uses | undefined;

  constructor(primitives: StorePrimitives) {
    this.#settings = new HiddenSettings(primitives);
  }

  /** Resolves once the use is stored, or cannot be. */
  async note(who: string, use: LastUse): Promise<void> {
    this.#unsaved.set(who, use);
    try {
      await this.#queue(who, use);
    } finally {
      if (this.#unsaved.get(who) === use) this.#unsaved.delete(who);
    }
  }

  async #queue(who: string, use: LastUse): Promise<void> {
    const place = shardOf(who);
    const { bucket } = place;
    const queued = this.#queued.get(bucket) ?? new Map<string, LastUse>();
    if (use.atSeconds > (queued.get(who)?.atSeconds ?? 0)) queued.set(who, use);
    if (!this.#queued.has(bucket)) {
      this.#queued.set(bucket, queued);
      const write = (): Promise<void> => this.#writes.run(() => this.#store(place, queued));
      this.#lastWrites.set(bucket, this.#lastWrites.get(bucket)?.then(write, write) ?? write());
    }
    await this.#lastWrites.get(bucket);
  }

  /** Undefined if no use is known. */
  async read(who: string): Promise<LastUse | undefined> {
    const unsaved = this.#unsaved.get(who);
    if (unsaved !== undefined) return unsaved;
    const shard = await unless('any', this.#settings.read(shardOf(who)));
    return decode(shard?.text).get(who) ?? (await unless('any', this.#readLegacy()))?.get(who);
  }

  async #readLegacy(): Promise<Uses> {
    this.#legacy ??= decode((await this.#settings.read(LEGACY))?.text);
    return this.#legacy;
  }

  async #store(place: Place, noted: Uses): Promise<void> {
    this.#queued.delete(place.bucket);
    const merge = (text: string | undefined): string | undefined => {
      const uses = decode(text);
      const newer = [...noted].filter(([who, { atSeconds }]) => atSeconds >= (uses.get(who)?.atSeconds ?? 0) + HOUR_SECONDS);
      if (newer.length === 0) return undefined;
      const entries = [...new Map([...uses, ...newer])].toSorted(([, left], [, right]) => right.atSeconds - left.atSeconds);
      return pack(entries.slice(0, MAX_SHARD_ENTRIES));
    };
    await unless('any', this.#settings.update(place, merge, { create: true }));
  }
}

/** One of 256. */
function shardOf(who: string): Place {
  return { bucket: `uses.${createHash('sha256').update(who).digest('hex').slice(0, 2)}`, setting: 'uses' };
}

function decode(text: string | undefined): Uses {
  return new Map(text === undefined ? [] : (unpack(text) as readonly (readonly [string, LastUse])[]));
}
