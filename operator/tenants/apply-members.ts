/**
 * Applies the buckets and users of a cluster to its storage:
 *
 *     revoke access -> create buckets, apply their settings -> the rest of the access plan -> rate limits
 *     -> for each resource: its link, or its keys
 *
 * Settings come before a policy, which may forbid to change them.
 */
import type { OpenLakeCluster } from '../api/cluster.ts';
import { no } from '../plan/conditions.ts';
import { type Converged, type Convergence, converge } from './access/converge.ts';
import type { Step, WantedUser } from './access/state.ts';
import { findOrphans, wantedAccess } from './access/wanted.ts';
import { ruleProblems } from './bucket/accepted-rules.ts';
import { stopUnfilteredRules } from './bucket/apply-settings.ts';
import { beginBucket } from './bucket/bucket.ts';
import { type BucketPass, clientOf } from './bucket/bucket-pass.ts';
import { abandonmentWarnings, appliedHazards, beginDeletion } from './bucket/end-settings.ts';
import { releaseManaged } from './bucket/managed-settings.ts';
import { markOf } from './bucket/marks.ts';
import type { Connection, FoundCluster } from './find-cluster.ts';
import { beginLimits } from './limits/rate-limits.ts';
import { type Bucket, conditionOf, type Member, type Outcome } from './members.ts';
import type { Memory } from './memory.ts';
import { isOutdated } from './namespaces.ts';
import type { ClusterPass } from './pass.ts';
import { recordSteps } from './record-steps.ts';
import { NoAnswer } from './storage-client.ts';
import { abandonUser, concludeUser } from './user/user.ts';

/** How often the users of a cluster are read, to find those without a resource. */
const SWEEP_MS = 120_000;
/** How soon they are read again after a failure. */
const RETRY_MS = 5_000;

export type Pass = ClusterPass & FoundCluster & { readonly memory: Memory };

/** What is left to do for a due resource that has no obstacle. It has no outcome once its deletion is complete. */
export type Finish = (member: Member) => Promise<Outcome | undefined>;

/** A bucket that is being applied or deleted. */
type Begun = { readonly isClaimed?: boolean; readonly finish: (converged: Converged) => Promise<Outcome | undefined> };

/** A pass whose cluster can be reached. */
type Run = Pass & {
  readonly cluster: OpenLakeCluster;
  readonly connection: Connection;
  readonly due: readonly Member[];
  readonly dueKeys: ReadonlySet<string>;
  /** By the key of the resource. */
  readonly begun: Map<string, Begun>;
  /** They are searched for only once in a pass. */
  orphans: readonly WantedUser[] | undefined;
};

/** Why the resource cannot be applied or removed. A deletion needs neither a valid spec nor its namespace. */
export function findObstacle({ namespace, problems, isDeleted }: Member, { cluster, finding, memory }: Pass): Outcome | undefined {
  const state = memory.namespaces.get(namespace);
  const { lack, isClosed } = state ?? {};
  if (isDeleted && (cluster === undefined || finding === undefined)) return undefined;
  if (isDeleted && lack !== undefined) return { ready: no('ClusterNotReady', 'the deletion waits until the cluster is ready') };
  if (!isDeleted && problems !== '') return { ready: no('ResourceInvalid', problems), isStalled: true };
  if (lack !== undefined) return { ready: lack, isStalled: isClosed === true || isOutdated(state) };
  return finding && { ready: finding };
}

export async function applyMembers(due: readonly Member[], pass: Pass): Promise<Finish> {
  const { cluster, connection, finding, memory, nowMs } = pass;
  const dueKeys = new Set(due.map(({ key }) => key));
  if (due.some(({ kind }) => kind === 'user') || memory.sweepAtMs <= nowMs()) {
    memory.seen.identities = undefined;
    memory.sweepAtMs = nowMs() + SWEEP_MS;
  }
  if (finding !== undefined) memory.noteVerdicts(verdictsOf(pass), dueKeys);
  if (cluster === undefined || connection === undefined) return async (member) => abandon(member, pass);

  const run: Run = { ...pass, cluster, connection, due, dueKeys, begun: new Map(), orphans: undefined };
  const access = convergenceOf(run);
  for (const { kind, storedName } of due) access.seen.forget(kind, storedName);
  try {
    if (finding === undefined) return await applyAll(run, access);
    // While erasure sets are down, nodes accept no change but the revocation of a key.
    await converge(access, (step) => 'keys' in step);
    return async () => ({ ready: finding });
  } catch (error) {
    pass.onError(pass.clusterKey, error);
    memory.sweepAtMs = nowMs() + RETRY_MS;
    return () => Promise.reject(error);
  } finally {
    if (access.failures.size > 0) memory.sweepAtMs = nowMs() + RETRY_MS;
    recordSteps(access, run.orphans ?? [], pass);
  }
}

/** For a deleted resource whose cluster was deleted too. */
function abandon(member: Member, pass: Pass): undefined {
  if (member.kind === 'user') return abandonUser(member, pass);
  for (const warning of abandonmentWarnings(member)) pass.record(member.about, warning);
  return undefined;
}

const revokesFromUser = ({ phase, kind }: Step): boolean => phase === 'revoke' && kind !== 'bucketPolicy';

async function applyAll(run: Run, access: Convergence): Promise<Finish> {
  const { due, dueKeys, connection, memory } = run;
  await converge(access, revokesFromUser);
  const applied = new Set(due.filter((member) => !member.isDeleted && findObstacle(member, run) === undefined));
  const applyLimits = await beginLimits([...applied], { ...run, storage: connection.storage });
  await beginBuckets(run, applied, access);
  let converged = await converge(access);
  const limits = await applyLimits(converged.stored);
  if (limits.changed) {
    access.seen.identities = undefined;
    converged = await converge(access);
  }
  memory.noteVerdicts(verdictsOf(run, converged), dueKeys);
  return async (member) => {
    if (member.kind === 'user') return await concludeUser(member, { ...run, ...converged, ...connection, limits });
    return await run.begun.get(member.key)?.finish(converged);
  };
}

/** The failure of a bucket becomes its outcome, unless no node responds. */
async function beginBuckets(run: Run, applied: ReadonlySet<Member>, { seen, storage }: Convergence): Promise<void> {
  const { due, begun, memory } = run;
  for (const bucket of due.filter((member) => member.kind === 'bucket')) {
    try {
      if (memory.namespaces.get(bucket.namespace)?.isClosed === true) await releaseManaged(storage, bucket);
      if (bucket.isDeleted) begun.set(bucket.key, { finish: await beginDeletion(bucketPassOf(bucket, run)) });
      else if (applied.has(bucket)) begun.set(bucket.key, await beginBucket(bucketPassOf(bucket, run)));
      else if (mayExpireAll(bucket)) await stopUnfilteredRules(bucketPassOf(bucket, run));
    } catch (error) {
      if (error instanceof NoAnswer) throw error;
      begun.set(bucket.key, { finish: () => Promise.reject(error) });
    }
    if (seen.buckets.get(bucket.storedName)?.namespace !== undefined) continue;
    // It may have been created or adopted, and the grants on an earlier bucket of its name revoked.
    seen.forget('bucket', bucket.storedName);
    seen.identities = undefined;
  }
}

/** Whether a resource that has to wait may have applied a rule that is refused now. That must not go on deleting meanwhile. */
function mayExpireAll(bucket: Bucket): boolean {
  return appliedHazards(bucket).includes('lifecycle') && ruleProblems(bucket).length > 0;
}

function convergenceOf(run: Run): Convergence {
  const { connection, finding, managers, memory, nowMs } = run;
  const { namespaces, policyMarks } = memory;
  const dueBuckets = new Map(run.due.filter((member) => member.kind === 'bucket').map((bucket) => [bucket.key, bucket]));
  const latest = (bucket: Bucket): Bucket => dueBuckets.get(bucket.key) ?? bucket;
  const want: Convergence['want'] = async (identities) => {
    const { home, buckets, users } = wantedAccess({
      ...run,
      namespaces,
      policyMarks,
      latest,
      isClaimed: (member) => isClaimed(member, run),
    });
    run.orphans ??= await findOrphans(identities, run);
    return { home, buckets: finding === undefined ? buckets : [], users: [...users, ...run.orphans] };
  };
  const managerOf = (name: string, namespace: string | undefined): Bucket | undefined =>
    [...managers.values()].find((one) => one.storedName === name && one.namespace === namespace);
  const notePolicy: Convergence['beforePolicy'] = (step, namespace) => {
    const uid = managerOf(step.name, namespace)?.uid;
    if (uid !== undefined && step.isOwn === true) policyMarks.getOrInsert(uid, new Set()).add(markOf('', step.document));
  };
  const actFor: Convergence['clientOf'] = (name, namespace) => {
    const bucket = managerOf(name, namespace);
    return bucket === undefined ? connection.storage : clientOf(bucketPassOf(bucket, run));
  };
  return { ...connection, seen: memory.seen, nowMs, want, clientOf: actFor, beforePolicy: notePolicy, failures: new Map(), done: [] };
}

function isClaimed(member: Member, { dueKeys, begun }: Run): boolean {
  // A due user has just got the finalizer, which the cache may not show yet.
  if (member.kind === 'user') return dueKeys.has(member.key) || member.hasFinalizer;
  return begun.get(member.key)?.isClaimed ?? conditionOf(member.status, 'Ready')?.reason !== 'NameTaken';
}

function bucketPassOf(bucket: Bucket, { cluster, connection, managers, memory, nowMs, record }: Run): BucketPass {
  const manager = managers.get(bucket.key);
  const { uid, status } = bucket;
  const { settingMarks } = memory;
  return {
    bucket: { ...bucket, status: { ...status, settings: { ...status.settings, ...settingMarks.get(uid) } } },
    name: bucket.storedName,
    storage: connection.storage,
    cluster,
    isHome: bucket.namespace === cluster.metadata.namespace,
    rival: manager?.uid === bucket.uid ? undefined : manager?.name,
    rivalSpec: manager?.uid === bucket.uid || manager?.isDeleted === true ? undefined : manager?.spec,
    nowMs: nowMs(),
    tokens: memory.tokens,
    remember: (field, mark) => settingMarks.set(uid, { ...settingMarks.get(uid), [field]: mark }),
    record: (event) => record(bucket.about, event),
  };
}

/** For each resource, what its status depends on besides itself. */
function verdictsOf({ members, managers, memory }: Pass, { plan, stored }: Partial<Converged> = {}): ReadonlyMap<string, string> {
  const verdictOf = ({ kind, key, namespace, storedName: name }: Member): unknown => {
    const { lack, isClosed } = memory.namespaces.get(namespace) ?? {};
    const own = stored?.users.get(name);
    if (kind === 'user') return [lack, isClosed, plan?.users.get(name), [...(own?.policies ?? [])], own?.rateLimits];
    return [lack, isClosed, plan?.buckets.get(name), stored?.buckets.get(name), managers.get(key)?.uid];
  };
  return new Map(members.map((member) => [member.key, JSON.stringify(verdictOf(member))]));
}
