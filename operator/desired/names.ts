/** Names and labels of the objects that belong to a cluster. */
import { GROUP, KIND, type OpenLakeCluster, VERSION } from '../api/cluster.ts';

/** The field manager of server-side apply, and the value of the managed-by label. */
export const MANAGER = 'openlake-operator';

/** Where a pod finds the configuration files. That of a node is called NODE.toml. */
export const CONFIG_MOUNT = '/etc/openlake';

/** Where a node keeps state across container restarts. It is deleted with the pod. */
export const STATE_MOUNT = '/run/openlake';

type Named = { readonly metadata: { readonly name: string } };

export function configSecretName(cluster: Named): string {
  return `${cluster.metadata.name}-config`;
}

/** The Service and the Ingress of the web console. */
export function consoleName(cluster: { readonly name: string }): string {
  return `${cluster.name}-console`;
}

/** The Service and the EndpointSlice on the storage network. */
export function storageName(cluster: { readonly name: string }): string {
  return `${cluster.name}-storage`;
}

export function daemonSetName(cluster: Named, pool: string): string {
  return `${cluster.metadata.name}-${pool}`;
}

/** The Deployment and the PodDisruptionBudget of a drain guard. `group` distinguishes several guards of a cluster. */
export function guardName(cluster: Named, group?: string): string {
  return `${cluster.metadata.name}-guard${group === undefined ? '' : `-${group}`}`;
}

/** The Secret with id, peer secret, admin token, members and layout. It outlives the resource, so that a new one can adopt the drives. */
export function identitySecretName(cluster: { readonly name: string }): string {
  return `${cluster.name}-identity`;
}

/**
 * The Secret with a master key. It also outlives the resource, so its name contains the cluster ID: the next cluster of this name may use
 * the same key IDs. `ending` distinguishes the keys of one cluster.
 */
export function masterKeySecretName(
  cluster: { readonly name: string },
  { clusterId, ending }: { readonly clusterId: string; readonly ending: string | undefined },
): string {
  const name = `${cluster.name}-master-key-${clusterId.slice(0, 8)}`;
  if (ending === undefined) return name;
  // The id of a key may be what the name of a Secret may not, like `Ours_1` or `a..b`.
  const fits = ending.split('.').every((label) => /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/.test(label));
  return `${name}-${fits ? ending : Buffer.from(ending).toString('hex')}`;
}

/** The Secret with generated root keys, if the resource names none. */
export function rootSecretName(cluster: { readonly name: string }): string {
  return `${cluster.name}-root`;
}

export function serviceAccountName(cluster: OpenLakeCluster): string {
  return cluster.spec.pod.serviceAccountName ?? `${cluster.metadata.name}-node`;
}

/** Selector labels of pods. They must never change, because selectors are immutable. */
export function selectorLabels(cluster: Named): Record<string, string> {
  return { 'app.kubernetes.io/name': 'openlake', 'app.kubernetes.io/instance': cluster.metadata.name };
}

/** Labels of the objects that the operator creates for a cluster. */
export function clusterLabels(cluster: { readonly name: string }): Record<string, string> {
  return { ...selectorLabels({ metadata: cluster }), 'app.kubernetes.io/managed-by': MANAGER };
}

export function poolLabels(cluster: OpenLakeCluster, pool: string): Record<string, string> {
  return { ...selectorLabels(cluster), [`${GROUP}/pool`]: pool };
}

export const GUARD_LABEL: string = `${GROUP}/guard`;

/** Guard pods have a different name label than storage pods, so that no Service selects them. */
export function guardLabels(cluster: OpenLakeCluster, group?: string): Record<string, string> {
  const labels = { ...selectorLabels(cluster), 'app.kubernetes.io/name': 'openlake-guard' };
  return group === undefined ? labels : { ...labels, [GUARD_LABEL]: group };
}

/** Metadata of a child. A cluster that runs without Kubernetes has no uid, and its children no owner. */
export function childMetadata(
  cluster: OpenLakeCluster,
  name: string,
): {
  name: string;
  namespace: string;
  labels: Record<string, string>;
  ownerReferences?: { apiVersion: string; kind: string; name: string; uid: string; controller: boolean; blockOwnerDeletion: boolean }[];
} {
  const { uid } = cluster.metadata;
  const owner = { apiVersion: `${GROUP}/${VERSION}`, kind: KIND, name: cluster.metadata.name, controller: true, blockOwnerDeletion: true };
  return {
    name,
    namespace: cluster.metadata.namespace,
    labels: clusterLabels(cluster.metadata),
    ...(uid === undefined ? {} : { ownerReferences: [{ ...owner, uid }] }),
  };
}
