/** The desired S3 TLS mode of a resource, and the Secret that holds its certificate. */
import type { OpenLakeCluster } from '../api/cluster.ts';

export type DesiredS3Tls =
  | { readonly kind: 'off' }
  | {
      readonly kind: 'on';
      readonly isRequired: boolean;
      readonly secretName: string;
      /** Whether the operator requests the Secret from cert-manager. */
      readonly isRequested: boolean;
      /** Whether TLS is enabled by default and not by the spec. No node then waits for the certificate. */
      readonly isDefault: boolean;
    };

/** `isDefault`: the decision recorded at cluster creation, for a resource that does not specify TLS. */
export function desiredS3Tls({ spec, metadata }: OpenLakeCluster, isDefault: boolean): DesiredS3Tls {
  const { mode, secretRef, issuerRef } = spec.tls.s3;
  const isSilent = mode === 'Auto' && secretRef === undefined && issuerRef === undefined;
  if (mode === 'Disabled' || (isSilent && !isDefault)) return { kind: 'off' };
  return {
    kind: 'on',
    isRequired: mode === 'Require',
    secretName: secretRef?.name ?? s3SecretName({ name: metadata.name }),
    isRequested: secretRef === undefined,
    isDefault: isSilent,
  };
}

/** The Secret that cert-manager creates if the resource references none. */
export function s3SecretName(cluster: { readonly name: string }): string {
  return `${cluster.name}-s3-tls`;
}

/** The Certificate that requests it. */
export function s3CertificateName(cluster: { readonly name: string }): string {
  return `${cluster.name}-s3`;
}
