/**
 * Records for each namespace the RoleBinding that last gave the operator its permission, as a rename always restarts the operator.
 *
 * The record is an annotation of the cluster, where no team can forge it.
 */
import type { KubernetesObject } from '@kubernetes/client-node';
import { canonicalJson, isObject, parseJson } from '../../node/text/json.ts';
import { TENANT_BINDINGS } from '../api/annotations.ts';
import type { KubeClient } from '../kube/client.ts';
import { mergeObject } from '../kube/patch.ts';
import { resources } from '../kube/resources.ts';
import { type KnownBinding, readBinding } from './role-binding.ts';

type States = ReadonlyMap<string, { readonly binding?: KnownBinding | undefined }>;

/** By namespace. */
export function recordedBindings({ metadata }: KubernetesObject): ReadonlyMap<string, KnownBinding> {
  const record = parseJson(metadata?.annotations?.[TENANT_BINDINGS] ?? '{}');
  const entries = Object.entries(isObject(record) ? record : {}).flatMap(([namespace, entry]) => {
    const { name, hash } = isObject(entry) ? entry : {};
    return typeof name === 'string' && typeof hash === 'string' ? [[namespace, { name, hash }] as const] : [];
  });
  return new Map(entries);
}

export async function recordBindings(cluster: KubernetesObject, states: States, client: KubeClient): Promise<void> {
  const recorded = recordedBindings(cluster);
  if ([...states].every(([namespace, { binding }]) => binding?.hash === recorded.get(namespace)?.hash)) return;
  const next = [...states].flatMap(([namespace, { binding }]) => (binding === undefined ? [] : [[namespace, binding] as const]));
  // The resources of a namespace may only be missing from the cache so far, so its entry stays until its binding is gone.
  for (const [namespace, binding] of [...recorded].filter(([other]) => !states.has(other))) {
    const found = await readBinding(binding.name, { namespace, client }).catch(() => 'unknown');
    if (found !== undefined) next.push([namespace, binding]);
  }
  const annotations = { [TENANT_BINDINGS]: next.length === 0 ? null : canonicalJson(Object.fromEntries(next)) };
  const { namespace, name = '' } = cluster.metadata ?? {};
  await mergeObject(client, resources.clusters, { namespace, name, body: { metadata: { annotations } } });
}
