/** Fetches the public keys of OpenID providers over HTTPS (OpenID Connect Discovery 1.0). */

import { decodeJwt } from 'jose';
import { type HttpRequest, httpRequest } from '../client/http-request.ts';
import type { ApiServer } from '../runtime/service-account.ts';
import { findPinned, isUnknownCa } from './pinned-certificate.ts';
import type { FetchKeys } from './web-tokens.ts';

/** Some hundred keys. */
const MAXIMUM_BYTES = 256 * 1024;

/**
 * `apiServer`: that of the Kubernetes cluster in which this node runs. It serves the keys for ServiceAccount tokens at a fixed path,
 * whereas its issuer URL may be unreachable or require authentication.
 */
export function providerKeys(apiServer: () => ApiServer | undefined): FetchKeys {
  return async (url, signal, thumbprints) => {
    const own = apiServer();
    if (own === undefined || decodeJwt(own.token).iss !== url) return await fetchPublicKeys(url, signal, thumbprints);
    const headers = { authorization: `Bearer ${own.token}` };
    try {
      return await fetchText(`${own.url}/openid/v1/jwks`, { signal, ca: own.ca, headers });
    } catch (error) {
      // Unauthenticated clients see the message, so it omits the address.
      const { code, message } = error as NodeJS.ErrnoException;
      throw new Error(`Kubernetes API server: ${code ?? message.replace(own.url, '')}`, { cause: error });
    }
  };
}

const fetchPublicKeys: FetchKeys = async (url, signal, thumbprints) => {
  const place = `${url.replace(/\/$/, '')}/.well-known/openid-configuration`;
  const { issuer, jwks_uri: keys } = readObject(await fetchPinned(place, signal, thumbprints), place);
  if (issuer !== url) throw new Error(`${place} names a different issuer, ${JSON.stringify(issuer)}`);
  if (typeof keys !== 'string' || !keys.startsWith('https://')) {
    throw new Error(`${place} has ${JSON.stringify(keys)} as jwks_uri, expected an https URL`);
  }
  return await fetchPinned(keys, signal, thumbprints);
};

/** Thumbprints apply only if the CA is unknown, because they change with every certificate renewal. */
async function fetchPinned(url: string, signal: AbortSignal, thumbprints: readonly string[]): Promise<string> {
  try {
    return await fetchText(url, { signal });
  } catch (error) {
    if (!isUnknownCa(error)) throw error;
    const pinned = await findPinned(url, thumbprints, signal);
    if (pinned !== undefined) return await fetchText(url, { signal, ca: pinned, allowPartialTrustChain: true });
    const expected = 'expected a public CA, or a certificate whose thumbprint is registered for the provider';
    throw new Error(`${new URL(url).host} has a certificate from an unknown CA (${error.message}), ${expected}`, { cause: error });
  }
}

function readObject(text: string, place: string): Readonly<Record<string, unknown>> {
  try {
    const value = JSON.parse(text) as unknown;
    if (typeof value === 'object' && value !== null) return value as Readonly<Record<string, unknown>>;
  } catch {
    // Reported below.
  }
  throw new Error(`${place} did not return a JSON object`);
}

/** The body of a response with status 200. */
async function fetchText(url: string, request: HttpRequest): Promise<string> {
  const headers = { accept: 'application/json, application/jwk-set+json', ...request.headers };
  const { status, body } = await httpRequest(url, { ...request, headers, maximumBytes: MAXIMUM_BYTES, connection: 'pooled' });
  if (status !== 200) throw new Error(`${url} returned status ${status}`);
  return body;
}
