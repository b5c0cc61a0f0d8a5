/** Keeps the temporary credentials of each remote's role, and renews them long before they expire. */
import type { RemoteConfig } from '../config/remotes.ts';
import { assumeRole } from './assume-role.ts';
import type { Credentials } from './secrets.ts';

/** The data plane uses an answer for up to a minute. */
const MARGIN_MS = 120_000;
/** Every core of every link asks each few seconds, and STS has a quota. */
const RETRY_MS = 5_000;
/** A remote that refuses all keys must not cause a call to STS for each of its requests. */
const MIN_LIFETIME_MS = 30_000;

type Entry = {
  /** The settings that the credentials were obtained with. */
  readonly settings: string;
  current?: { readonly credentials: Credentials; readonly obtainedMs: number; readonly usableUntilMs: number };
  /** The last call to STS, which concurrent callers share. */
  attempt?: Promise<Credentials>;
  nextAttemptMs: number;
};

/** While a renewal is in progress or fails, the previous credentials stay in use. Rejects with AccessError. */
export function roleSessions(nowMs: () => number): (remote: RemoteConfig, areExpired: boolean) => Promise<Credentials> {
  const entries = new Map<string, Entry>();

  const renew = async (entry: Entry, remote: RemoteConfig): Promise<Credentials> => {
    const beganMs = nowMs();
    entry.nextAttemptMs = Number.POSITIVE_INFINITY;
    try {
      const { credentials, lifetimeMs } = await assumeRole(remote, beganMs);
      entry.current = { credentials, obtainedMs: beganMs, usableUntilMs: beganMs + lifetimeMs - Math.min(MARGIN_MS, lifetimeMs / 4) };
      entry.nextAttemptMs = beganMs + lifetimeMs / 2;
      return credentials;
    } catch (error) {
      entry.nextAttemptMs = nowMs() + RETRY_MS;
      throw error;
    }
  };

  return (remote, areExpired) => {
    const settings = JSON.stringify([remote.role_arn, remote.sts_endpoint, remote.web_identity_token_file]);
    const known = entries.get(remote.name);
    const entry: Entry = known?.settings === settings ? known : { settings, nextAttemptMs: 0 };
    entries.set(remote.name, entry);
    if (areExpired && entry.current !== undefined && nowMs() >= entry.current.obtainedMs + MIN_LIFETIME_MS) {
      delete entry.current;
      // Unless a renewal is in progress.
      if (Number.isFinite(entry.nextAttemptMs)) entry.nextAttemptMs = 0;
    }
    if (entry.attempt === undefined || nowMs() >= entry.nextAttemptMs) {
      entry.attempt = renew(entry, remote);
      // A failure is reported once the previous credentials have expired.
      entry.attempt.catch(() => {});
    }
    const { current } = entry;
    return current !== undefined && nowMs() < current.usableUntilMs ? Promise.resolve(current.credentials) : entry.attempt;
  };
}
