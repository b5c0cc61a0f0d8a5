/** What is wrong with a link, for viewers of the whole cluster. They may not list its bucket, so no text names a key. Pure. */
import { count } from './count.ts';

type Facts = {
  readonly state: string;
  readonly stuckCount?: number;
  readonly differenceCount?: number;
  readonly unreadableCount?: number;
  readonly unverifiedSinceMs?: number;
};

/** A link that uploads compares both sides at least twice in this time. */
const MAX_UNVERIFIED_MS = 86_400_000;

const CAUSES: Readonly<Record<string, string>> = {
  Unavailable: 'the remote is unreachable or fails',
  Denied: 'the remote refuses access',
  Suspended: 'the remote is not declared, does not allow the link, or has another endpoint',
};

export function isVerificationOverdue({ unverifiedSinceMs }: Facts, nowMs: number): boolean {
  return unverifiedSinceMs !== undefined && nowMs - unverifiedSinceMs > MAX_UNVERIFIED_MS;
}

/** Empty if nothing is. */
export function summarizeLink(link: Facts, nowMs: number): string {
  const { state, stuckCount = 0, differenceCount = 0, unreadableCount = 0 } = link;
  const findings = [
    CAUSES[state],
    (stuckCount > 0 || state === 'Stuck') && `${stuckCount > 0 ? count(stuckCount, 'key') : 'some keys'} cannot be uploaded`,
    differenceCount > 0 && `${count(differenceCount, 'difference')} from the remote`,
    differenceCount === 0 && state === 'Diverged' && 'an import that would drop local data is held',
    unreadableCount > 0 && `${count(unreadableCount, 'key')} cannot be read from the remote`,
    unreadableCount === 0 && state === 'Degraded' && 'the remote refuses verifications',
    isVerificationOverdue(link, nowMs) && 'not verified for over a day',
  ];
  return findings.filter((finding) => typeof finding === 'string').join('; ');
}
