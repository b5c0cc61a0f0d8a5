/** What the Secrets that the operator generates for a cluster have in common. */
import { clusterLabels } from '../../desired/names.ts';
import type { ObservedCluster } from '../snapshot.ts';

type Labels = Record<string, string>;

export type OwnSecret<Data = Record<string, string>> = {
  readonly apiVersion: 'v1';
  readonly kind: 'Secret';
  readonly metadata: { readonly name: string; readonly namespace: string; readonly labels: Labels };
  readonly type: 'Opaque';
  readonly stringData: Data;
};

/** It has no owner reference, so the garbage collector retains it when the resource is deleted. */
export function ownSecret<Data>(
  cluster: ObservedCluster,
  { name, labels, stringData }: { readonly name: string; readonly labels?: Labels; readonly stringData: Data },
): OwnSecret<Data> {
  const metadata = { name, namespace: cluster.namespace, labels: { ...clusterLabels(cluster), ...labels } };
  return { apiVersion: 'v1', kind: 'Secret', metadata, type: 'Opaque', stringData };
}
