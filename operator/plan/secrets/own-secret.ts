/** What the Secrets that the operator generates for a cluster have in common. */
import { TLS_DEFAULT_LABEL } from '../../api/annotations.ts';
import type { ClusterStatus } from '../../api/status.ts';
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

/** The Secret with a copy of `status.tlsDefault`. */
export function withTlsDefault<Secret extends OwnSecret>(secret: Secret, tlsDefault: ClusterStatus['tlsDefault']): Secret {
  if (tlsDefault === undefined) return secret;
  return { ...secret, metadata: { ...secret.metadata, labels: { ...secret.metadata.labels, [TLS_DEFAULT_LABEL]: tlsDefault } } };
}

/** It has no owner reference, so the garbage collector retains it when the resource is deleted. */
export function ownSecret<Data>(
  cluster: ObservedCluster,
  { name, labels, stringData }: { readonly name: string; readonly labels?: Labels; readonly stringData: Data },
): OwnSecret<Data> {
  const metadata = { name, namespace: cluster.namespace, labels: { ...clusterLabels(cluster), ...labels } };
  return { apiVersion: 'v1', kind: 'Secret', metadata, type: 'Opaque', stringData };
}
