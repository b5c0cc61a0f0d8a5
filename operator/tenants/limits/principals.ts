/**
 * Applies the rate limits of users and roles: those of OpenLakeUsers, and those that the cluster lists.
 *
 * Nodes keep a limit for each source and enforce the lowest rates, so neither kind can lift the other, nor one that was set by a command.
 * The stored sources also show which limits to remove. A refusal affects nothing else.
 */
import { AwsError } from '../../../node/client/aws-client.ts';
import { writePrincipalLimitCall } from '../../../node/client/rate-limits.ts';
import { describeProblem } from '../../../node/config/check.ts';
import { isSameLimit } from '../../../node/text/rate-limit.ts';
import { checkRateLimit, rateLimitOf } from '../../api/rate-limit.ts';
import { within } from '../../api/unknown-fields.ts';
import { type Finding, no } from '../../plan/conditions.ts';
import type { Identities } from '../access/state.ts';
import type { User } from '../members.ts';
import { isTransient, type StorageClient } from '../storage-client.ts';
import { changedEvent, explainRefusal, keyOfTarget, type ListedPass, notAppliedEvent } from './listed.ts';

type Stored = Pick<Identities, 'users' | 'roles'>;

/** `changed`: whether a limit was written. `finding`: why the spec's limit is not in effect. */
export type OwnLimit = { readonly changed: boolean; readonly finding?: Finding };

export async function applyOwnLimit(
  { spec, storedName: name, namespace, unknown = [] }: User,
  { users }: Stored,
  { iam }: StorageClient,
): Promise<OwnLimit> {
  const own = users.get(name);
  // The name may be that of a user whom no resource of this namespace has created.
  if (own?.namespace !== namespace) return { changed: false };
  const [problem] = [...within(unknown, 'spec.rateLimit'), ...checkRateLimit('spec.rateLimit', spec.rateLimit)];
  if (problem !== undefined) return { changed: false, finding: no('RateLimitRefused', describeProblem(problem)) };
  const limit = rateLimitOf(spec.rateLimit);
  if (isSameLimit(own.rateLimits?.OpenLakeUser, limit)) return { changed: false };
  try {
    await iam(...writePrincipalLimitCall({ kind: 'User', name }, 'OpenLakeUser', limit));
    return { changed: true };
  } catch (error) {
    return { changed: false, finding: explainOwnFailure(error) };
  }
}

function explainOwnFailure(error: unknown): Finding {
  const message = `spec.rateLimit: ${explainRefusal(error)}`;
  const isWorthRetrying = error instanceof AwsError && (isTransient(error) || error.code === 'ConcurrentModification');
  return no(isWorthRetrying ? 'StorageUnavailable' : 'RateLimitRefused', message);
}

/** Returns whether a limit was written. */
export async function applyListedPrincipals(pass: ListedPass, { users, roles = new Map() }: Stored): Promise<boolean> {
  const { listed, storage, isDue, record } = pass;
  const principals = [
    ...[...users].map(([name, { rateLimits }]) => ({ kind: 'User', name, present: rateLimits?.OpenLakeCluster }) as const),
    ...[...roles].map(([name, { rateLimits }]) => ({ kind: 'Role', name, present: rateLimits?.OpenLakeCluster }) as const),
  ];
  reportUnusable(pass, new Set(principals.map(keyOfTarget)));
  const entries = new Map(listed.map((entry) => [keyOfTarget(entry), entry]));
  let changed = false;
  for (const { present, ...principal } of principals) {
    const { limit = {}, problem } = entries.get(keyOfTarget(principal)) ?? {};
    if (problem !== undefined || isSameLimit(present, limit) || !isDue(principal)) continue;
    try {
      await storage.iam(...writePrincipalLimitCall(principal, 'OpenLakeCluster', limit));
      changed = true;
      record(changedEvent(principal, limit));
    } catch (error) {
      record(notAppliedEvent(principal, explainRefusal(error)));
    }
  }
  return changed;
}

/** Warns of the entries that are invalid, or whose user or role is not among the keys in `existing`. */
function reportUnusable({ listed, isDue, record }: ListedPass, existing: ReadonlySet<string>): void {
  for (const entry of listed.filter((one) => one.kind !== 'Bucket' && isDue(one))) {
    const cause = entry.problem ?? (existing.has(keyOfTarget(entry)) ? undefined : 'it does not exist');
    if (cause !== undefined) record(notAppliedEvent(entry, cause));
  }
}
