/**
 * Generates, unwraps and caches the keys for SSE-KMS.
 *
 * Like S3 Bucket Keys, one key from Vault's transit engine wraps the data keys of many objects for a few minutes, so the load on Vault does
 * not depend on the request rate. No key is cached longer, even while Vault is unavailable: sealing Vault is a way to revoke access.
 */
import type { KmsConfig } from '../config/schema.ts';
import { KmsError } from './kms-error.ts';
import { VaultClient } from './vault-client.ts';

/** A key, and its form that only the service can open. */
export type ServiceKey = {
  /** Its name in the service. */
  readonly name: string;
  readonly sealed: string;
  /** 32 bytes. */
  readonly secret: Buffer;
};

/** How long a key stays in memory. */
export const CACHE_TTL_MS: number = 5 * 60_000;
/** Each for one key of the last minutes; many nodes times many names. */
const MAX_CACHED = 10_000;
/** As Vault's own routes have it. */
const NAME = /^\w([\w.-]{0,126}\w)?$/;

type Cached = { readonly key: Promise<ServiceKey>; readonly untilMs: number };

export class KeyService {
  readonly #vault: VaultClient;
  readonly #config: KmsConfig;
  readonly #nowMs: () => number;
  /** Those for new objects by their name, all others by their sealed form, which has a colon. */
  readonly #cached = new Map<string, Cached>();

  constructor(config: KmsConfig, nowMs: () => number) {
    this.#config = config;
    this.#nowMs = nowMs;
    this.#vault = new VaultClient(config, nowMs);
  }

  /** A key for new objects. An empty name: the one in the configuration. Throws KmsError. */
  async newKey(name: string): Promise<ServiceKey> {
    const asked = nameOf(name === '' ? (this.#config.key ?? '') : name);
    const key = await this.#cache(asked, async () => {
      const { plaintext, ciphertext } = await this.#vault.post(this.#path('datakey/plaintext', asked), { bits: 256 });
      return readKey(asked, { plaintext, sealed: ciphertext });
    });
    // This node can then read what it writes without another request to Vault.
    if (!this.#cached.has(key.sealed)) this.#cached.set(key.sealed, { key: Promise.resolve(key), untilMs: this.#nowMs() + CACHE_TTL_MS });
    return key;
  }

  /** The key that `sealed` holds, whichever node had it made. Throws KmsError. */
  async openKey(name: string, sealed: string): Promise<ServiceKey> {
    return await this.#cache(sealed, async () => {
      const { plaintext } = await this.#vault.post(this.#path('decrypt', nameOf(name)), { ciphertext: sealed });
      return readKey(name, { plaintext, sealed });
    });
  }

  /** See VaultClient. */
  renewToken(): Promise<string | undefined> {
    return this.#vault.renewToken();
  }

  #path(operation: string, name: string): string {
    return `${this.#config.mount ?? 'transit'}/${operation}/${name}`;
  }

  /** Concurrent callers share one request. Failures are not cached. */
  #cache(id: string, ask: () => Promise<ServiceKey>): Promise<ServiceKey> {
    const nowMs = this.#nowMs();
    const known = this.#cached.get(id);
    if (known !== undefined && known.untilMs > nowMs) return known.key;
    for (const [other, { untilMs }] of this.#cached) if (untilMs <= nowMs || this.#cached.size >= MAX_CACHED) this.#cached.delete(other);
    const key = ask();
    const entry = { key, untilMs: nowMs + CACHE_TTL_MS };
    this.#cached.set(id, entry);
    key.catch(() => {
      if (this.#cached.get(id) === entry) this.#cached.delete(id);
    });
    return key;
  }
}

/**
 * Clients may send an ARN, of which Vault knows only the last part. With a slash in its region or account, policies would see another name
 * (`native/policy/src/canonical.rs`).
 */
function nameOf(asked: string): string {
  const name = asked.replace(/^arn:aws:kms:[^:/]*:[^:/]*:(key|alias)\//, '').replace(/^alias\//, '');
  if (name === '') throw new KmsError('KMS.NotFoundException', 'The request names no key, and encryption.kms.key is not set');
  if (!NAME.test(name))
    throw new KmsError(
      'KMS.NotFoundException',
      `There is no key ${JSON.stringify(asked)}: expected letters, digits, "_", and between them "." or "-"`,
    );
  return name;
}

function readKey(name: string, { plaintext, sealed }: { readonly plaintext: unknown; readonly sealed: unknown }): ServiceKey {
  const secret = Buffer.from(typeof plaintext === 'string' ? plaintext : '', 'base64');
  if (secret.length !== 32 || typeof sealed !== 'string' || !/^[!-~]+$/.test(sealed))
    throw new KmsError('ServiceUnavailable', 'The key management service did not return a 32-byte key', `key ${name}`);
  return { name, sealed, secret };
}
