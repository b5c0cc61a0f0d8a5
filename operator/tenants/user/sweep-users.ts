/**
 * Locks out the users of a cluster that no reconcile pass covers: orphans whose resource was deleted, for example after its finalizer was
 * removed, and users of a disallowed namespace that the operator does not watch.
 *
 * They are not deleted. After drives were adopted, all users lack a resource for a while, and policies that name them must keep working.
 */
import type { KubernetesListObject, KubernetesObject } from '@kubernetes/client-node';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { UserSpec } from '../../api/user.ts';
import type { KubeClient } from '../../kube/client.ts';
import { resourcePath, resources } from '../../kube/resources.ts';
import { isAllowed } from '../find-cluster.ts';
import { NoAnswer, type StorageClient } from '../storage-client.ts';
import { listAll, lockOut, unlessMissing } from './grants.ts';
import { listNamespaceUsers, type NamespaceUser } from './namespace-users.ts';
import { isNameOfResource, userNameOf } from './user-name.ts';

/** So that buckets and users do not wait long for the one worker. */
const USERS_PER_SWEEP = 200;
/** In an outage every user fails, each after a timeout. */
const FAILURES_PER_STEP = 5;

export type RawUser = KubernetesObject & { readonly spec: UserSpec };

export type SweepContext = {
  readonly client: KubeClient;
  readonly storage: StorageClient;
  /** From the cache; undefined for a namespace that is not watched. */
  readonly cachedUsers: (namespace: string) => readonly RawUser[] | undefined;
  /** Names of the users whose last lockout failed. The caller keeps the set between the sweeps of a cluster. */
  readonly failed: Set<string>;
  readonly onOrphan: (user: NamespaceUser) => void;
};

type Due = { readonly user: NamespaceUser; readonly isOrphan: boolean };

/** Returns whether users are left for another sweep. Throws the first failure, unless the sweep made progress and has more to do. */
export async function sweepUsers(cluster: OpenLakeCluster, context: SweepContext): Promise<boolean> {
  const { storage, failed } = context;
  const due = await findDue(cluster, context);
  const batch = due.slice(0, USERS_PER_SWEEP);
  // Not only of the batch: while a set is down no lockout succeeds, so the batch hardly advances.
  const withKeys = due.filter(needsDeactivation);
  // First, as it also works when the cluster has no room for another policy.
  const keyErrors = await tryEach(withKeys.slice(0, USERS_PER_SWEEP), failed, ({ user }) => deactivateKeys(storage, user.name));
  let hasProgressed = false;
  const lockOutErrors = await tryEach(batch, failed, async ({ user, isOrphan }) => {
    await lockOut(storage, user.name);
    if (keyErrors.has(user.name)) return;
    failed.delete(user.name);
    hasProgressed = true;
    if (isOrphan) context.onOrphan(user);
  });
  const errors = [...keyErrors.values(), ...lockOutErrors.values()];
  const hasMore = (hasProgressed && due.length > batch.length) || (keyErrors.size === 0 && withKeys.length > USERS_PER_SWEEP);
  if (errors.length > 0 && !hasMore) throw errors[0];
  return hasMore;
}

function needsDeactivation({ user, isOrphan }: Due): boolean {
  return isOrphan && user.hasActiveKeys;
}

/** Those whose lockout has failed come last, in the order of their failures. */
async function findDue(cluster: OpenLakeCluster, context: SweepContext): Promise<readonly Due[]> {
  const { storage, failed } = context;
  const users = (await listNamespaceUsers(storage)) ?? [];
  // An administrator may give any user the tag, for conditions in policies.
  const usable = users.filter((user) => isNameOfResource(user) && (!user.isLockedOut || user.hasActiveKeys));
  const names = new Set(usable.map(({ name }) => name));
  for (const name of failed) if (!names.has(name)) failed.delete(name);
  const due: Due[] = [];
  for (const [namespace, members] of Map.groupBy(usable, (user) => user.namespace)) {
    if (due.filter(needsDeactivation).length > USERS_PER_SWEEP + failed.size) break;
    if (due.length > USERS_PER_SWEEP + failed.size && !members.some((user) => user.hasActiveKeys)) continue;
    const orphans = await findOrphans(cluster, { namespace, members }, context);
    const isOpen = await isAllowed(cluster, namespace, context.client);
    for (const user of members) if (orphans.has(user) || !(isOpen || user.isLockedOut)) due.push({ user, isOrphan: orphans.has(user) });
  }
  const ranks = new Map([...failed].map((name, rank) => [name, rank]));
  const rankOf = ({ user }: Due): number => ranks.get(user.name) ?? -1;
  return due.toSorted((left, right) => rankOf(left) - rankOf(right));
}

/** Returns the errors by user name, and moves these users to the end of `failed`. */
async function tryEach(
  batch: readonly Due[],
  failed: Set<string>,
  step: (due: Due) => Promise<void>,
): Promise<ReadonlyMap<string, unknown>> {
  const errors = new Map<string, unknown>();
  for (const due of batch) {
    try {
      await step(due);
    } catch (error) {
      if (error instanceof NoAnswer) throw error;
      failed.delete(due.user.name);
      failed.add(due.user.name);
      errors.set(due.user.name, error);
      if (errors.size >= FAILURES_PER_STEP) break;
    }
  }
  return errors;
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
