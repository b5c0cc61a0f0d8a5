/** The desired TLS modes of a resource, and the Secrets that hold its certificates. */
import type { ClusterSpec, OpenLakeCluster } from '../api/cluster.ts';
import type { ClusterStatus } from '../api/status.ts';

/** What `Auto` means for a cluster. With neither field, as for a local cluster, it has only the TLS that its spec asks for. */
export type TlsDefaults = { readonly [Field in 'tlsDefault' | 's3Certificate']?: ClusterStatus[Field] | undefined };

export type DesiredS3Tls = { readonly kind: 'off' } | { readonly kind: 'on'; readonly isRequired: boolean; readonly secretName: string };

type Named = { readonly name: string };

/** The modes without `Auto`. */
export function resolveTls({ peer, s3 }: ClusterSpec['tls'], { tlsDefault, s3Certificate }: TlsDefaults = {}): ClusterSpec['tls'] {
  const hasCertificate = (s3.secretRef ?? s3.issuerRef ?? s3Certificate) !== undefined;
  return {
    peer: peer.mode === 'Auto' ? { ...peer, mode: tlsDefault ?? 'Disabled' } : peer,
    s3: s3.mode === 'Auto' ? { ...s3, mode: tlsDefault ?? (hasCertificate ? 'Accept' : 'Disabled') } : s3,
  };
}

export function withTlsDefaults(cluster: OpenLakeCluster, defaults: TlsDefaults): OpenLakeCluster {
  return { ...cluster, spec: { ...cluster.spec, tls: resolveTls(cluster.spec.tls, defaults) } };
}

export function desiredS3Tls({ spec, metadata }: OpenLakeCluster): DesiredS3Tls {
  const { mode, secretRef } = resolveTls(spec.tls).s3;
  if (mode === 'Disabled') return { kind: 'off' };
  return { kind: 'on', isRequired: mode === 'Require', secretName: secretRef?.name ?? s3SecretName(metadata) };
}

/** The Secret with the certificate of the nodes; undefined without mTLS. */
export function desiredPeerSecret({ spec, metadata }: OpenLakeCluster): string | undefined {
  const { mode, secretRef } = resolveTls(spec.tls).peer;
  return mode === 'Disabled' ? undefined : (secretRef?.name ?? peerSecretName(metadata));
}

/** The Secret with the S3 certificate if the resource references none. */
export function s3SecretName(cluster: Named): string {
  return `${cluster.name}-s3-tls`;
}

export function s3CaName(cluster: Named): string {
  return `${cluster.name}-s3-ca`;
}

/** The Certificate that requests it from cert-manager. */
export function s3CertificateName(cluster: Named): string {
  return `${cluster.name}-s3`;
}

/** Not NAME-peer-tls, which administrators give to a Secret of their own. */
export function peerSecretName(cluster: Named): string {
  return `${cluster.name}-nodes-tls`;
}

export function peerCaName(cluster: Named): string {
  return `${cluster.name}-nodes-ca`;
}
