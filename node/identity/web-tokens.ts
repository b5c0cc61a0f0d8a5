/** Validates the tokens of OpenID providers (JSON Web Tokens), with which pods, pipelines and people authenticate. */
import { decodeJwt, errors, type JWTPayload, type JWTVerifyOptions, jwtVerify } from 'jose';
import { messageOf } from '../text/message-of.ts';
import { findNamed, type Identities, type Provider } from './identities.ts';
import { type KeySet, KeySetCache, KeySetUnavailableError } from './key-set-cache.ts';

/** Those that AWS accepts. All are asymmetric. */
const ALGORITHMS = ['RS256', 'RS384', 'RS512', 'ES256', 'ES384', 'ES512'];
/** Allowed clock skew. */
const TOLERANCE_SECONDS = 60;
/** Claims that identify the caller (OpenID Connect Core, 2 and 5.1). A list would satisfy a condition with any one of its members. */
const SINGLE_VALUED = ['sub', 'azp', 'email', 'email_verified', 'phone_number', 'phone_number_verified', 'preferred_username'];
/** Claims that a policy may spell in any case, as with all condition keys of AWS. */
const WELL_KNOWN = [...SINGLE_VALUED, 'iss', 'aud', 'amr', 'acr', 'groups', 'name'];

export type WebToken = {
  readonly provider: Provider;
  readonly subject: string;
  /** The client id that it is for. */
  readonly audience: string;
  /** Its strings, numbers and booleans. The names are case-sensitive (RFC 7519, 7.3). */
  readonly claims: ReadonlyMap<string, readonly string[]>;
};

export type TokenProblem = 'unknown provider' | 'expired' | 'wrong audience' | 'provider does not answer' | 'invalid';

export class WebTokenError extends Error {
  readonly problem: TokenProblem;

  constructor(problem: TokenProblem, message: string) {
    super(message);
    this.name = 'WebTokenError';
    this.problem = problem;
  }
}

/** Fetches the JSON Web Key Set of the provider with this URL. `thumbprints`: of certificates by which it may prove itself. */
export type FetchKeys = (url: string, signal: AbortSignal, thumbprints: readonly string[]) => Promise<string>;

export class WebTokens {
  readonly #fetchKeys: FetchKeys;
  /** By issuer. */
  readonly #caches = new Map<string, { readonly registration: string; readonly cache: KeySetCache }>();

  constructor(fetchKeys: FetchKeys) {
    this.#fetchKeys = fetchKeys;
  }

  /** The claims of a valid token. Throws WebTokenError for any other. */
  async read(token: string, { providers }: Pick<Identities, 'providers'>, nowMs: number): Promise<WebToken> {
    const issuer = issuerOf(token);
    const provider = issuer.startsWith('https://') ? findNamed(providers, issuer.slice('https://'.length)) : undefined;
    if (provider === undefined) throw new WebTokenError('unknown provider', issuer);
    const options = {
      issuer,
      audience: [...provider.clientIds],
      algorithms: ALGORITHMS,
      clockTolerance: TOLERANCE_SECONDS,
      currentDate: new Date(nowMs),
      requiredClaims: ['sub', 'exp', 'iat'],
    };
    const cache = this.#cacheOf(issuer, provider);
    const payload = await cache
      .current(nowMs)
      .then((keys) => verify(token, keys, options))
      .catch(async (error: unknown) => {
        if (error instanceof errors.JWKSNoMatchingKey) return await verify(token, await cache.refreshed(nowMs), options);
        throw error;
      })
      .catch((error: unknown) => {
        throw problemOf(error, issuer);
      });
    const claims = claimsOf(payload);
    const audience = claims.get('aud')?.find((id) => provider.clientIds.includes(id)) ?? '';
    return { provider, subject: payload.sub ?? '', audience, claims };
  }

  /** Starts to refresh the cached keys that expire soon, and drops those of deleted or changed providers. */
  refreshAhead({ providers }: Pick<Identities, 'providers'>, nowMs: number): void {
    for (const [issuer, { registration, cache }] of this.#caches) {
      const provider = findNamed(providers, issuer.slice('https://'.length));
      if (provider !== undefined && registrationOf(provider) === registration) cache.refreshAhead(nowMs);
      else this.#caches.delete(issuer);
    }
  }

  /** Cached keys belong to one registration. Each request brings the current one, so a change invalidates the cache of every node. */
  #cacheOf(issuer: string, provider: Provider): KeySetCache {
    const registration = registrationOf(provider);
    const known = this.#caches.get(issuer);
    if (known?.registration === registration) return known.cache;
    const cache = new KeySetCache((signal) => this.#fetchKeys(issuer, signal, provider.thumbprints));
    this.#caches.set(issuer, { registration, cache });
    return cache;
  }
}

function registrationOf({ id, thumbprints }: Provider): string {
  return [id, ...thumbprints].join(' ');
}

/** The values of a condition key like `id.example.com:sub`; none if it is another provider's. */
export function claimValues({ provider, claims }: WebToken, conditionKey: string): readonly string[] {
  const prefix = `${provider.name}:`;
  if (conditionKey.slice(0, prefix.length).toLowerCase() !== prefix.toLowerCase()) return [];
  const name = conditionKey.slice(prefix.length);
  const lower = name.toLowerCase();
  // `oaud` is AWS's other name for the audience.
  return claims.get(lower === 'oaud' ? 'aud' : WELL_KNOWN.includes(lower) ? lower : name) ?? [];
}

async function verify(token: string, keys: KeySet, options: JWTVerifyOptions): Promise<JWTPayload> {
  try {
    return (await jwtVerify(token, keys, options)).payload;
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    // A token need not name its key.
    for await (const key of error) {
      try {
        return (await jwtVerify(token, key, options)).payload;
      } catch (other) {
        if (other instanceof errors.JWTExpired || other instanceof errors.JWTClaimValidationFailed) throw other;
      }
    }
    throw new errors.JWSSignatureVerificationFailed();
  }
}

function issuerOf(token: string): string {
  let issuer: unknown;
  try {
    issuer = decodeJwt(token).iss;
  } catch {
    throw new WebTokenError('invalid', 'It is not a JSON Web Token.');
  }
  if (typeof issuer === 'string') return issuer;
  throw invalidClaim('iss', issuer, 'a URL');
}

function claimsOf(payload: JWTPayload): ReadonlyMap<string, readonly string[]> {
  const subject: unknown = payload.sub;
  if (typeof subject !== 'string' || subject === '') throw invalidClaim('sub', subject, 'a string that is not empty');
  const list = SINGLE_VALUED.find((name) => Array.isArray(payload[name]));
  if (list !== undefined) throw invalidClaim(list, payload[list], 'a single value');
  const texts = Object.entries(payload).map(([name, value]) => {
    const values: readonly unknown[] = Array.isArray(value) ? value : [value];
    return [name, values.filter((one) => typeof one !== 'object' && one !== undefined).map(String)] as const;
  });
  return new Map(texts);
}

function invalidClaim(name: string, value: unknown, expected: string): WebTokenError {
  return new WebTokenError('invalid', `The claim ${name} is ${JSON.stringify(value) ?? 'missing'}, expected ${expected}.`);
}

/** Token and keys both come from outside. For a weak or malformed key, the library throws errors of WebCrypto instead of its own. */
function problemOf(error: unknown, issuer: string): WebTokenError {
  const message = messageOf(error);
  if (error instanceof KeySetUnavailableError) {
    return new WebTokenError('provider does not answer', `The keys of ${issuer} can't be fetched: ${message}`);
  }
  if (error instanceof errors.JWTExpired) return new WebTokenError('expired', 'The token has expired.');
  const isAudience = error instanceof errors.JWTClaimValidationFailed && error.claim === 'aud';
  return new WebTokenError(isAudience ? 'wrong audience' : 'invalid', message);
}
