/**
 * Applies the buckets and users of a cluster to its storage:
 *
 *     revoke access -> create buckets, apply their settings -> the rest of the access plan -> rate limits
 *     -> for each resource: its link, or its keys
 *
 * Settings come before a policy, which may forbid to change them.
 */
import { no } from '../plan/conditions.ts';
import { type Converged, type Convergence, converge } from './access/converge.ts';
import type { WantedUser } from './access/state.ts';
import { findOrphans, wantedAccess } from './access/wanted.ts';
import { type BegunBucket, beginBucket } from './bucket/bucket.ts';
import { type BucketPass, clientOf } from './bucket/bucket-pass.ts';
import { releaseManaged } from './bucket/managed-settings.ts';
import { policyWarnings } from './bucket/omitted-settings.ts';
import { removeBucket } from './bucket/remove-bucket.ts';
import type { FoundCluster } from './find-cluster.ts';
import { beginLimits } from './limits/rate-limits.ts';
import { type Bucket, conditionOf, type Member, type Outcome } from './members.ts';
import type { Memory } from './memory.ts';
import { isOutdated } from './namespaces.ts';
import type { ClusterPass } from './pass.ts';
import { NoAnswer } from './storage-client.ts';
import { abandonUser, concludeUser } from './user/user.ts';

/** How often the users of a cluster are read, to find those without a resource, and how soon again after a failure. */
const [SWEEP_MS, RETRY_MS] = [120_000, 5_000];

export type Pass = ClusterPass & FoundCluster & { readonly memory: Memory };

/** Why the resource cannot be applied or removed. A deletion needs neither a valid spec nor its namespace. */
export function findObstacle({ namespace, problems, isDeleted }: Member, { cluster, finding, memory }: Pass): Outcome | undefined {
  const { lack, isClosed } = memory.namespaces.get(namespace) ?? {};
  if (isDeleted && (cluster === undefined || finding === undefined)) return undefined;
  if (isDeleted && lack !== undefined) return { ready: no('ClusterNotReady', 'the deletion waits until the cluster is ready') };
  if (!isDeleted && problems !== '') return { ready: no('ResourceInvalid', problems), isStalled: true };
  return lack === undefined
    ? finding && { ready: finding }
    : { ready: lack, isStalled: isClosed === true || isOutdated(memory.namespaces.get(namespace)) };
}

/** Returns what is left to do for each due resource that has no obstacle. It has no outcome once its deletion is complete. */
export async function applyMembers(due: readonly Member[], pass: Pass): Promise<(member: Member) => Promise<Outcome | undefined>> {
  const { cluster, connection, finding, managers, memory, nowMs } = pass;
  const { seen, namespaces, tokens } = memory;
  const dueKeys = new Set(due.map(({ key }) => key));
  if (due.some(({ kind }) => kind === 'user') || memory.sweepAtMs <= nowMs()) {
    seen.identities = undefined;
    memory.sweepAtMs = nowMs() + SWEEP_MS;
  }
  if (finding !== undefined) memory.noteVerdicts(verdictsOf(pass), dueKeys);
  if (cluster === undefined || connection === undefined) return async (member) => abandonUser(member, pass);

  const begun = new Map<string, Partial<BegunBucket>>();
  const isClaimed = (member: Member): boolean =>
    member.kind === 'user'
      ? dueKeys.has(member.key) || member.hasFinalizer
      : (begun.get(member.key)?.isClaimed ?? conditionOf(member.status, 'Ready')?.reason !== 'NameTaken');
  let orphans: readonly WantedUser[] | undefined;
  const want: Convergence['want'] = async (identities) => {
    const { home, buckets, users } = wantedAccess({ ...pass, cluster, namespaces, isClaimed });
    orphans ??= await findOrphans(identities, pass);
    return { home, buckets: finding === undefined ? buckets : [], users: [...users, ...orphans] };
  };
  const passOf = (bucket: Bucket): BucketPass => ({
    bucket,
    name: bucket.storedName,
    storage: connection.storage,
    cluster,
    isHome: bucket.namespace === cluster.metadata.namespace,
    rival: [managers.get(bucket.key)].find((manager) => manager?.uid !== bucket.uid)?.name,
    nowMs: nowMs(),
    tokens,
    record: (event) => pass.record(bucket.about, event),
  });
  const actFor: Convergence['clientOf'] = (name, namespace) => {
    const bucket = [...managers.values()].find((one) => one.storedName === name && one.namespace === namespace);
    return bucket === undefined ? connection.storage : clientOf(passOf(bucket));
  };
  const access: Convergence = { ...connection, seen, nowMs, want, clientOf: actFor, failures: new Map(), done: [] };
  for (const { kind, storedName } of due) seen.forget(kind, storedName);
  try {
    // While erasure sets are down, nodes accept no change but the revocation of a key.
    await converge(access, (step) => (finding ? 'keys' in step : step.phase === 'revoke' && step.kind !== 'bucketPolicy'));
    if (finding !== undefined) return async () => ({ ready: finding });
    const applied = new Set(due.filter((member) => !member.isDeleted && findObstacle(member, pass) === undefined));
    const applyLimits = await beginLimits([...applied], { ...pass, cluster, storage: connection.storage });
    for (const bucket of due.filter((member) => member.kind === 'bucket')) {
      try {
        if (namespaces.get(bucket.namespace)?.isClosed === true) await releaseManaged(connection.storage, bucket);
        if (applied.has(bucket)) begun.set(bucket.key, await beginBucket(passOf(bucket)));
      } catch (error) {
        if (error instanceof NoAnswer) throw error;
        begun.set(bucket.key, { finish: () => Promise.reject(error) });
      }
      // It may have been created or adopted, and the grants on an earlier bucket of its name revoked.
      if (seen.buckets.get(bucket.storedName)?.namespace !== undefined) continue;
      seen.forget('bucket', bucket.storedName);
      seen.identities = undefined;
    }
    let converged = await converge(access);
    const limits = await applyLimits(converged.stored);
    if (limits.changed) {
      seen.identities = undefined;
      converged = await converge(access);
    }
    memory.noteVerdicts(verdictsOf(pass, converged), dueKeys);
    return async (member) => {
      if (member.kind === 'user') return await concludeUser(member, { ...pass, ...converged, ...connection, cluster, limits });
      if (!member.isDeleted) return await begun.get(member.key)?.finish?.(converged);
      return member.spec.deletionPolicy === 'Delete' ? await removeBucket(passOf(member)) : undefined;
    };
  } catch (error) {
    pass.onError(pass.clusterKey, error);
    memory.sweepAtMs = nowMs() + RETRY_MS;
    return () => Promise.reject(error);
  } finally {
    if (access.failures.size > 0) memory.sweepAtMs = nowMs() + RETRY_MS;
    recordSteps(access, orphans ?? [], pass);
  }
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

function recordSteps({ done, failures }: Convergence, orphans: readonly WantedUser[], pass: Pass): void {
  const { members, managers, cluster = {}, record, onError } = pass;
  const steps = Map.groupBy(done, ({ holder }) => holder);
  for (const [holder, error] of failures) onError(holder, error);
  for (const member of members) {
    const own = steps.get(`${member.kind}/${member.storedName}`) ?? [];
    if (member === managers.get(member.key)) for (const event of policyWarnings(member, own)) record(member.about, event);
    for (const key of own.flatMap((step) => (step.kind === 'deleteKeys' ? step.keys : [])))
      record(member.about, { type: 'Normal', reason: 'KeysEnded', message: `revoked the access key ${key}` });
  }
  for (const { name, standing } of orphans) {
    if (standing !== 'orphan' || !steps.has(`user/${name}`) || failures.has(`user/${name}`)) continue;
    const message = `user ${name} has no OpenLakeUser and is locked out: 'openlake user ${name} --delete' deletes them`;
    record(cluster, { type: 'Warning', reason: 'UserLockedOut', message });
  }
}
