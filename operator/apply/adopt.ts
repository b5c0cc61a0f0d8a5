/** Makes a resource the owner of an orphan, and the operator the only manager of its spec. */
import type { KubernetesObject, V1ManagedFieldsEntry } from '@kubernetes/client-node';
import { isObject } from '../../node/text/json.ts';
import type { KubeClient } from '../kube/client.ts';
import { FIELD_MANAGER, mergeObject } from '../kube/patch.ts';
import { resourceOf } from '../kube/resources.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Fails with 409 if the orphan has changed since it was read, so that it is never taken from an owner that came in between. */
export async function adoptOrphan(client: KubeClient, orphan: KubernetesObject, desired: KubernetesObject): Promise<void> {
  const { namespace, name = '', ownerReferences } = desired.metadata ?? {};
  const { resourceVersion, managedFields } = orphan.metadata ?? {};
  const taken = managedFields === undefined ? {} : { managedFields: takeOver(managedFields, desired.apiVersion ?? '') };
  await mergeObject(client, resourceOf(desired), { namespace, name, body: { metadata: { resourceVersion, ownerReferences, ...taken } } });
}

/**
 * An apply removes only fields that no other manager has, and the tool that restored the object may have all of them. Other managers keep
 * their labels, annotations and status.
 */
function takeOver(entries: readonly V1ManagedFieldsEntry[], apiVersion: string): V1ManagedFieldsEntry[] {
  let own: Fields = {};
  const others = entries.flatMap((entry) => {
    if (entry.subresource === 'status') return [entry];
    const { 'f:metadata': metadata, ...content } = (entry.fieldsV1 ?? {}) as Fields;
    const isOwn = entry.manager === FIELD_MANAGER;
    own = union(own, isOwn ? (entry.fieldsV1 as Fields) : content);
    return isOwn || metadata === undefined ? [] : [{ ...entry, fieldsV1: { 'f:metadata': metadata } }];
  });
  return [{ manager: FIELD_MANAGER, operation: 'Apply', apiVersion, fieldsType: 'FieldsV1', fieldsV1: own }, ...others];
}

function union(left: Fields, right: Fields): Fields {
  const merged = Object.entries(right).map(([key, value]) => {
    const known = left[key];
    return [key, isObject(known) && isObject(value) ? union(known, value) : value] as const;
  });
  return { ...left, ...Object.fromEntries(merged) };
}
