/**
 * Replaces the root. When nodes race for it, the outcome of a write is sometimes unknown. So the root names the last write of each recent
 * writer, and a writer looks up its own instead of failing the call or applying an edit twice.
 */
import { randomBytes } from 'node:crypto';
import { EngineError, unless } from '../../engine/errors.ts';
import { type HiddenSettings } from './hidden-settings.ts';
import { decodeRoot, isRoot, ROOT, type Root } from './root.ts';

const MAX_RECEIPTS = 16;

export class RootWriter {
  readonly #settings: HiddenSettings;
  readonly #id = randomBytes(6).toString('base64url');
  #writes = 0;

  constructor(settings: HiddenSettings) {
    this.#settings = settings;
  }

  /** The receipts for the next root. Only one write of this node is in flight at a time. */
  sign({ receipts = [] }: Root, change: number): NonNullable<Root['receipts']> {
    this.#writes += 1;
    const others = receipts.filter(({ writer }) => writer !== this.#id).slice(1 - MAX_RECEIPTS);
    return [...others, { writer: this.#id, write: this.#writes, change }];
  }

  /** False: the root no longer has this ETag, and the write has had no effect. `change`: the one that `text` commits. */
  async replace(etag: string | undefined, { text, change }: { readonly text: string; readonly change: number }): Promise<boolean> {
    if (etag === undefined) await this.#settings.createBucket(ROOT.bucket);
    try {
      return await this.#settings.replace(ROOT, etag, text);
    } catch (error) {
      if (!(error instanceof EngineError && error.code === 'ServiceUnavailable')) throw error;
      const outcome = await unless('any', this.#resolve(etag, text, change));
      if (outcome === undefined) throw error;
      return outcome;
    }
  }

  /** Undefined if the outcome stays unknown. */
  async #resolve(etag: string | undefined, text: string, change: number): Promise<boolean | undefined> {
    // Afterwards the root has another ETag in any case, so the first write cannot take effect later.
    if (await this.#settings.replace(ROOT, etag, text)) return true;
    const stored = await this.#settings.read(ROOT);
    if (stored?.text === text) return true;
    if (stored === undefined || stored.etag === etag || !isRoot(stored.text) || !isRoot(text)) return undefined;
    const { receipts = [] } = decodeRoot(stored.text);
    const own = receipts.find(({ writer }) => writer === this.#id);
    if (own !== undefined) return own.write === this.#writes;
    return receipts.length < MAX_RECEIPTS || receipts.some((receipt) => receipt.change < change) ? false : undefined;
  }
}
