/**
 * Which objects are children of a cluster: those that it controls, and its orphans.
 *
 * A restore from a backup, or a deletion with `--cascade=orphan`, leaves children without an owner. As a ReplicaSet does, the resource
 * adopts them. Labels alone are not enough: the Secrets that outlive a resource have them too, and so may a user's copy of a Service.
 */
import type { KubernetesObject } from '@kubernetes/client-node';
import { GROUP } from '../api/cluster.ts';
import { configSecretName, consoleName, daemonSetName, GUARD_LABEL, guardName, MANAGER, storageName } from './names.ts';

type Cluster = { readonly name: string; readonly uid: string };

export function isControlledBy({ metadata }: KubernetesObject, { uid }: Cluster): boolean {
  return metadata?.ownerReferences?.some((owner) => owner.controller === true && owner.uid === uid) === true;
}

/** Whether it has no owner, and the labels that the operator gives to the children of this cluster. The caller knows the name. */
export function isOrphanOf({ metadata }: KubernetesObject, { name }: Cluster): boolean {
  const { labels = {}, ownerReferences = [] } = metadata ?? {};
  return (
    ownerReferences.length === 0 && labels['app.kubernetes.io/managed-by'] === MANAGER && labels['app.kubernetes.io/instance'] === name
  );
}

/** Secrets that outlive the resource have no owner, and are recognized by the operator's label. */
export function isOwnSecret({ labels }: { readonly labels?: Readonly<Record<string, string>> | undefined }): boolean {
  return labels?.['app.kubernetes.io/managed-by'] === MANAGER;
}

/** Whether a pass plans with this object, and so deletes it if the spec does not need it. */
export function isChildOf(object: KubernetesObject, cluster: Cluster): boolean {
  if (isControlledBy(object, cluster)) return true;
  return isOrphanOf(object, cluster) && namesFor(object, cluster).includes(object.metadata?.name ?? '');
}

/** An orphaned ServiceAccount competes with nothing, and may be the one that the spec names, so it has none. */
function namesFor({ kind, metadata }: KubernetesObject, cluster: Cluster): readonly string[] {
  const { [`${GROUP}/pool`]: pool, [GUARD_LABEL]: group } = metadata?.labels ?? {};
  const guard = [guardName({ metadata: cluster }, group)];
  const names: Readonly<Record<string, readonly string[]>> = {
    DaemonSet: pool === undefined ? [] : [daemonSetName({ metadata: cluster }, pool)],
    Deployment: guard,
    PodDisruptionBudget: guard,
    Service: [cluster.name, `${cluster.name}-nodes`, consoleName(cluster), storageName(cluster)],
    Ingress: [consoleName(cluster)],
    EndpointSlice: [storageName(cluster)],
    Secret: [configSecretName({ metadata: cluster })],
  };
  return names[kind ?? ''] ?? [];
}
