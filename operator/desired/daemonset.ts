/**
 * The DaemonSet of a pool: a storage pod on the node of each member, and nowhere else.
 *
 * Its update strategy is OnDelete, as the operator decides when a pod restarts. Nodes are listed by name instead of selected by labels, so
 * that a lost label never removes a pod.
 */
import type {
  V1Container,
  V1DaemonSet,
  V1PodSecurityContext,
  V1PodSpec,
  V1SeccompProfile,
  V1SecurityContext,
  V1Toleration,
  V1Volume,
  V1VolumeMount,
  V1VolumeProjection,
} from '@kubernetes/client-node';
import { SERVICE_ACCOUNT_FOLDER, VAULT_TOKEN_FILE } from '../../node/runtime/service-account.ts';
import { IGNORED_RESTART, PULL_SECRETS, RESTART_FIELDS, REVISION } from '../api/annotations.ts';
import type { ClusterSpec, OpenLakeCluster } from '../api/cluster.ts';
import type { PoolSpec } from '../api/pool.ts';
import { parseBytes } from '../api/quantity.ts';
import type { DesiredInput } from './config.ts';
import { imageOf } from './image.ts';
import { CONFIG_MOUNT, childMetadata, configSecretName, daemonSetName, poolLabels, STATE_MOUNT, serviceAccountName } from './names.ts';
import { priorityOf } from './priority.ts';
import { tokenAudiences, tokenFileOf } from './remote-tokens.ts';
import { chooseRevision, describeFields, restartRequest } from './revision.ts';
import { tolerationsOf } from './tolerations.ts';

/** Shutdown takes up to 33 s: a 3 s delay, 20 s to drain requests, 10 s to close drives. After the grace period a node is killed. */
const GRACE_SECONDS = 35;

export function poolDaemonSet(input: DesiredInput, pool: PoolSpec): V1DaemonSet {
  const { cluster } = input;
  const labels = poolLabels(cluster, pool.name);
  const { pod } = cluster.spec;
  const metadata = childMetadata(cluster, daemonSetName(cluster, pool.name));
  return {
    apiVersion: 'apps/v1',
    kind: 'DaemonSet',
    metadata: { ...metadata, labels: { ...metadata.labels, ...labels } },
    spec: {
      selector: { matchLabels: labels },
      updateStrategy: { type: 'OnDelete' },
      template: {
        metadata: {
          labels: { ...pod.labels, ...labels },
          annotations: { ...pod.annotations, ...restartMarks(input, pool) },
        },
        spec: podSpec(input, pool),
      },
    },
  };
}

/** The annotations by which the operator decides whether a pod restarts. */
function restartMarks({ cluster: { spec }, templates, rdmaResources }: DesiredInput, pool: PoolSpec): Record<string, string> {
  const last = templates?.get(pool.name);
  const { restartedAt, ignored } = restartRequest(spec, last);
  const fields = describeFields(spec, { pool, devices: rdmaResources?.[pool.name] ?? [], restartedAt });
  return {
    [REVISION]: chooseRevision(fields, last),
    [RESTART_FIELDS]: fields,
    [IGNORED_RESTART]: ignored,
    ...(spec.image.pullSecrets && { [PULL_SECRETS]: spec.image.pullSecrets.join(' ') }),
  };
}

function podSpec(input: DesiredInput, pool: PoolSpec): V1PodSpec {
  const { cluster } = input;
  const { network, image } = cluster.spec;
  const nodeNames = input.members
    .filter((member) => member.pool === pool.name && member.state !== 'Removed')
    .map((member) => member.nodeName);
  return {
    serviceAccountName: serviceAccountName(cluster),
    automountServiceAccountToken: false,
    hostNetwork: network.host,
    dnsPolicy: network.host ? 'ClusterFirstWithHostNet' : 'ClusterFirst',
    restartPolicy: 'Always',
    terminationGracePeriodSeconds: GRACE_SECONDS,
    ...priorityOf(input),
    ...(image.pullSecrets === undefined ? {} : { imagePullSecrets: image.pullSecrets.map((name) => ({ name })) }),
    tolerations: tolerationsOf(input.cluster.spec) as V1Toleration[],
    affinity: {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: nodeNames.map((name) => ({ matchFields: [{ key: 'metadata.name', operator: 'In', values: [name] }] })),
        },
      },
    },
    securityContext: {
      ...userOf(cluster.spec.pod),
      ...(cluster.spec.pod.seLinuxOptions === undefined ? {} : { seLinuxOptions: { ...cluster.spec.pod.seLinuxOptions } }),
      seccompProfile: seccompProfile(cluster.spec),
    },
    containers: [container(input, pool)],
    volumes: [
      { name: 'config', secret: { secretName: configSecretName(cluster), defaultMode: 0o400 } },
      // In memory, as it holds a copy of the configuration with its secrets.
      { name: 'state', emptyDir: { medium: 'Memory' } },
      {
        name: 'service-account',
        projected: { sources: [...serviceAccountFiles, ...vaultToken(cluster.spec), ...remoteTokens(cluster.spec)] },
      },
      ...driveVolumes(pool),
    ],
  };
}

/**
 * A node uses these to fetch the keys that verify other pods' tokens. Every ServiceAccount may read those keys, and the node's has no other
 * permissions, so its token is worthless if leaked.
 */
const serviceAccountFiles: V1VolumeProjection[] = [
  { serviceAccountToken: { path: 'token', expirationSeconds: 3600 } },
  { configMap: { name: 'kube-root-ca.crt', items: [{ key: 'ca.crt', path: 'ca.crt' }], optional: true } },
];

/** For Vault's Kubernetes auth method. Its audience keeps Vault from using it against the API server. */
function vaultToken({ encryption }: ClusterSpec): V1VolumeProjection[] {
  const audience = encryption.kms?.kubernetesAuth?.audience;
  return audience === undefined ? [] : [{ serviceAccountToken: { path: VAULT_TOKEN_FILE, audience, expirationSeconds: 3600 } }];
}

function remoteTokens(spec: ClusterSpec): V1VolumeProjection[] {
  return tokenAudiences(spec).map((audience) => ({
    serviceAccountToken: { path: tokenFileOf(audience), audience, expirationSeconds: 3600 },
  }));
}

function container(input: DesiredInput, pool: PoolSpec): V1Container {
  const { network, image } = input.cluster.spec;
  return {
    name: 'node',
    image: imageOf(input.cluster.spec),
    imagePullPolicy: image.pullPolicy,
    // Puts the reason why a node ended into the status of its pod, from where the operator copies it.
    terminationMessagePolicy: 'FallbackToLogsOnError',
    command: ['node', '/app/node/main.ts'],
    args: ['--config', `${CONFIG_MOUNT}/$(NODE_NAME).toml`],
    env: [{ name: 'NODE_NAME', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }, ...variables(input.cluster)],
    ports: [
      { name: 's3', containerPort: network.s3Port },
      { name: 'peer', containerPort: network.peerPort },
      { name: 'admin', containerPort: network.adminPort },
    ],
    resources: resourcesOf(input, pool),
    securityContext: containerSecurity(input, pool),
    volumeMounts: [
      { name: 'config', mountPath: CONFIG_MOUNT, readOnly: true },
      { name: 'state', mountPath: STATE_MOUNT },
      { name: 'service-account', mountPath: SERVICE_ACCOUNT_FOLDER, readOnly: true },
      ...driveMounts(pool),
    ],
    ...probes(network),
  };
}

const OOM_SCORE_VARIABLE = 'OOM_SCORE_ADJUST';

/** Per-pod settings. They are not configuration keys, because an older node would reject unknown keys. */
const ownVariables = [
  { name: 'STATE_DIRECTORY', value: STATE_MOUNT },
  // `kubectl port-forward` connects to loopback.
  { name: 'LISTEN_ON_LOOPBACK', value: 'true' },
  // The kubelet gives small pods on large machines a score that gets them killed first (node/main/oom-score.ts). Best effort.
  { name: OOM_SCORE_VARIABLE, value: '0' },
] as const;

/** A variable in the resource overrides the default, because the API server rejects duplicate names. */
function variables({ spec, metadata }: OpenLakeCluster): { name: string; value: string }[] {
  const given = spec.pod.env ?? [];
  // The console uses these in the commands that it suggests.
  const location = [
    { name: 'OPENLAKE_PLATFORM', value: 'kubernetes' },
    { name: 'OPENLAKE_NAMESPACE', value: metadata.namespace },
  ];
  const names = new Set(given.map(({ name }) => name));
  return [...[...ownVariables, ...location].filter(({ name }) => !names.has(name)), ...given].map(({ name, value }) => ({ name, value }));
}

/**
 * The data plane answers the liveness and readiness probes on the S3 port: if only the control plane hangs, reads and writes continue. The
 * startup probe allows half an hour, because a node may have to replay a long log.
 */
function probes(network: ClusterSpec['network']): Required<Pick<V1Container, 'startupProbe' | 'livenessProbe' | 'readinessProbe'>> {
  const started = { path: '/readyz', port: network.adminPort };
  const live = { path: '/-/live', port: network.s3Port };
  const ready = { ...live, httpHeaders: [{ name: 'x-openlake-probe', value: 'ready' }] };
  return {
    startupProbe: { httpGet: started, periodSeconds: 1, failureThreshold: 1800, timeoutSeconds: 3 },
    livenessProbe: { httpGet: live, periodSeconds: 10, failureThreshold: 6, timeoutSeconds: 5 },
    readinessProbe: { httpGet: ready, periodSeconds: 2, failureThreshold: 2, timeoutSeconds: 3 },
  };
}

/**
 * Root by default, because root owns new filesystems. A non-root user reads the configuration through the volume's fsGroup.
 */
function userOf({ runAsUser }: ClusterSpec['pod']): V1PodSecurityContext {
  return runAsUser ? { runAsUser, fsGroup: runAsUser } : { runAsUser: 0 };
}

/** Only a privileged container can open raw devices. */
function containerSecurity({ cluster, rdmaResources = {} }: DesiredInput, pool: PoolSpec): V1SecurityContext {
  if (pool.drives.devices !== undefined) return { privileged: true };
  return {
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ['ALL'], ...capabilitiesOf(cluster.spec, pool.name in rdmaResources) },
  };
}

/**
 * What root needs in the pod. Other users can't have capabilities.
 *
 * - DAC_OVERRIDE: directories of drives may belong to another user.
 * - SYS_RESOURCE: to lower the OOM score (node/main/oom-score.ts). Only if the resource sets a score: a container does not start with a
 *   capability that its runtime lacks, and runtimes in sandboxes often lack this one.
 * - IPC_LOCK: many Linux kernels count io_uring's rings, one per core, and memory registered for RDMA against the low memlock limit.
 */
function capabilitiesOf({ io, pod }: ClusterSpec, hasDevice: boolean): { readonly add?: string[] } {
  if (pod.runAsUser) return {};
  const setsOomScore = pod.env?.some(({ name }) => name === OOM_SCORE_VARIABLE) === true;
  const locksMemory = io.engine !== 'Poll' || hasDevice;
  return { add: ['DAC_OVERRIDE', ...(setsOomScore ? ['SYS_RESOURCE'] : []), ...(locksMemory ? ['IPC_LOCK'] : [])] };
}

/** The parent directory is mounted, so that the pod sees filesystems that are mounted below it later. */
function driveVolumes(pool: PoolSpec): V1Volume[] {
  if (pool.drives.devices !== undefined) return [{ name: 'dev', hostPath: { path: '/dev', type: 'Directory' } }];
  const { directories } = pool.drives;
  if (directories === undefined) return [];
  const type = directories.mountCheck === 'Directory' ? 'DirectoryOrCreate' : 'Directory';
  const folders = plainDirectories(pool).map(({ name, path }) => ({ name, hostPath: { path, type } }));
  return [{ name: 'drives', hostPath: { path: directories.parent, type } }, ...folders];
}

/** Each plain directory is a volume of its own, as the kubelet creates only directories that are mounted. */
function plainDirectories(pool: PoolSpec): { readonly name: string; readonly path: string }[] {
  const { directories, spares = [] } = pool.drives;
  if (directories?.mountCheck !== 'Directory') return [];
  return [...directories.names, ...spares].map((name, index) => ({ name: `drive-${index}`, path: `${directories.parent}/${name}` }));
}

function driveMounts(pool: PoolSpec): V1VolumeMount[] {
  if (pool.drives.devices !== undefined) return [{ name: 'dev', mountPath: '/dev' }];
  const { directories } = pool.drives;
  if (directories === undefined) return [];
  const folders = plainDirectories(pool).map(({ name, path }) => ({ name, mountPath: path }));
  return [{ name: 'drives', mountPath: directories.parent, mountPropagation: 'HostToContainer' }, ...folders];
}

/** Where the operator's chart installs its seccomp profile, relative to the kubelet's seccomp directory. */
const OUR_PROFILE = 'openlake/node.json';

/** The default seccomp profiles of container runtimes block io_uring. */
function seccompProfile({ pod, io }: ClusterSpec): V1SeccompProfile {
  const type = pod.seccompProfile ?? (io.engine === 'Poll' ? 'RuntimeDefault' : 'Unconfined');
  return type === 'Localhost' ? { type, localhostProfile: pod.localhostProfile ?? OUR_PROFILE } : { type };
}

type Quantities = Readonly<Record<string, string | number>>;

/** Memory for the control plane, and for connections in the kernel. */
export const OVERHEAD_MEBIBYTES = 512;

/** The memory that a storage pod may use. */
export function podMebibytes(io: ClusterSpec['io']): number {
  return Math.ceil(parseBytes(io.memory) / 2 ** 20) + OVERHEAD_MEBIBYTES;
}

/** CPU time is shared in proportion to requests. Without one, a node is starved by a busy job. */
const DEFAULT_CPU_REQUEST = '1';

/** The user's resources, plus default CPU and memory requests and the RDMA devices. */
function resourcesOf(input: DesiredInput, pool: PoolSpec): { requests: Record<string, string>; limits?: Record<string, string> } {
  const { pod, io, transport } = input.cluster.spec;
  const memory = `${podMebibytes(io)}Mi`;
  const omitted = input.omittedResources?.[pool.name] ?? [];
  const names = (input.rdmaResources?.[pool.name] ?? []).filter((name) => !omitted.includes(name));
  const devices = Object.fromEntries(names.map((name) => [name, String(transport.rdma.count)]));
  // If a resource has only a limit, Kubernetes uses it as the request too.
  const limited = pod.resources?.limits ?? {};
  const least = {
    ...(limited['cpu'] === undefined ? { cpu: DEFAULT_CPU_REQUEST } : {}),
    ...(limited['memory'] === undefined ? { memory } : {}),
  };
  const requests = { ...least, ...asText(pod.resources?.requests ?? {}), ...devices };
  const limits = { ...asText(limited), ...devices };
  return Object.keys(limits).length === 0 ? { requests } : { requests, limits };
}

function asText(amounts: Quantities): Record<string, string> {
  return Object.fromEntries(Object.entries(amounts).map(([name, amount]) => [name, String(amount)]));
}
