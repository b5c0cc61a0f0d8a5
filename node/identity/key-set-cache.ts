/**
 * Caches the public keys (JSON Web Key Set) of one OpenID provider. Unauthenticated requests trigger the fetches, so there is at most one in
 * flight and one per interval, whether it succeeds or fails.
 */
import { createLocalJWKSet, type JSONWebKeySet } from 'jose';
import { deadlineAfter } from '../runtime/deadline.ts';
import { messageOf } from '../text/message-of.ts';

const TIMEOUT_MS = 5_000;
const MIN_INTERVAL_MS = 10_000;
/** A key that the provider withdraws is rejected after this time. */
const REFRESH_AFTER_MS = 300_000;
/** The background refresh begins early enough for a slow provider and a few retries. */
const REFRESH_AHEAD_AFTER_MS = 240_000;
/** While the provider is unavailable, its keys stay valid for this long. */
const MAX_AGE_MS = 3_600_000;

export type KeySet = ReturnType<typeof createLocalJWKSet>;

/** The provider did not return a key set. */
export class KeySetUnavailableError extends Error {}

export class KeySetCache {
  readonly #fetch: (signal: AbortSignal) => Promise<string>;
  #cached: { readonly keys: KeySet; readonly atMs: number } | undefined;
  #attempt: { readonly done: Promise<void>; readonly atMs: number } | undefined;
  /** Why the last fetch failed; undefined if it succeeded. */
  #failure: string | undefined;

  constructor(fetch: (signal: AbortSignal) => Promise<string>) {
    this.#fetch = fetch;
  }

  /** Throws KeySetUnavailableError. */
  async current(nowMs: number): Promise<KeySet> {
    if (!isWithin(this.#cached, nowMs, REFRESH_AFTER_MS)) {
      const done = this.#refresh(nowMs);
      // A provider that keeps timing out does not delay requests that the cached keys can serve.
      if (this.#failure === undefined || !isWithin(this.#cached, nowMs, MAX_AGE_MS)) await done;
    }
    if (this.#cached === undefined || !isWithin(this.#cached, nowMs, MAX_AGE_MS)) throw new KeySetUnavailableError(this.#failure);
    return this.#cached.keys;
  }

  /** Called periodically, this replaces the keys before `current` would have to wait for new ones. */
  refreshAhead(nowMs: number): void {
    if (isWithin(this.#cached, nowMs, MAX_AGE_MS) && !isWithin(this.#cached, nowMs, REFRESH_AHEAD_AFTER_MS)) void this.#refresh(nowMs);
  }

  /** For a token with an unknown key id: the provider may have rotated its keys. Throws KeySetUnavailableError. */
  async refreshed(nowMs: number): Promise<KeySet> {
    await this.#refresh(nowMs);
    if (this.#cached === undefined || this.#failure !== undefined) throw new KeySetUnavailableError(this.#failure);
    return this.#cached.keys;
  }

  /** Never rejects. */
  #refresh(nowMs: number): Promise<void> {
    if (this.#attempt === undefined || !isWithin(this.#attempt, nowMs, MIN_INTERVAL_MS)) {
      this.#attempt = { done: this.#load(nowMs), atMs: nowMs };
    }
    return this.#attempt.done;
  }

  async #load(atMs: number): Promise<void> {
    try {
      this.#cached = { keys: parseKeySet(await this.#fetch(deadlineAfter(TIMEOUT_MS))), atMs };
      this.#failure = undefined;
    } catch (error) {
      this.#failure = messageOf(error);
    }
  }
}

/** The wall clock can step backwards. */
function isWithin(event: { readonly atMs: number } | undefined, nowMs: number, durationMs: number): boolean {
  return event !== undefined && Math.abs(nowMs - event.atMs) < durationMs;
}

function parseKeySet(text: string): KeySet {
  try {
    return createLocalJWKSet(JSON.parse(text) as JSONWebKeySet);
  } catch (error) {
    throw new Error('its jwks_uri returns no JSON Web Key Set', { cause: error });
  }
}
