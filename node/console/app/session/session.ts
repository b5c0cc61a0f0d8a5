/** A signed-in user. The session is kept in the tab's sessionStorage, without a long-term secret key, and is shared with new tabs. */
import { GetCallerIdentityCommand } from '@aws-sdk/client-sts';
import { createApi } from '../api/api.ts';
import type { Connection } from '../api/connection.ts';
import { deriveSigningKeys, type SigningCredentials } from '../api/signature.ts';

const SESSION_MS = 12 * 3_600_000;
const ITEM = 'openlake.session';
/** How long a new tab waits for the session of another. */
const SHARE_TIMEOUT_MS = 150;

export type Session = SigningCredentials & {
  readonly expiresMs: number;
  readonly identity: {
    readonly kind: 'root' | 'user' | 'role';
    /** Of the user or role. */
    readonly name: string;
    readonly arn: string;
    readonly account: string;
    /** The name to show. */
    readonly label: string;
  };
  /** Only of temporary credentials from an OpenID provider, which expire with the session. */
  readonly temporarySecretKey: string | undefined;
};

export type Credentials = {
  readonly accessKeyId: string;
  readonly secretKey: string;
  readonly sessionToken?: string | undefined;
  /** Set for credentials that the console obtained itself. */
  readonly expiresMs?: number | undefined;
};

type TabMessage = { readonly kind: 'request' | 'sign-out' } | { readonly kind: 'session'; readonly session: Session };

const tabs = new BroadcastChannel(ITEM);
// The rule is for windows: a channel has no target origin.
// oxlint-disable-next-line unicorn/require-post-message-target-origin
const tellTabs = (message: TabMessage): void => tabs.postMessage(message);

/** Verifies the credentials with the cluster. */
export async function openSession(
  connection: Connection,
  { accessKeyId, secretKey, sessionToken, expiresMs }: Credentials,
): Promise<Session> {
  const [nowMs, { region }] = [connection.nowMs(), connection.settings];
  const endMs = Math.min(expiresMs ?? Infinity, nowMs + SESSION_MS);
  const credentials = { accessKeyId, sessionToken, region, signingKeys: deriveSigningKeys(secretKey, region, nowMs, endMs) };
  const { Arn: arn = '', Account: account = '' } = await createApi(connection, credentials).sts.send(new GetCallerIdentityCommand({}));
  const [type, ...names] = arn.split(':').slice(5).join(':').split('/');
  const kind = type === 'root' ? 'root' : type === 'user' ? 'user' : 'role';
  const label = names.at(-1) ?? 'root';
  const identity = { kind, name: kind === 'role' ? (names[0] ?? '') : label, arn, account, label } as const;
  const session = { ...credentials, expiresMs: endMs, identity, temporarySecretKey: expiresMs === undefined ? undefined : secretKey };
  sessionStorage.setItem(ITEM, JSON.stringify(session));
  return session;
}

function storedSession(): Session | undefined {
  const text = sessionStorage.getItem(ITEM);
  return text === null ? undefined : (JSON.parse(text) as Session);
}

/** The session of this tab, or else of another. */
export async function restoreSession(): Promise<Session | undefined> {
  const stored = storedSession();
  if (stored !== undefined) return stored;
  const shared = await new Promise<Session | undefined>((resolve) => {
    const signal = AbortSignal.timeout(SHARE_TIMEOUT_MS);
    signal.addEventListener('abort', () => resolve(undefined));
    tabs.addEventListener('message', ({ data }: MessageEvent<TabMessage>) => data.kind === 'session' && resolve(data.session), { signal });
    tellTabs({ kind: 'request' });
  });
  if (shared !== undefined) sessionStorage.setItem(ITEM, JSON.stringify(shared));
  return shared;
}

/** Ends the session in all tabs. */
export function closeSession(): void {
  sessionStorage.removeItem(ITEM);
  tellTabs({ kind: 'sign-out' });
}

/** Serves other tabs until `signal` aborts. */
export function shareSession(session: Session, onSignOut: () => void, signal: AbortSignal): void {
  const listener = ({ data }: MessageEvent<TabMessage>): void => {
    if (data.kind === 'request') tellTabs({ kind: 'session', session });
    if (data.kind !== 'sign-out') return;
    sessionStorage.removeItem(ITEM);
    onSignOut();
  };
  tabs.addEventListener('message', listener, { signal });
}
