/** The names in the S3 certificate, and the cert-manager objects that request it: unless the resource names an issuer, with a CA. */
import type { KubernetesObject } from '@kubernetes/client-node';
import { GROUP, type OpenLakeCluster } from '../api/cluster.ts';
import type { MemberStatus } from '../api/status.ts';
import { hashOf } from './hash.ts';
import { childMetadata, consoleName, storageName } from './names.ts';
import { s3CaName, s3SecretName } from './tls-mode.ts';

export const CERT_MANAGER = 'cert-manager.io';

/** On the Secret: the hash of the request for which it was issued. */
export const REQUEST_LABEL: string = `${GROUP}/certificate-request`;

/** The maximum length of a common name. */
const MAX_COMMON_NAME = 64;
/** Clients keep a copy of the CA certificate, so it must be long-lived. */
const CA_LIFETIME = '87600h';
const KEY = { algorithm: 'ECDSA', size: 256 } as const;

type Spec = Readonly<Record<string, unknown>>;

export type CertificateRequest = { readonly hash: string; readonly objects: readonly KubernetesObject[] };

/** `members` are the nodes whose names and addresses the certificate covers, as far as they are known. */
export function certificateRequest(cluster: OpenLakeCluster, members: readonly MemberStatus[]): CertificateRequest {
  const { name } = cluster.metadata;
  const { issuerRef } = cluster.spec.tls.s3;
  const make = (kind: 'Issuer' | 'Certificate', suffix: string, spec: Spec): KubernetesObject & { readonly spec: Spec } => ({
    apiVersion: `${CERT_MANAGER}/v1`,
    kind,
    metadata: childMetadata(cluster, `${name}-${suffix}`),
    spec,
  });
  const ca = [
    make('Issuer', 's3-self-signed', { selfSigned: {} }),
    make('Certificate', 's3-ca', {
      isCA: true,
      commonName: `${name}.${cluster.metadata.namespace}`.slice(0, MAX_COMMON_NAME),
      secretName: s3CaName({ name }),
      duration: CA_LIFETIME,
      // With the same key, clients that trust the old CA certificate keep working after it is renewed.
      privateKey: { ...KEY, rotationPolicy: 'Never' },
      issuerRef: issuer(`${name}-s3-self-signed`),
    }),
    make('Issuer', 's3-ca', { ca: { secretName: s3CaName({ name }) } }),
  ];
  const spec = {
    secretName: s3SecretName({ name }),
    ...s3Subjects(cluster, members),
    usages: ['digital signature', 'server auth'],
    privateKey: { ...KEY, rotationPolicy: 'Always' },
    issuerRef: issuerRef ?? issuer(`${name}-s3-ca`),
  };
  const hash = hashOf(spec).slice(0, 16);
  const certificate = make('Certificate', 's3', { ...spec, secretTemplate: { labels: { [REQUEST_LABEL]: hash } } });
  return { hash, objects: issuerRef === undefined ? [...ca, certificate] : [certificate] };
}

function issuer(name: string): { readonly name: string; readonly kind: string; readonly group: string } {
  return { name, kind: 'Issuer', group: CERT_MANAGER };
}

/** Every name and address by which clients may reach the cluster. */
export function s3Subjects(
  { metadata, spec }: OpenLakeCluster,
  members: readonly MemberStatus[],
): { readonly dnsNames: readonly string[]; readonly ipAddresses?: readonly string[] } {
  // The console's name is included while it is disabled too, so that enabling it needs no new certificate.
  const storage = spec.network.storageNetworks === undefined ? [] : [storageName(metadata)];
  const services = [metadata.name, `${metadata.name}-nodes`, consoleName(metadata), ...storage].flatMap((name) => {
    const inside = `${name}.${metadata.namespace}`;
    return [name, inside, `${inside}.svc`, `${inside}.svc.cluster.local`];
  });
  // Below these names each bucket has its own.
  const domains = [...(spec.service.domains ?? []), ...(spec.service.websiteDomains ?? [])].flatMap((name) => [name, `*.${name}`]);
  const nodes = members.map(({ nodeName }) => nodeName);
  // For `kubectl port-forward`. Only the cluster's own CA would sign these names.
  const here = spec.tls.s3.issuerRef === undefined;
  const ofNodes = [...members.map(({ address }) => address), ...members.flatMap(({ storageAddress }) => storageAddress ?? [])];
  const addresses = [...(here ? ['127.0.0.1'] : []), ...ofNodes];
  return {
    dnsNames: [...new Set([...services, ...(here ? ['localhost'] : []), ...domains, ...nodes])],
    ...(addresses.length === 0 ? {} : { ipAddresses: [...new Set(addresses)] }),
  };
}
