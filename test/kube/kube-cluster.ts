/** A namespace of a real control plane with nodes, their kubelets, an operator with its own ServiceAccount, and a resource. */

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { V1Secret } from '@kubernetes/client-node';
import type { OpenLakeCluster } from '../../operator/api/cluster.ts';
import type { ClusterStatus } from '../../operator/api/status.ts';
import { clusterRules, leaseRules, namespaceRules, tenantRules } from '../../operator/kube/permissions.ts';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import { pythonFolder } from '../provision/python-clients.mjs';
import { waitUntil as poll } from '../support/wait.ts';
import type { ControlPlane } from './control-plane.ts';
import { createNode, type FakeNode, type NodeOptions } from './fake-node.ts';
import { type PodNetwork, startPodNetwork } from './kubelet/pod-network.ts';
import { type PodRunner, type RunnerOptions, type RunningPod, startPodRunner } from './kubelet/pod-runner.ts';
import { proxyService, type ServiceProxy } from './kubelet/service-proxy.ts';
import { logTail, type Service, startService } from './service.ts';
import { createNamespace, root } from './shared.ts';

export type Credentials = { readonly accessKey: string; readonly secretKey: string };

export type KubeCluster = AsyncDisposable & {
  readonly plane: ControlPlane;
  readonly namespace: string;
  readonly nodes: readonly FakeNode[];
  readonly runner: PodRunner;
  readonly network: PodNetwork;
  /** Makes another namespace, in which operators that start afterwards serve buckets and users. */
  readonly addNamespace: (labels?: Readonly<Record<string, string>>) => Promise<string>;
  /** Starts another operator process. `podName` is its identity. */
  readonly startOperator: (podName?: string) => Promise<Service>;
  /** Creates or changes the resource with `kubectl apply --server-side`. */
  readonly apply: (spec: object, name?: string) => Promise<void>;
  readonly get: (name?: string) => Promise<OpenLakeCluster>;
  readonly remove: (name?: string) => Promise<void>;
  /** Waits until the resource has a state. The error contains its last status and the operator's log. */
  readonly waitFor: (
    what: string,
    wanted: (status: ClusterStatus, object: OpenLakeCluster) => boolean,
    name?: string,
  ) => Promise<ClusterStatus>;
  readonly waitUntil: (what: string, wanted: () => Promise<boolean> | boolean) => Promise<void>;
  readonly secret: (name: string) => Promise<Readonly<Record<string, string>>>;
  /** `ca` is the path of the CA bundle to trust. */
  readonly aws: (
    access: { readonly endpoint: string; readonly credentials: Credentials; readonly ca?: string },
    ...args: readonly string[]
  ) => Promise<Finished>;
  /** The Service as a client on this node reaches it, or, without a node, as one on a node without storage does. */
  readonly proxy: (service: string, nodeName?: string) => Promise<ServiceProxy>;
};

export function storagePods({ runner }: KubeCluster): readonly RunningPod[] {
  return runner.pods().filter((pod) => pod.labels['app.kubernetes.io/name'] === 'openlake');
}

export function storagePodUids(cluster: KubeCluster): string[] {
  return storagePods(cluster)
    .map(({ uid }) => uid)
    .toSorted();
}

/** The condition of this type. */
export function condition(
  status: ClusterStatus,
  type: string,
): { readonly status: string; readonly reason: string; readonly message: string } {
  return (status.conditions ?? []).find((candidate) => candidate.type === type) ?? { status: 'absent', reason: '', message: '' };
}

/** Whether the cluster is Ready and every member serves. Ready alone holds before the last node has opened its S3 port. */
export function allMembersServe(status: ClusterStatus): boolean {
  return condition(status, 'Ready').status === 'True' && condition(status, 'Degraded').reason === 'AllHealthy';
}

/**
 * Makes a namespace with nodes, and an account with the operator's permissions. `drives` are folders that exist on each node from the
 * start. Dispose of it with `await using`.
 */
export async function startKubeCluster(
  plane: ControlPlane,
  options: {
    readonly nodes: readonly Pick<NodeOptions, 'labels' | 'allocatable'>[];
    readonly drives?: readonly string[];
    readonly podSecurity?: 'baseline';
    readonly releases?: RunnerOptions['releases'];
    readonly isImageMissing?: RunnerOptions['isImageMissing'];
  },
): Promise<KubeCluster> {
  const namespace = await createNamespace(plane, options.podSecurity);
  const priorityClass = `${namespace}-storage`;
  await plane.apply(...operatorRights(namespace), {
    apiVersion: 'scheduling.k8s.io/v1',
    kind: 'PriorityClass',
    metadata: { name: priorityClass },
    value: 900_000_000,
  });
  const network = await startPodNetwork(new URL(plane.server));
  const nodes: readonly FakeNode[] = await Promise.all(
    options.nodes.map((node, index) =>
      createNode(plane, { ...node, name: `${namespace}-${index}`, address: `${network.block}.${index + 1}` }),
    ),
  );
  const runner = startPodRunner(plane, {
    nodes,
    network,
    applicationRoot: root,
    releases: options.releases,
    isImageMissing: options.isImageMissing,
    entrypoint: ['node', '/app/operator/main.ts'],
  });
  for (const node of nodes) for (const drive of options.drives ?? []) mkdirSync(runner.hostFolder(node.name, drive), { recursive: true });
  const operators: Service[] = [];
  const collection = `/apis/openlake.dev/v1alpha1/namespaces/${namespace}/openlakeclusters`;
  const get = (name = 'minimal'): Promise<OpenLakeCluster> => plane.admin.must<OpenLakeCluster>('GET', `${collection}/${name}`);
  const explain = async (name: string): Promise<string> => {
    const status: unknown = await get(name).then((object) => object.status, String);
    const logs = operators.map((operator) => `operator ${operator.pid} (${operator.ended() ?? 'runs'}):\n${logTail(operator, 60)}`);
    const pods = await plane.kubectl('get', 'pods', '-n', namespace, '-o', 'wide');
    return `${JSON.stringify(status, null, 1)}\n${pods.stdout}\n${logs.join('\n')}`;
  };
  const waitUntil = async (what: string, wanted: () => Promise<boolean> | boolean, name = 'minimal'): Promise<void> => {
    await poll(what, wanted, () => explain(name));
  };
  const watched = [namespace];
  return {
    plane,
    namespace,
    nodes,
    runner,
    network,
    addNamespace: async (labels = {}) => {
      const name = await createNamespace(plane);
      await plane.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } }, ...watchRights(name, namespace));
      watched.push(name);
      return name;
    },
    startOperator: async (podName) => {
      const kubeconfig = await plane.serviceAccountKubeconfig(namespace, 'openlake-operator');
      const number = operators.length;
      const operator = startService(`operator ${number}`, {
        command: process.execPath,
        args: [
          join(root, 'operator/main.ts'),
          '--kubeconfig',
          kubeconfig,
          '--health-address',
          '127.0.0.1:0',
          ...watched.flatMap((name) => [name === namespace ? '--namespace' : '--tenant-namespace', name]),
        ],
        logFile: join(plane.folder, `operator-${namespace}-${number}.log`),
        env: { POD_NAME: podName ?? `operator-${number}`, POD_NAMESPACE: namespace, STORAGE_PRIORITY_CLASS: priorityClass },
      });
      operators.push(operator);
      return operator;
    },
    apply: async (spec, name = 'minimal') => {
      await plane.apply({ apiVersion: 'openlake.dev/v1alpha1', kind: 'OpenLakeCluster', metadata: { name, namespace }, spec });
    },
    get,
    remove: async (name = 'minimal') => {
      await plane.kubectlMust('delete', 'openlakecluster', name, '-n', namespace, '--wait=true', '--timeout=120s');
    },
    waitFor: async (what, wanted, name = 'minimal') => {
      let last: ClusterStatus | undefined;
      await waitUntil(
        what,
        async () => {
          try {
            const object = await get(name);
            last = object.status;
            return last !== undefined && wanted(last, object);
          } catch {
            // The API server may be restarting.
            return false;
          }
        },
        name,
      );
      return last as unknown as ClusterStatus;
    },
    waitUntil,
    secret: async (name) => {
      const { data } = await plane.admin.must<V1Secret>('GET', `/api/v1/namespaces/${namespace}/secrets/${name}`);
      const entries = Object.entries(data ?? {});
      return Object.fromEntries(entries.map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]));
    },
    aws: (access, ...args) =>
      runProgram(join(pythonFolder, 'bin/aws'), {
        args,
        env: {
          AWS_ENDPOINT_URL: access.endpoint,
          ...(access.ca === undefined ? {} : { AWS_CA_BUNDLE: access.ca }),
          AWS_ACCESS_KEY_ID: access.credentials.accessKey,
          AWS_SECRET_ACCESS_KEY: access.credentials.secretKey,
          AWS_REGION: 'us-east-1',
          AWS_DEFAULT_REGION: 'us-east-1',
          AWS_EC2_METADATA_DISABLED: 'true',
          AWS_CONFIG_FILE: '/dev/null',
          AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
        },
      }),
    proxy: (service, nodeName) => proxyService(plane, { namespace, name: service, port: 's3', nodeName }),
    [Symbol.asyncDispose]: async () => {
      await Promise.all(operators.map((operator) => operator.stop('SIGKILL')));
      await runner[Symbol.asyncDispose]();
      await Promise.all(nodes.map((node) => node[Symbol.asyncDispose]()));
      await network[Symbol.asyncDispose]();
    },
  };
}

/** A ServiceAccount with the operator's permissions for this namespace. */
export function operatorRights(namespace: string): object[] {
  const name = 'openlake-operator';
  const api = 'rbac.authorization.k8s.io';
  const subjects = [{ kind: 'ServiceAccount', name, namespace }];
  return [
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name, namespace } },
    ...watchRights(namespace, namespace),
    { apiVersion: `${api}/v1`, kind: 'ClusterRole', metadata: { name: `${namespace}-${name}` }, rules: clusterRules },
    {
      apiVersion: `${api}/v1`,
      kind: 'ClusterRoleBinding',
      metadata: { name: `${namespace}-${name}` },
      roleRef: { apiGroup: api, kind: 'ClusterRole', name: `${namespace}-${name}` },
      subjects,
    },
  ];
}

/** What the operator of the namespace `home` may do in another one. */
function watchRights(namespace: string, home: string): object[] {
  const name = 'openlake-operator';
  const api = 'rbac.authorization.k8s.io';
  const rules = namespace === home ? [...namespaceRules, ...leaseRules] : tenantRules;
  return [
    { apiVersion: `${api}/v1`, kind: 'Role', metadata: { name, namespace }, rules },
    {
      apiVersion: `${api}/v1`,
      kind: 'RoleBinding',
      metadata: { name, namespace },
      roleRef: { apiGroup: api, kind: 'Role', name },
      subjects: [{ kind: 'ServiceAccount', name, namespace: home }],
    },
  ];
}
