/** The steps of a pass that apply rate limits. They follow the revocations, and only a cluster that does not respond makes them throw. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { hashOf } from '../../desired/hash.ts';
import type { Finding } from '../../plan/conditions.ts';
import type { Identities } from '../access/state.ts';
import type { Member } from '../members.ts';
import type { Memory } from '../memory.ts';
import type { ClusterPass } from '../pass.ts';
import { NoAnswer, type StorageClient } from '../storage-client.ts';
import { applyListedBuckets, recordListedBuckets } from './buckets.ts';
import { keyOfTarget, type ListedPass, listedLimits } from './listed.ts';
import { applyListedPrincipals, applyOwnLimit } from './principals.ts';

/** The shortest time between two checks of all entries of `spec.rateLimits`. Below that between sweeps, so that each sweep has one. */
const CHECK_MS = 60_000;

type LimitsPass = ClusterPass & { readonly cluster: OpenLakeCluster; readonly storage: StorageClient; readonly memory: Memory };

/** `changed`: whether the identities have changed. `findings`: by the key of a user, why its `spec.rateLimit` is not in effect. */
export type AppliedLimits = { readonly changed: boolean; readonly findings: ReadonlyMap<string, Finding> };

/**
 * Runs before the settings of buckets, which may replace a lifted limit with their own. Returns the step for when buckets and users exist,
 * which runs before a user gets a key. `due`: the resources that the pass applies.
 */
export async function beginLimits(due: readonly Member[], pass: LimitsPass): Promise<(stored: Identities) => Promise<AppliedLimits>> {
  const { cluster, storage, memory, client, nowMs } = pass;
  const entries = listedLimits(cluster);
  const hash = hashOf(entries);
  if (memory.limits.hash !== hash) memory.limits = { hash, checkAtMs: 0, buckets: new Set() };
  const checksAll = memory.limits.checkAtMs <= nowMs();
  const dueKeys = new Set(due.map(({ kind, storedName: name }) => keyOfTarget({ kind: kind === 'user' ? 'User' : 'Bucket', name })));
  const listed: ListedPass = {
    listed: entries,
    storage,
    isDue: (target) => checksAll || dueKeys.has(keyOfTarget(target)),
    record: (event) => pass.record(cluster, event),
  };
  let isRecorded = true;
  try {
    if (checksAll) await recordListedBuckets(listed, cluster, client);
  } catch (error) {
    if (error instanceof NoAnswer) throw error;
    pass.onError(pass.clusterKey, error);
    isRecorded = false;
  }
  return async (stored) => {
    const hasChangedListed = await applyListedPrincipals(listed, stored);
    if (isRecorded) await applyListedBuckets(listed, memory.limits.buckets);
    if (isRecorded && checksAll) memory.limits.checkAtMs = nowMs() + CHECK_MS;
    const { changed, findings } = await applyOwnLimits(due, stored, storage);
    return { changed: hasChangedListed || changed, findings };
  };
}

async function applyOwnLimits(due: readonly Member[], stored: Identities, storage: StorageClient): Promise<AppliedLimits> {
  let changed = false;
  const findings = new Map<string, Finding>();
  for (const user of due.filter((member) => member.kind === 'user')) {
    const own = await applyOwnLimit(user, stored, storage);
    changed ||= own.changed;
    if (own.finding !== undefined) findings.set(user.key, own.finding);
  }
  return { changed, findings };
}
