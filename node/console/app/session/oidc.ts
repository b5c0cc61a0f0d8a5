/** Sign-in by an OpenID provider: the authorization code flow with PKCE, and then AssumeRoleWithWebIdentity. */
import { AssumeRoleWithWebIdentityCommand } from '@aws-sdk/client-sts';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, randomBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import { base64url, decodeJwt } from 'jose';
import type { AuthorizationRequest, AuthorizationResponse, TokenRequest, TokenResponse } from '../../public-settings.ts';
import { createApi } from '../api/api.ts';
import type { Connection } from '../api/connection.ts';
import { openSession, type Session } from './session.ts';

export const CALLBACK_PATH = '/oidc/callback';
const ITEM = 'openlake.oidc';
/** A role's maximum session duration cannot be read before it is assumed. Every role allows the last. */
const DURATIONS_SECONDS = [43_200, 3600];

type Attempt = { readonly state: string; readonly nonce: string; readonly codeVerifier: string; readonly returnTo: string };
type Claims = Readonly<Partial<Record<'nonce' | 'email' | 'preferred_username' | 'sub', string>>>;

const randomText = (): string => bytesToHex(randomBytes(32));
const redirectUri = (): string => `${location.origin}${CALLBACK_PATH}`;

async function post<Result>(path: string, body: AuthorizationRequest | TokenRequest): Promise<Result> {
  const response = await fetch(path, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
  const result = (await response.json()) as Result & { readonly message?: string };
  if (!response.ok) throw new Error(result.message);
  return result;
}

/** Leaves the page for the provider's. */
export async function startOidcSignIn(): Promise<void> {
  const attempt = { state: randomText(), nonce: randomText(), codeVerifier: randomText(), returnTo: location.pathname + location.search };
  const codeChallenge = base64url.encode(sha256(utf8ToBytes(attempt.codeVerifier)));
  const request = { redirectUri: redirectUri(), state: attempt.state, nonce: attempt.nonce, codeChallenge };
  const { url } = await post<AuthorizationResponse>('/oidc/authorization', request);
  sessionStorage.setItem(ITEM, JSON.stringify(attempt));
  location.assign(url);
}

/** Handles the provider's redirect, and removes its code from the address and the history. */
export async function finishOidcSignIn(connection: Connection): Promise<Session> {
  const parameters = new URLSearchParams(location.search);
  const attempt = JSON.parse(sessionStorage.getItem(ITEM) ?? 'null') as Attempt | null;
  sessionStorage.removeItem(ITEM);
  history.replaceState(null, '', attempt?.returnTo ?? '/');
  if (attempt === null || parameters.get('state') !== attempt.state)
    throw new Error('This sign-in was not started in this tab. Try again.');
  const code = parameters.get('code');
  if (code === null) throw new Error(`The provider refused the sign-in: ${parameters.get('error_description') ?? parameters.get('error')}`);
  const { idToken } = await post<TokenResponse>('/oidc/token', { redirectUri: redirectUri(), code, codeVerifier: attempt.codeVerifier });
  // STS verifies the token.
  const claims = decodeJwt<Claims>(idToken);
  if (claims.nonce !== attempt.nonce) throw new Error('The ID token belongs to another sign-in. Try again.');
  const name = (claims.email ?? claims.preferred_username ?? claims.sub ?? '').replace(/[^\w+=,.@-]/g, '-');
  const sessionName = name.slice(0, 64).padEnd(2, '-');
  const session = await assumeFirstRole(connection, idToken, sessionName);
  if (session !== undefined) return session;
  // Providers differ in the claims of their ID tokens, and a trust policy that tests an absent one denies everyone.
  const names = Object.keys(claims).toSorted().join(', ');
  throw new Error(`No role of the console trusts ${sessionName}. Ask an administrator for access. The ID token has the claims ${names}.`);
}

async function assumeFirstRole(connection: Connection, WebIdentityToken: string, RoleSessionName: string): Promise<Session | undefined> {
  const { sts } = createApi(connection, undefined);
  for (const RoleArn of connection.settings.oidc?.roleArns ?? []) {
    for (const DurationSeconds of DURATIONS_SECONDS) {
      try {
        const input = { RoleArn, RoleSessionName, WebIdentityToken, DurationSeconds };
        const { Credentials: issued } = await sts.send(new AssumeRoleWithWebIdentityCommand(input));
        const keys = {
          accessKeyId: issued?.AccessKeyId ?? '',
          secretKey: issued?.SecretAccessKey ?? '',
          sessionToken: issued?.SessionToken,
        };
        return await openSession(connection, { ...keys, expiresMs: issued?.Expiration?.getTime() });
      } catch (error) {
        const code = error instanceof Error ? error.name : '';
        if (code === 'AccessDenied') break;
        if (code !== 'ValidationError' || DurationSeconds === DURATIONS_SECONDS.at(-1)) throw error;
      }
    }
  }
  return undefined;
}
