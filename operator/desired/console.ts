/** The web console: the `[console]` table of the nodes, the Service `NAME-console`, and the optional Ingress of the same name. */
import type { KubernetesObject, V1Ingress, V1IngressRule, V1Service } from '@kubernetes/client-node';
import type { ConsoleTable } from '../../node/config/console.ts';
import type { OpenLakeCluster } from '../api/cluster.ts';
import { type ConsoleSpec, consolePortOf, publicUrlsOf } from '../api/console.ts';
import { childMetadata, consoleName, selectorLabels } from './names.ts';

/** Undefined if all keys have their defaults. */
export function consoleTable(
  spec: ConsoleSpec,
  from: { readonly clientSecret: string | undefined; readonly sharesAddress: boolean },
): ConsoleTable | undefined {
  if (!spec.enabled) return { enabled: false };
  const { url, s3Url } = publicUrlsOf(spec);
  const { port } = spec;
  // Without its secret, a confidential client would act as a public one, which the provider rejects.
  const oidc = spec.oidc?.clientSecretRef !== undefined && from.clientSecret === undefined ? undefined : spec.oidc;
  const table: ConsoleTable = {
    ...(port !== undefined && !from.sharesAddress && { port }),
    ...(url !== undefined && { url }),
    ...(s3Url !== undefined && { s3_url: s3Url }),
    ...(oidc !== undefined && { oidc_issuer: oidc.issuer, oidc_client_id: oidc.clientId, oidc_roles: oidc.roles }),
    ...(oidc?.scopes !== undefined && { oidc_scopes: oidc.scopes }),
    ...(oidc?.name !== undefined && { oidc_name: oidc.name }),
    ...(from.clientSecret !== undefined && { oidc_client_secret: from.clientSecret }),
  };
  return Object.keys(table).length === 0 ? undefined : table;
}

/** Empty if the console is disabled. */
export function consoleObjects(cluster: OpenLakeCluster): KubernetesObject[] {
  const port = consolePortOf(cluster.spec);
  if (port === undefined) return [];
  const { ingress } = cluster.spec.console;
  return [consoleService(cluster, port), ...(ingress === undefined ? [] : [consoleIngress(cluster, ingress)])];
}

/** The target is a number, because a named port must be declared in the pods, which would restart them when it changes. */
function consoleService(cluster: OpenLakeCluster, port: number): V1Service {
  const { console: spec, network } = cluster.spec;
  // Without an S3 URL, a browser calls the S3 port of the host that served the page.
  const s3 = publicUrlsOf(spec).s3Url === undefined ? [{ name: 's3', port: network.s3Port, targetPort: 's3' }] : [];
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: metadataOf(cluster, spec.service.annotations),
    spec: { type: spec.service.type, selector: selectorLabels(cluster), ports: [{ name: 'console', port, targetPort: port }, ...s3] },
  };
}

const route = (from: string, service: string, port: string): V1IngressRule => ({
  host: from,
  http: { paths: [{ path: '/', pathType: 'Prefix', backend: { service: { name: service, port: { name: port } } } }] },
});

function consoleIngress(cluster: OpenLakeCluster, ingress: NonNullable<ConsoleSpec['ingress']>): V1Ingress {
  const { className, host, s3Host, tlsSecretName, annotations } = ingress;
  const s3Hosts = s3Host === undefined ? [] : [s3Host];
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: metadataOf(cluster, annotations),
    spec: {
      ...(className !== undefined && { ingressClassName: className }),
      ...(tlsSecretName !== undefined && { tls: [{ hosts: [host, ...s3Hosts], secretName: tlsSecretName }] }),
      rules: [route(host, consoleName(cluster.metadata), 'console'), ...s3Hosts.map((name) => route(name, cluster.metadata.name, 's3'))],
    },
  };
}

function metadataOf(
  cluster: OpenLakeCluster,
  annotations: Readonly<Record<string, string>> | undefined,
): NonNullable<V1Service['metadata']> {
  return {
    ...childMetadata(cluster, consoleName(cluster.metadata)),
    ...(annotations !== undefined && { annotations: { ...annotations } }),
  };
}
