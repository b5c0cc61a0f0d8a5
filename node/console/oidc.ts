/**
 * The node's part of signing in with OpenID Connect (authorization code flow with PKCE). The browser cannot do it alone: many providers
 * send no CORS headers, or require a client secret. The node contacts only the configured issuer, and keeps no token.
 */
import type { FastifyRequest } from 'fastify';
import { Type } from 'typebox';
import type { TypedServer } from '../admin/routes/health.ts';
import type { ConsoleConfig, ConsoleOidc } from '../config/console.ts';
import type { Provider } from '../identity/identities.ts';
import { discoverEndpoint, readObject, requestPinned, type Trust } from '../identity/provider-keys.ts';
import { deadlineAfter } from '../runtime/deadline.ts';
import { messageOf } from '../text/message-of.ts';
import type { AuthorizationRequest, AuthorizationResponse, TokenRequest, TokenResponse } from './public-settings.ts';
import { Refusal } from './refusal.ts';
import { isLoopback } from './settings.ts';

const CALLBACK_PATH = '/oidc/callback';
/** For all requests to the provider that one route makes. */
const PROVIDER_TIMEOUT_MS = 10_000;
/** The routes need no authentication, so they must not tie up the node's sockets. */
const MAX_PENDING = 32;

const Text = (maxLength: number) => Type.String({ minLength: 1, maxLength });
const Authorization = Type.Object({ redirectUri: Text(512), state: Text(512), nonce: Text(512), codeChallenge: Text(128) });
const Token = Type.Object({ redirectUri: Text(512), code: Text(8192), codeVerifier: Text(128) });

export type OidcSource = {
  readonly config: () => Pick<ConsoleConfig, 'oidc' | 'url'>;
  /** The IAM OpenID Connect provider with this issuer URL. */
  readonly provider: (issuer: string) => Promise<Pick<Provider, 'thumbprints'> | undefined>;
};

export function addOidcRoutes(server: TypedServer, source: OidcSource, originOf: (request: FastifyRequest) => URL): void {
  let pending = 0;
  const withProvider = async <T>(page: URL, redirectUri: string, ask: (oidc: ConsoleOidc, trust: Trust) => Promise<T>): Promise<T> => {
    const { oidc, url } = source.config();
    if (oidc === undefined) throw new Refusal(404, 'Sign-in with OpenID Connect is not configured');
    // The client chooses `Host`. Where the console's origin is known, the secret redeems no code that was issued for another site.
    const pinned = oidc.clientSecret === undefined || isLoopback(page.hostname) ? undefined : url;
    const expected = `${pinned ?? page.origin}${CALLBACK_PATH}`;
    // `kubectl openlake console` adds TLS on the way.
    const isForwarded = isLoopback(page.hostname) && redirectUri === `http://${page.host}${CALLBACK_PATH}`;
    if (redirectUri !== expected && !isForwarded) {
      throw new Refusal(400, `redirectUri is ${JSON.stringify(redirectUri)}, expected ${expected}. Behind a proxy, set console.url.`);
    }
    if (pending >= MAX_PENDING) throw new Refusal(429, 'Too many sign-ins are in progress. Try again.');
    pending += 1;
    try {
      const provider = await source.provider(oidc.issuer);
      if (provider === undefined) throw new Refusal(409, `${oidc.issuer} is not registered as an IAM OpenID Connect provider`);
      return await ask(oidc, { signal: deadlineAfter(PROVIDER_TIMEOUT_MS), thumbprints: provider.thumbprints });
    } catch (error) {
      throw error instanceof Refusal ? error : new Refusal(502, `Cannot sign in with ${oidc.name}: ${messageOf(error)}`);
    } finally {
      pending -= 1;
    }
  };
  server.post('/oidc/authorization', { schema: { body: Authorization } }, (request) =>
    withProvider(originOf(request), request.body.redirectUri, (oidc, trust) => authorizationUrl(request.body, oidc, trust)),
  );
  server.post('/oidc/token', { schema: { body: Token } }, (request) =>
    withProvider(originOf(request), request.body.redirectUri, (oidc, trust) => exchangeCode(request.body, oidc, trust)),
  );
}

async function authorizationUrl(request: AuthorizationRequest, oidc: ConsoleOidc, trust: Trust): Promise<AuthorizationResponse> {
  const url = new URL((await discoverEndpoint(oidc.issuer, 'authorization_endpoint', trust)).url);
  const parameters = {
    response_type: 'code',
    client_id: oidc.clientId,
    redirect_uri: request.redirectUri,
    scope: oidc.scopes.join(' '),
    state: request.state,
    nonce: request.nonce,
    code_challenge: request.codeChallenge,
    code_challenge_method: 'S256',
  };
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
  return { url: url.href };
}

async function exchangeCode(request: TokenRequest, { issuer, clientId, clientSecret }: ConsoleOidc, trust: Trust): Promise<TokenResponse> {
  const { url, metadata } = await discoverEndpoint(issuer, 'token_endpoint', trust);
  const form = new URLSearchParams({
    grant_type: 'authorization_code',
    code: request.code,
    code_verifier: request.codeVerifier,
    redirect_uri: request.redirectUri,
  });
  const headers: Record<string, string> = { 'content-type': 'application/x-www-form-urlencoded' };
  // HTTP Basic is the default of OpenID Connect Discovery.
  const methods = metadata['token_endpoint_auth_methods_supported'];
  if (clientSecret !== undefined && (!Array.isArray(methods) || methods.includes('client_secret_basic'))) {
    headers['authorization'] = `Basic ${btoa(`${encodeURIComponent(clientId)}:${encodeURIComponent(clientSecret)}`)}`;
  } else {
    form.set('client_id', clientId);
    if (clientSecret !== undefined) form.set('client_secret', clientSecret);
  }
  const { status, body } = await requestPinned(url, { method: 'POST', headers, body: form.toString() }, trust);
  const { id_token: idToken, error, error_description: description } = readObject(body, `${url} (status ${status})`);
  if (status === 200 && typeof idToken === 'string') return { idToken };
  if (typeof error !== 'string') throw new Error(`${url} returned status ${status} without an ID token`);
  throw new Refusal(400, `The provider rejected the sign-in: ${typeof description === 'string' ? `${description} (${error})` : error}`);
}
