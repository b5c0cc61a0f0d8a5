/**
 * All Kubernetes objects that should exist for a cluster: its children.
 *
 * The operator applies them to an API server (operator/apply). `openlake up` runs the same objects as processes (operator/local).
 */
import type { KubernetesObject, V1DaemonSet, V1Secret, V1Service, V1ServiceAccount } from '@kubernetes/client-node';
import { type DesiredInput, type LaterPart, renderConfigs } from './config.ts';
import { consoleObjects } from './console.ts';
import { poolDaemonSet } from './daemonset.ts';
import { desiredGuards, type Guard } from './guard.ts';
import { childMetadata, configSecretName } from './names.ts';
import { clientService, headlessService } from './services.ts';

export type Children = {
  /** A file `<node>.toml` for each member, the shared configuration, and the files that they reference. */
  readonly config: V1Secret & { readonly stringData: Readonly<Record<string, string>> };
  /** Hash of each node's configuration, by node name. */
  readonly configHashes: ReadonlyMap<string, string>;
  readonly laterConfig: LaterPart;
  /** Undefined if the resource names an existing one. */
  readonly serviceAccount: V1ServiceAccount | undefined;
  readonly services: readonly V1Service[];
  /** The Service and the Ingress of the web console. The cluster does not depend on them. */
  readonly console: readonly KubernetesObject[];
  readonly daemonSets: readonly V1DaemonSet[];
  /** Empty if the resource disables them. */
  readonly guards: readonly Guard[];
};

export function desiredChildren(input: DesiredInput): Children {
  const { cluster } = input;
  const configs = renderConfigs(input);
  const account = cluster.spec.pod.serviceAccountName;
  return {
    config: {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: childMetadata(cluster, configSecretName(cluster)),
      type: 'Opaque',
      stringData: configs.files,
    },
    configHashes: configs.hashes,
    laterConfig: configs.later,
    serviceAccount:
      account === undefined
        ? {
            apiVersion: 'v1',
            kind: 'ServiceAccount',
            metadata: childMetadata(cluster, `${cluster.metadata.name}-node`),
            automountServiceAccountToken: false,
          }
        : undefined,
    services: [headlessService(cluster), clientService(cluster, input.platform)],
    console: consoleObjects(cluster),
    guards: desiredGuards(input),
    daemonSets: cluster.spec.pools.map((pool) => poolDaemonSet(input, pool)),
  };
}
