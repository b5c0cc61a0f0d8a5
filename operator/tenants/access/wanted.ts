/** The access that the resources of a cluster ask for, and the users who have no resource. */
import type { KubernetesObject } from '@kubernetes/client-node';
import { LOCKOUT_POLICY } from '../../../node/names/namespace-protocol.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { within } from '../../api/unknown-fields.ts';
import { listObjects } from '../../kube/patch.ts';
import { resources } from '../../kube/resources.ts';
import { deniesComplianceLock } from '../bucket/compliance-lock.ts';
import { isReverted } from '../bucket/omitted-settings.ts';
import { type Bucket, keyOf, type Member, readMember, type User } from '../members.ts';
import type { Memory } from '../memory.ts';
import { isOutdated, type NamespaceState } from '../namespaces.ts';
import type { ClusterPass } from '../pass.ts';
import { policyText } from '../policy-text.ts';
import { isNameOfResource } from '../user/user-name.ts';
import type { Identities, Wanted, WantedBucket, WantedUser } from './state.ts';

type Circumstances = ClusterPass & {
  readonly cluster: OpenLakeCluster;
  readonly namespaces: ReadonlyMap<string, NamespaceState>;
  /** False if the bucket's resource has failed to claim it, or the user's lacks its finalizer. Nothing is then granted or created. */
  readonly isClaimed: (member: Member) => boolean;
  /** The resource with its last status, which the cache may lack. */
  readonly latest: (bucket: Bucket) => Bucket;
  readonly policyMarks: Memory['policyMarks'];
};

export function wantedAccess(from: Circumstances): Wanted {
  const { members, cluster, managers, latest } = from;
  const users = members.filter((member) => member.kind === 'user').map((user) => wantedUser(user, from));
  const resourcesOfBuckets = members.filter((member) => member.kind === 'bucket');
  const deleted = resourcesOfBuckets.filter(({ isDeleted }) => isDeleted).map(latest);
  const deletedByManager = Map.groupBy(deleted, ({ key }) => managers.get(key));
  const buckets = [...new Set(managers.values())].map((bucket) => wantedBucket(latest(bucket), deletedByManager.get(bucket) ?? [], from));
  return { home: cluster.metadata.namespace, buckets, users };
}

/** `deleted`: the deleted resources of its bucket, which may include this one. */
function wantedBucket(bucket: Bucket, deleted: readonly Bucket[], from: Circumstances): WantedBucket {
  const { storedName, namespace, spec, status, isDeleted, problems } = bucket;
  const state = from.namespaces.get(namespace);
  const isLeft = isDeleted || (spec.policy === undefined && spec.omittedSettings !== 'Remove');
  const isNotEnabled = state?.lack !== undefined && !isOutdated(state);
  const cannotBeApplied = problems !== '' || !from.isClaimed(bucket);
  // An invalid spec may have a policy under a misspelled name.
  const isPaused = isNotEnabled || (!isLeft && cannotBeApplied) || (!isDeleted && problems !== '');
  const marksOf = (one: Bucket): readonly string[] => [one.status.settings?.['policy'] ?? '', ...(from.policyMarks.get(one.uid) ?? [])];
  const ending = {
    marks: deleted.flatMap(marksOf),
    declared: isDeleted ? policyText(spec.policy) : '',
    // The users whom the policy names may have to empty the bucket.
    onlyPublic: isDeleted && spec.deletionPolicy === 'Delete',
  };
  // A deletion needs no enabled namespace. A resource that takes over with a policy replaces the previous one without a gap.
  const ends = deleted.length > 0 && (isLeft || isNotEnabled);
  return {
    name: storedName,
    namespace,
    policy: isLeft || ends ? undefined : policyText(spec.policy),
    isOmitted: isDeleted || spec.policy === undefined,
    isPaused: isPaused && !ends,
    onlyRevokes: isOutdated(state) || isPaused,
    deniesComplianceLock: deniesComplianceLock(from.cluster, namespace),
    marks: marksOf(bucket),
    reverts: !isDeleted && !cannotBeApplied && isReverted('policy', bucket),
    ending: ends ? ending : undefined,
    deniedUsers: status.deniedUsers,
  };
}

function wantedUser(user: User, from: Circumstances): WantedUser {
  const { storedName, namespace, spec, status, problems } = user;
  const { buckets = [], policies = [] } = problems === '' ? spec : {};
  const isGraceOver = Date.parse(status.oldKey?.until ?? '') <= from.nowMs();
  return {
    name: storedName,
    namespace,
    standing: standingOf(user, from),
    buckets: grantsOf(user, buckets, from),
    policies: policies.map(policyText),
    expiredKey: isGraceOver ? status.oldKey?.accessKeyId : undefined,
  };
}

function standingOf(user: User, { namespaces, isClaimed }: Circumstances): WantedUser['standing'] {
  const state = namespaces.get(user.namespace);
  if (user.isDeleted) return 'deleted';
  if (state?.isClosed === true) return 'closed';
  if (user.problems !== '') return 'unknown';
  return state?.lack !== undefined || !isClaimed(user) ? 'paused' : 'active';
}

/** The entries of `spec.buckets` with the names of the buckets. One that is being deleted counts, as it may wait for users to empty it. */
function grantsOf({ namespace, unknown = [] }: User, entries: WantedUser['buckets'], { managers }: Circumstances): WantedUser['buckets'] {
  return entries.flatMap(({ name, access }, index) => {
    // Its unknown field may be meant to narrow the grant.
    if (within(unknown, `spec.buckets[${index}]`).length > 0) return [];
    const bucket = managers.get(keyOf('bucket', { namespace, name }));
    return bucket === undefined ? [] : [{ name: bucket.storedName, access }];
  });
}

/**
 * The users of namespaces who are not among the members, for example after their finalizer was removed, and may still have access.
 *
 * They are locked out, not deleted. After drives were adopted, all users lack a resource for a while, and policies that name them must keep
 * working.
 */
export async function findOrphans(identities: Identities, from: ClusterPass): Promise<readonly WantedUser[]> {
  const byNamespace = Map.groupBy(findSuspects(identities, from), ({ namespace }) => namespace);
  const found: WantedUser[] = [];
  for (const [namespace, suspects] of byNamespace) found.push(...(await judgeSuspects(namespace, suspects, from)));
  return found;
}

type Suspect = Omit<WantedUser, 'standing'>;

function findSuspects({ users }: Identities, { members }: ClusterPass): readonly Suspect[] {
  const known = new Set(members.filter(({ kind }) => kind === 'user').map(({ storedName }) => storedName));
  return [...users].flatMap(([name, { namespace = '', keys, policies }]) => {
    const isOut = policies.has(LOCKOUT_POLICY) && !keys.some(({ isActive }) => isActive);
    if (known.has(name) || isOut) return [];
    // An administrator may give any user the tag, for conditions in policies.
    return isNameOfResource({ namespace, name }) ? [{ name, namespace, buckets: [], policies: [] }] : [];
  });
}

async function judgeSuspects(namespace: string, suspects: readonly Suspect[], from: ClusterPass): Promise<readonly WantedUser[]> {
  // The cache may lag, or lack the namespace, so the API server decides.
  const listed = await listObjects(from.client, resources.users, { namespace }).catch((error: unknown) => from.onError(namespace, error));
  // If it does not answer, nobody is taken for an orphan.
  const present = new Set(listed === undefined ? suspects.map(({ name }) => name) : storedNamesOf(listed, from.clusterKey));
  const standing = present.size > 0 && (await from.isClosed(namespace)) ? 'closed' : 'unknown';
  return suspects.map((user) => ({ ...user, standing: present.has(user.name) ? standing : 'orphan' }));
}

/** Those of the OpenLakeUsers that belong to the cluster and are not being deleted. */
function storedNamesOf(listed: readonly KubernetesObject[], clusterKey: string): readonly string[] {
  const users = listed.map((raw) => readMember('user', raw));
  return users.filter((user) => user.clusterKey === clusterKey && !user.isDeleted).map(({ storedName }) => storedName);
}
