/** Reads and writes of single objects: server-side apply, merge patches, create, get, delete and evict. */
import type { KubernetesListObject, KubernetesObject } from '@kubernetes/client-node';
import { isObject } from '../../node/text/json.ts';
import type { KubeClient } from './client.ts';
import { type Resource, resourceOf, resourcePath, resources } from './resources.ts';

/** The field manager of children. */
export const FIELD_MANAGER = 'openlake-operator';
/** The status has a field manager of its own, so that applying it does not remove fields of the spec. */
const STATUS_MANAGER = 'openlake-operator-status';
const APPLY = 'application/apply-patch+yaml';
const MERGE = 'application/merge-patch+json';

/** Applies the fields in `object`, also those that other managers own. Returns the whole object. */
export async function applyObject(client: KubeClient, object: KubernetesObject): Promise<KubernetesObject> {
  const path = resourcePath(resourceOf(object), { namespace: object.metadata?.namespace, name: object.metadata?.name });
  const query = { fieldManager: FIELD_MANAGER, force: true };
  return (await client.request({ method: 'PATCH', path, query, body: object, contentType: APPLY })) as KubernetesObject;
}

/** Applies the status. With `metadata.resourceVersion`, it fails with 409 if the object changed since it was read. */
export async function applyStatus(client: KubeClient, object: KubernetesObject & { readonly status: unknown }): Promise<KubernetesObject> {
  const { metadata } = object;
  const path = resourcePath(resourceOf(object), { namespace: metadata?.namespace, name: metadata?.name, part: 'status' });
  const query = { fieldManager: STATUS_MANAGER, force: true };
  const body = { ...object, status: withoutEmptyMaps(object.status) };
  return (await client.request({ method: 'PATCH', path, query, body, contentType: APPLY })) as KubernetesObject;
}

/** An apply that takes the last key from a map leaves `null`, which the schema rejects. */
export function withoutEmptyMaps(value: unknown): unknown {
  if (!isObject(value)) return value;
  const entries = Object.entries(value).map(([key, inner]) => [key, withoutEmptyMaps(inner)] as const);
  return Object.fromEntries(entries.filter(([, inner]) => !isObject(inner) || Object.keys(inner).length > 0));
}

type ObjectName = { readonly namespace: string | undefined; readonly name: string };

/** Changes single fields of an object. */
export async function mergeObject(
  client: KubeClient,
  resource: Resource,
  change: ObjectName & { readonly body: unknown },
): Promise<KubernetesObject> {
  const path = resourcePath(resource, change);
  const query = { fieldManager: FIELD_MANAGER };
  return (await client.request({ method: 'PATCH', path, query, body: change.body, contentType: MERGE })) as KubernetesObject;
}

/** Creates an object; 409 if there is one already. */
export async function createObject(client: KubeClient, object: KubernetesObject, { isDryRun = false } = {}): Promise<KubernetesObject> {
  const path = resourcePath(resourceOf(object), { namespace: object.metadata?.namespace });
  const query = { fieldManager: FIELD_MANAGER, dryRun: isDryRun ? 'All' : undefined };
  return (await client.request({ method: 'POST', path, query, body: object })) as KubernetesObject;
}

/** Reads one object; 404 if there is none. */
export async function getObject(client: KubeClient, resource: Resource, place: ObjectName): Promise<KubernetesObject> {
  return (await client.request({ method: 'GET', path: resourcePath(resource, place) })) as KubernetesObject;
}

/** Reads the objects of a namespace in one request. */
export async function listObjects(
  client: KubeClient,
  resource: Resource,
  place: Pick<ObjectName, 'namespace'>,
): Promise<KubernetesObject[]> {
  return ((await client.request({ method: 'GET', path: resourcePath(resource, place) })) as KubernetesListObject<KubernetesObject>).items;
}

/** Deletes the object with this UID. Fails with 409 if it was recreated under the same name. */
export async function deleteObject(
  client: KubeClient,
  resource: Resource,
  place: ObjectName & { readonly uid: string; readonly propagation?: 'Background' | 'Foreground' },
): Promise<void> {
  await client.request({
    method: 'DELETE',
    path: resourcePath(resource, place),
    body: {
      apiVersion: 'v1',
      kind: 'DeleteOptions',
      preconditions: { uid: place.uid },
      ...(place.propagation === undefined ? {} : { propagationPolicy: place.propagation }),
    },
  });
}

/** Evicts the pod with this UID. Fails with 429 if its PodDisruptionBudget does not allow that. */
export async function evictPod(client: KubeClient, place: ObjectName & { readonly uid: string }): Promise<void> {
  const { namespace, name, uid } = place;
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { namespace, name }, deleteOptions: { preconditions: { uid } } };
  await client.request({ method: 'POST', path: resourcePath(resources.pods, { namespace, name, part: 'eviction' }), body });
}
