/**
 * Applies the buckets and users of a cluster to its storage:
 *
 *     revoke access -> create buckets, apply their settings -> the rest of the access plan -> for each resource: its link, or its keys
 *
 * Settings come before a policy, which may forbid to change them.
 */
import type { OpenLakeCluster } from '../api/cluster.ts';
import { resources } from '../kube/resources.ts';
import type { Caches } from '../observe/caches.ts';
import { type Finding, no } from '../plan/conditions.ts';
import { type Converged, type Convergence, converge } from './access/converge.ts';
import type { WantedUser } from './access/state.ts';
import { type BegunBucket, bucketKind, bucketNameOf } from './bucket/bucket.ts';
import { plannedPolicy, removalWarnings } from './bucket/planned-policy.ts';
import type { ClusterLookup, FoundCluster } from './find-cluster.ts';
import { claimOf, type Member, type Members, managersOf, reasonOf, wantedAccess } from './members.ts';
import type { Memory } from './memory.ts';
import type { ReportContext, TenantStatus } from './report-outcome.ts';
import { NoAnswer } from './storage-client.ts';
import type { Outcome, Removal } from './tenant.ts';
import { findOrphans } from './user/orphans.ts';
import { abandonUser, concludeUser, type UserContext } from './user/user.ts';
import { userNameOf } from './user/user-name.ts';

export type PassContext = ReportContext &
  Pick<UserContext, 'isKeyOfAnother'> & { readonly caches: Caches; readonly onError: (what: string, error: unknown) => void };

export type Pass = PassContext & {
  readonly memory: Memory;
  readonly lookup: ClusterLookup;
  readonly clusterKey: string;
  readonly isClosed: (namespace: string) => Promise<boolean>;
};

export type Result = Outcome<TenantStatus> | Removal;
/** What is left to do for the due resources, by key. */
type Rest = Map<string, () => Promise<Result>>;

/** Why the resource cannot be applied or removed, and whether that needs a person. A deletion needs neither a valid spec nor its namespace. */
export function findObstacle(
  { namespace, problems, isDeleted }: Member,
  { lookup, memory }: Pass,
): readonly [Finding, boolean] | undefined {
  const { lack, isClosed = false } = memory.namespaces.get(namespace) ?? {};
  if (isDeleted && (lookup.resource === undefined || lookup.finding === undefined)) return undefined;
  if (isDeleted && lack !== undefined) return [no('ClusterNotReady', 'the deletion waits until the cluster is ready'), false];
  if (!isDeleted && problems !== '') return [no('ResourceInvalid', problems), true];
  return lack === undefined ? lookup.finding && [lookup.finding, false] : [lack, isClosed];
}

export async function applyMembers(
  members: Members,
  due: Members,
  pass: Pass,
): Promise<{ readonly rest: Rest; readonly hasFailed: boolean }> {
  const { lookup, memory, nowMs } = pass;
  const { resource, clusterFor } = lookup;
  const { seen } = memory;
  const rest: Rest = new Map(due.users.map((user) => [user.key, async () => abandonUser(user)]));
  if (resource === undefined || lookup.access === undefined) return { rest, hasFailed: false };

  const dueKeys = new Set([...due.buckets, ...due.users].map(({ key }) => key));
  const begun = new Map<string, BegunBucket>();
  const isUnclaimed = (member: Member): boolean =>
    member.resource === resources.users
      ? !dueKeys.has(member.key) && !member.finalizers.includes(member.finalizer)
      : !(begun.get(member.key)?.isClaimed ?? reasonOf(member) !== 'NameTaken');
  const deniesComplianceLock = clusterFor?.('').deniesComplianceLock === true;
  let orphans: readonly WantedUser[] | undefined;
  const want: Convergence['want'] = async (identities) => {
    const home = resource.metadata.namespace;
    const wanted = wantedAccess(members, { home, deniesComplianceLock, namespaces: memory.namespaces, isUnclaimed, nowMs: nowMs() });
    orphans ??= await findOrphans(identities, wanted.users, pass);
    return { home, buckets: clusterFor === undefined ? [] : wanted.buckets, users: [...wanted.users, ...orphans] };
  };
  const access: Convergence = { ...lookup.access, seen, nowMs, want, failures: new Map(), done: [] };
  for (const name of due.buckets.map(bucketNameOf)) seen.forgetBucket(name);
  for (const name of due.users.map(userNameOf)) seen.refusals.delete(`user/${name}`);
  try {
    // While erasure sets are down, nodes accept no change but the revocation of a key.
    await converge(access, (step) => (clusterFor === undefined ? 'keys' in step : step.phase === 'revoke' && step.kind !== 'bucketPolicy'));
    if (clusterFor !== undefined) {
      await beginBuckets({ members, due, begun, rest, clusterFor }, pass);
      const converged = await converge(access);
      const buckets = new Map(members.buckets.map((bucket) => [`${bucket.namespace}/${bucket.name}`, bucketNameOf(bucket)]));
      for (const user of due.users)
        rest.set(user.key, () => concludeUser(user, { ...pass, ...converged, buckets, cluster: clusterFor(user.namespace) }));
      for (const bucket of due.buckets) {
        const one = begun.get(bucket.key);
        if (one !== undefined) rest.set(bucket.key, () => one.finish(() => plannedPolicy(bucket, converged, access.done)));
      }
      memory.noteVerdicts(verdictsOf(members, converged), dueKeys);
    }
  } catch (error) {
    pass.onError(pass.clusterKey, error);
    return { rest: new Map([...dueKeys].map((key) => [key, () => Promise.reject(error)])), hasFailed: true };
  } finally {
    recordSteps(members, { access, orphans: orphans ?? [], cluster: resource }, pass);
  }
  return { rest, hasFailed: access.failures.size > 0 };
}

type Buckets = Readonly<Record<'members' | 'due', Members>> & {
  readonly begun: Map<string, BegunBucket>;
  readonly rest: Rest;
  readonly clusterFor: (namespace: string) => FoundCluster;
};

async function beginBuckets({ members, due, begun, rest, clusterFor }: Buckets, pass: Pass): Promise<void> {
  const { seen, tokens, namespaces } = pass.memory;
  const managers = managersOf(members.buckets);
  for (const bucket of due.buckets) {
    const [cluster, name, manager] = [clusterFor(bucket.namespace), bucketNameOf(bucket), managers.get(claimOf(bucket))];
    const findRival = (): string | undefined => (manager?.uid === bucket.uid ? undefined : manager?.name);
    const kind = bucketKind({ findRival, record: (_bucket, event) => pass.record(bucket.about, event), nowMs: pass.nowMs, tokens });
    try {
      if (namespaces.get(bucket.namespace)?.isClosed === true) await kind.close(bucket, cluster);
      if (bucket.isDeleted && bucket.spec.deletionPolicy === 'Delete') rest.set(bucket.key, () => kind.remove(bucket, cluster));
      if (!bucket.isDeleted && findObstacle(bucket, pass) === undefined) begun.set(bucket.key, await kind.begin(bucket, cluster));
    } catch (error) {
      if (error instanceof NoAnswer) throw error;
      rest.set(bucket.key, () => Promise.reject(error));
    }
    // It may have been created or adopted, and the grants on an earlier bucket of its name revoked.
    if (seen.buckets.get(name)?.namespace !== undefined) continue;
    seen.forgetBucket(name);
    seen.identities = undefined;
  }
}

function verdictsOf({ buckets, users }: Members, { plan, stored }: Converged): ReadonlyMap<string, string> {
  const ofBucket = (name: string): unknown => [plan.buckets.get(name), stored.buckets.get(name)];
  const ofUser = (name: string): unknown => [plan.users.get(name), [...(stored.users.get(name)?.policies ?? [])]];
  return new Map([
    ...buckets.map((bucket) => [bucket.key, JSON.stringify(ofBucket(bucketNameOf(bucket)))] as const),
    ...users.map((user) => [user.key, JSON.stringify(ofUser(userNameOf(user)))] as const),
  ]);
}

type Steps = { readonly access: Convergence; readonly orphans: readonly WantedUser[]; readonly cluster: OpenLakeCluster };

function recordSteps(
  { buckets, users }: Members,
  { access: { done, failures }, orphans, cluster }: Steps,
  { record, onError }: Pass,
): void {
  const steps = Map.groupBy(done, ({ holder }) => holder);
  for (const [holder, error] of failures) onError(holder, error);
  for (const bucket of managersOf(buckets).values())
    for (const event of removalWarnings(bucket, steps.get(`bucket/${bucketNameOf(bucket)}`) ?? [])) record(bucket.about, event);
  for (const user of users)
    for (const key of (steps.get(`user/${userNameOf(user)}`) ?? []).flatMap((step) => (step.kind === 'deleteKeys' ? step.keys : [])))
      record(user.about, { type: 'Normal', reason: 'KeysEnded', message: `revoked the access key ${key}` });
  for (const { name, standing } of orphans) {
    if (standing !== 'orphan' || !steps.has(`user/${name}`) || failures.has(`user/${name}`)) continue;
    const message = `user ${name} has no OpenLakeUser and is locked out: 'openlake user ${name} --delete' deletes them`;
    record(cluster, { type: 'Warning', reason: 'UserLockedOut', message });
  }
}
