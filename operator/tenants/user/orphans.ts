/**
 * Finds the users whose resource is gone, for example after its finalizer was removed.
 *
 * They are locked out, not deleted. After drives were adopted, all users lack a resource for a while, and policies that name them must keep
 * working.
 */
import type { KubernetesListObject, KubernetesObject } from '@kubernetes/client-node';
import { LOCKOUT_POLICY } from '../../../node/names/namespace-protocol.ts';
import type { KubeClient } from '../../kube/client.ts';
import { resourcePath, resources } from '../../kube/resources.ts';
import type { Identities, WantedUser } from '../access/state.ts';
import { readUser } from '../members.ts';
import { isNameOfResource, userNameOf } from './user-name.ts';

type Sources = {
  readonly client: KubeClient;
  readonly clusterKey: string;
  readonly isClosed: (namespace: string) => Promise<boolean>;
  readonly onError: (what: string, error: unknown) => void;
};

/** The users of namespaces who are not among `known`, and may still have access. */
export async function findOrphans({ users }: Identities, known: readonly WantedUser[], from: Sources): Promise<readonly WantedUser[]> {
  const names = new Set(known.map(({ name }) => name));
  const suspects = [...users].flatMap(([name, { namespace = '', keys, policies }]) => {
    const isOut = policies.has(LOCKOUT_POLICY) && !keys.some(({ isActive }) => isActive);
    // An administrator may give any user the tag, for conditions in policies.
    return names.has(name) || isOut || !isNameOfResource({ namespace, name }) ? [] : [{ name, namespace, buckets: [], policies: [] }];
  });
  const found: WantedUser[] = [];
  for (const [namespace, members] of Map.groupBy(suspects, (user) => user.namespace)) {
    // The cache may lag, or lack the namespace, so the API server decides.
    const list = from.client.request({ method: 'GET', path: resourcePath(resources.users, { namespace }) });
    const answer = (await list.catch((error: unknown) => from.onError(namespace, error))) as
      | KubernetesListObject<KubernetesObject>
      | undefined;
    const live = answer?.items.map(readUser).filter(({ clusterKey, isDeleted }) => clusterKey === from.clusterKey && !isDeleted);
    const present = new Set(live?.map(({ name }) => userNameOf({ namespace, name })) ?? members.map(({ name }) => name));
    const standing = present.size > 0 && (await from.isClosed(namespace)) ? 'closed' : 'unknown';
    found.push(...members.map((user) => ({ ...user, standing: present.has(user.name) ? standing : 'orphan' }) as const));
  }
  return found;
}
