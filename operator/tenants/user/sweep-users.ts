/**
 * Locks out the users of a cluster that no pass over a resource reaches: those whose resource is gone, as after the removal of its finalizer,
 * and those of a closed namespace that the operator does not watch.
 *
 * They are not deleted. After drives were adopted, all users lack a resource for a while, and policies that name them must keep working.
 */
import type { KubernetesListObject, KubernetesObject } from '@kubernetes/client-node';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { UserSpec } from '../../api/user.ts';
import type { KubeClient } from '../../kube/client.ts';
import { resourcePath, resources } from '../../kube/resources.ts';
import { isAllowed } from '../find-cluster.ts';
import type { StorageClient } from '../storage-client.ts';
import { listAll, lockOut, unlessMissing } from './grants.ts';
import { listNamespaceUsers, type NamespaceUser } from './namespace-users.ts';
import { isNameOfResource, userNameOf } from './user-name.ts';

/** So that buckets and users do not wait long for the one worker. */
const USERS_PER_SWEEP = 200;

export type RawUser = KubernetesObject & { readonly spec: UserSpec };

export type SweepContext = {
  readonly client: KubeClient;
  readonly storage: StorageClient;
  /** From the cache; undefined for a namespace that is not watched. */
  readonly cachedUsers: (namespace: string) => readonly RawUser[] | undefined;
  readonly onOrphan: (user: NamespaceUser) => void;
};

/** Returns whether users are left for another sweep. */
export async function sweepUsers(cluster: OpenLakeCluster, context: SweepContext): Promise<boolean> {
  const users = (await listNamespaceUsers(context.storage)) ?? [];
  // An administrator may give any user the tag, for conditions in policies.
  const usable = users.filter((user) => isNameOfResource(user) && (!user.isLockedOut || user.hasActiveKeys));
  const due: { readonly user: NamespaceUser; readonly isOrphan: boolean }[] = [];
  for (const [namespace, members] of Map.groupBy(usable, (user) => user.namespace)) {
    if (due.length > USERS_PER_SWEEP) break;
    const orphans = await findOrphans(cluster, { namespace, members }, context);
    const isOpen = await isAllowed(cluster, namespace, context.client);
    for (const user of members) if (orphans.has(user) || !(isOpen || user.isLockedOut)) due.push({ user, isOrphan: orphans.has(user) });
  }
  const batch = due.slice(0, USERS_PER_SWEEP);
  const orphans = batch.filter(({ isOrphan }) => isOrphan).map(({ user }) => user);
  // First, as it also works when the cluster has no room for another policy.
  for (const { name, hasActiveKeys } of orphans) if (hasActiveKeys) await deactivateKeys(context.storage, name);
  for (const { user, isOrphan } of batch) {
    await lockOut(context.storage, user.name);
    if (isOrphan) context.onOrphan(user);
  }
  return due.length > batch.length;
}

async function findOrphans(
  { metadata }: OpenLakeCluster,
  { namespace, members }: { readonly namespace: string; readonly members: readonly NamespaceUser[] },
  { client, cachedUsers }: SweepContext,
): Promise<ReadonlySet<NamespaceUser>> {
  const without = (known: readonly RawUser[]): readonly NamespaceUser[] => {
    const ours = known.filter(
      ({ spec: { clusterRef } }) => clusterRef.name === metadata.name && (clusterRef.namespace ?? namespace) === metadata.namespace,
    );
    const names = new Set(ours.map((user) => userNameOf({ namespace, name: user.metadata?.name ?? '' })));
    return members.filter(({ name }) => !names.has(name));
  };
  if (without(cachedUsers(namespace) ?? []).length === 0) return new Set();
  // The cache may lag, so the API server decides.
  const list = (await client.request({
    method: 'GET',
    path: resourcePath(resources.users, { namespace }),
  })) as KubernetesListObject<RawUser>;
  return new Set(without(list.items));
}

/** Otherwise a later resource of the name, which may be another team's, would give these keys its permissions for a grace period. */
async function deactivateKeys(storage: StorageClient, UserName: string): Promise<void> {
  for (const AccessKeyId of await listAll(storage, 'ListAccessKeys', 'AccessKeyId', { UserName }))
    await unlessMissing(storage.iam('UpdateAccessKey', { UserName, AccessKeyId, Status: 'Inactive' }));
}
