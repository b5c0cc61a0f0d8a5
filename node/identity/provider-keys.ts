/** Fetches the metadata and the public keys of OpenID providers over HTTPS (OpenID Connect Discovery 1.0). */

import { decodeJwt } from 'jose';
import { type HttpRequest, type HttpResponse, httpRequest } from '../client/http-request.ts';
import type { ApiServer } from '../runtime/service-account.ts';
import { parseJson } from '../text/json.ts';
import { findPinned, isUnknownCa } from './pinned-certificate.ts';
import type { FetchKeys } from './web-tokens.ts';

/** Some hundred keys. */
const MAX_BYTES = 256 * 1024;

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
      const keys = `${own.url}/openid/v1/jwks`;
      return bodyOf(await send(keys, { signal, ca: own.ca, headers }), keys);
    } catch (error) {
      // Unauthenticated clients see the message, so it omits the address.
      const { code, message } = error as NodeJS.ErrnoException;
      throw new Error(`Kubernetes API server: ${code ?? message.replace(own.url, '')}`, { cause: error });
    }
  };
}

/** `thumbprints`: those that are registered for the provider. */
export type Trust = { readonly signal: AbortSignal; readonly thumbprints: readonly string[] };

const fetchPublicKeys: FetchKeys = async (issuer, signal, thumbprints) => {
  const { url } = await discoverEndpoint(issuer, 'jwks_uri', { signal, thumbprints });
  return bodyOf(await requestPinned(url, {}, { signal, thumbprints }), url);
};

/** The URL that the provider's metadata has in `field`. */
export async function discoverEndpoint(
  issuer: string,
  field: 'jwks_uri' | 'authorization_endpoint' | 'token_endpoint',
  trust: Trust,
): Promise<{ readonly url: string; readonly metadata: Readonly<Record<string, unknown>> }> {
  const place = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
  const metadata = readObject(bodyOf(await requestPinned(place, {}, trust), place), place);
  const { issuer: named, [field]: url } = metadata;
  if (named !== issuer) throw new Error(`${place} names a different issuer, ${JSON.stringify(named)}`);
  if (typeof url !== 'string' || !url.startsWith('https://')) {
    throw new Error(`${place} has ${JSON.stringify(url)} as ${field}, expected an https URL`);
  }
  return { url, metadata };
}

/** Thumbprints apply only if the CA is unknown, because they change with every certificate renewal. */
export async function requestPinned(url: string, request: HttpRequest, { signal, thumbprints }: Trust): Promise<HttpResponse> {
  try {
    return await send(url, { ...request, signal });
  } catch (error) {
    if (!isUnknownCa(error)) throw error;
    const pinned = await findPinned(url, thumbprints, signal);
    if (pinned !== undefined) return await send(url, { ...request, signal, ca: pinned, allowPartialTrustChain: true });
    const expected = 'expected a public CA, or a certificate whose thumbprint is registered for the provider';
    throw new Error(`${new URL(url).host} has a certificate from an unknown CA (${error.message}), ${expected}`, { cause: error });
  }
}

export function readObject(text: string, place: string): Readonly<Record<string, unknown>> {
  const value = parseJson(text);
  if (typeof value === 'object' && value !== null) return value as Readonly<Record<string, unknown>>;
  throw new Error(`${place} did not return a JSON object`);
}

function send(url: string, request: HttpRequest): Promise<HttpResponse> {
  const headers = { accept: 'application/json, application/jwk-set+json', ...request.headers };
  return httpRequest(url, { ...request, headers, maximumBytes: MAX_BYTES, connection: 'pooled' });
}

/** The body of a response with status 200. */
function bodyOf({ status, body }: HttpResponse, url: string): string {
  if (status !== 200) throw new Error(`${url} returned status ${status}`);
  return body;
}
