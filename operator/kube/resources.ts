/** The kinds of objects that the operator reads and writes, and their paths on the API server. */
import type { KubernetesObject } from '@kubernetes/client-node';
import { BUCKET_KIND, BUCKET_PLURAL } from '../api/bucket.ts';
import { GROUP, KIND, PLURAL, VERSION } from '../api/cluster.ts';
import { TENANT_VERSION } from '../api/tenant.ts';
import { USER_KIND, USER_PLURAL } from '../api/user.ts';

export type Resource = {
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
  readonly namespaced: boolean;
};

const namespaced = (apiVersion: string, kind: string, plural: string): Resource => ({ apiVersion, kind, plural, namespaced: true });

export const resources = {
  clusters: namespaced(`${GROUP}/${VERSION}`, KIND, PLURAL),
  buckets: namespaced(`${GROUP}/${TENANT_VERSION}`, BUCKET_KIND, BUCKET_PLURAL),
  users: namespaced(`${GROUP}/${TENANT_VERSION}`, USER_KIND, USER_PLURAL),
  namespaces: { apiVersion: 'v1', kind: 'Namespace', plural: 'namespaces', namespaced: false },
  nodes: { apiVersion: 'v1', kind: 'Node', plural: 'nodes', namespaced: false },
  pods: namespaced('v1', 'Pod', 'pods'),
  secrets: namespaced('v1', 'Secret', 'secrets'),
  services: namespaced('v1', 'Service', 'services'),
  serviceAccounts: namespaced('v1', 'ServiceAccount', 'serviceaccounts'),
  daemonSets: namespaced('apps/v1', 'DaemonSet', 'daemonsets'),
  deployments: namespaced('apps/v1', 'Deployment', 'deployments'),
  disruptionBudgets: namespaced('policy/v1', 'PodDisruptionBudget', 'poddisruptionbudgets'),
  ingresses: namespaced('networking.k8s.io/v1', 'Ingress', 'ingresses'),
  endpointSlices: namespaced('discovery.k8s.io/v1', 'EndpointSlice', 'endpointslices'),
  events: namespaced('v1', 'Event', 'events'),
  priorityClasses: { apiVersion: 'scheduling.k8s.io/v1', kind: 'PriorityClass', plural: 'priorityclasses', namespaced: false },
  issuers: namespaced('cert-manager.io/v1', 'Issuer', 'issuers'),
  certificates: namespaced('cert-manager.io/v1', 'Certificate', 'certificates'),
  roleBindings: namespaced('rbac.authorization.k8s.io/v1', 'RoleBinding', 'rolebindings'),
  leases: namespaced('coordination.k8s.io/v1', 'Lease', 'leases'),
} as const satisfies Readonly<Record<string, Resource>>;

/** The kind of an object. Throws for one that is not listed above. */
export function resourceOf(object: KubernetesObject): Resource {
  const found = Object.values(resources).find(({ apiVersion, kind }) => apiVersion === object.apiVersion && kind === object.kind);
  if (found === undefined) throw new Error(`Cannot place ${object.apiVersion} ${object.kind}: the operator does not know this kind`);
  return found;
}

/** The path of a collection, of the object `name`, or of a subresource such as `status`. */
export function resourcePath(
  resource: Resource,
  place: { readonly namespace?: string | undefined; readonly name?: string | undefined; readonly part?: string | undefined },
): string {
  const base = resource.apiVersion.includes('/') ? `/apis/${resource.apiVersion}` : `/api/${resource.apiVersion}`;
  const inside = resource.namespaced && place.namespace !== undefined ? `/namespaces/${encodeURIComponent(place.namespace)}` : '';
  const name = place.name === undefined ? '' : `/${encodeURIComponent(place.name)}`;
  return `${base}${inside}/${resource.plural}${name}${place.part === undefined ? '' : `/${place.part}`}`;
}
