/** The access that the resources of a cluster ask for, and the users who have no resource. */
import type { KubernetesObject } from '@kubernetes/client-node';
import { LOCKOUT_POLICY } from '../../../node/names/namespace-protocol.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { within } from '../../api/unknown-fields.ts';
import { listObjects } from '../../kube/patch.ts';
import { resources } from '../../kube/resources.ts';
import { deniesComplianceLock } from '../bucket/compliance-lock.ts';
import { type Bucket, keyOf, type Member, readMember, type User } from '../members.ts';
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
};

export function wantedAccess({ members, cluster, namespaces, managers, isClaimed, nowMs }: Circumstances): Wanted {
  const lacks = ({ namespace }: Member): boolean => namespaces.get(namespace)?.lack !== undefined;
  const wantedBucket = (bucket: Bucket): WantedBucket => {
    const { storedName, namespace, spec, isDeleted, problems } = bucket;
    const isLeft = isDeleted || (spec.policy === undefined && spec.omittedSettings !== 'Remove');
    const onlyRevokes = isOutdated(namespaces.get(namespace));
    return {
      name: storedName,
      namespace,
      policy: isLeft ? undefined : policyText(spec.policy),
      isOmitted: isDeleted || spec.policy === undefined,
      isPaused: (lacks(bucket) && !onlyRevokes) || (!isLeft && (problems !== '' || !isClaimed(bucket))),
      onlyRevokes,
      deniesComplianceLock: deniesComplianceLock(cluster, namespace),
    };
  };
  const standingOf = (user: User): WantedUser['standing'] => {
    if (user.isDeleted) return 'deleted';
    if (namespaces.get(user.namespace)?.isClosed === true) return 'closed';
    if (user.problems !== '') return 'unknown';
    return lacks(user) || !isClaimed(user) ? 'paused' : 'active';
  };
  const wantedUser = (user: User): WantedUser => {
    const { storedName, namespace, spec, status, problems, unknown = [] } = user;
    const { buckets = [], policies = [] } = problems === '' ? spec : {};
    return {
      name: storedName,
      namespace,
      standing: standingOf(user),
      // A bucket that is being deleted counts, as it may wait for users to empty it.
      buckets: buckets.flatMap(({ name, access }, index) => {
        // Its unknown field may be meant to narrow the grant.
        if (within(unknown, `spec.buckets[${index}]`).length > 0) return [];
        const bucket = managers.get(keyOf('bucket', { namespace, name }));
        return bucket === undefined ? [] : [{ name: bucket.storedName, access }];
      }),
      policies: policies.map(policyText),
      expiredKey: Date.parse(status.oldKey?.until ?? '') <= nowMs() ? status.oldKey?.accessKeyId : undefined,
    };
  };
  const users = members.filter((member) => member.kind === 'user').map(wantedUser);
  return { home: cluster.metadata.namespace, buckets: [...new Set(managers.values())].map(wantedBucket), users };
}

/**
 * The users of namespaces who are not among the members, for example after their finalizer was removed, and may still have access.
 *
 * They are locked out, not deleted. After drives were adopted, all users lack a resource for a while, and policies that name them must keep
 * working.
 */
export async function findOrphans({ users }: Identities, from: ClusterPass): Promise<readonly WantedUser[]> {
  const known = new Set(from.members.filter(({ kind }) => kind === 'user').map(({ storedName }) => storedName));
  const suspects = [...users].flatMap(([name, { namespace = '', keys, policies }]) => {
    const isOut = policies.has(LOCKOUT_POLICY) && !keys.some(({ isActive }) => isActive);
    // An administrator may give any user the tag, for conditions in policies.
    return known.has(name) || isOut || !isNameOfResource({ namespace, name }) ? [] : [{ name, namespace, buckets: [], policies: [] }];
  });
  const found: WantedUser[] = [];
  for (const [namespace, inside] of Map.groupBy(suspects, (user) => user.namespace)) {
    // The cache may lag, or lack the namespace, so the API server decides.
    const listed = await listObjects(from.client, resources.users, { namespace }).catch((error: unknown) => from.onError(namespace, error));
    // If it does not answer, nobody is taken for an orphan.
    const present = new Set(listed === undefined ? inside.map(({ name }) => name) : storedNamesOf(listed, from.clusterKey));
    const standing = present.size > 0 && (await from.isClosed(namespace)) ? 'closed' : 'unknown';
    found.push(...inside.map((user) => ({ ...user, standing: present.has(user.name) ? standing : 'orphan' }) as const));
  }
  return found;
}

/** Those of the OpenLakeUsers that belong to the cluster and are not being deleted. */
function storedNamesOf(listed: readonly KubernetesObject[], clusterKey: string): readonly string[] {
  const users = listed.map((raw) => readMember('user', raw));
  return users.filter((user) => user.clusterKey === clusterKey && !user.isDeleted).map(({ storedName }) => storedName);
}
