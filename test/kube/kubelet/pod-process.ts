/** Runs the container of a pod as a process, with its command, environment, user and capabilities, and its probes. */
import path from 'node:path';
import type { V1Container, V1Pod, V1Probe } from '@kubernetes/client-node';
import { dataPlaneFile } from '../../../node/runtime/installation.ts';
import { expand, type LocalPod, mapPath } from '../../../operator/local/pods/pod.ts';
import { type HttpProbe, httpProbe } from '../../../operator/local/process/probe.ts';
import { bindsOf, inMountNamespace, type PodFolders, type VolumeSources } from './pod-mounts.ts';
import { type CommandLine, inNetworkOf } from './pod-network.ts';

export type ProcessHost = {
  readonly address: string;
  /** The process that holds its network namespace. */
  readonly networkHolder: number;
  readonly folders: PodFolders;
  /** Takes the place of /app in the image. */
  readonly applicationRoot: string;
  /** A built release that takes its place instead, with its own data plane. */
  readonly release: string | undefined;
  /** The command of containers that name none. */
  readonly entrypoint: readonly string[];
  /** Variables that a kubelet sets in every container, for the API server's Service. */
  readonly env: Readonly<Record<string, string>>;
  readonly sources: VolumeSources;
};

/** Where containers find /app. Other users than root may have no access to a checkout. */
const APPLICATION = '/opt/app';
/** The checkout stays mounted beside another release, because it has Node.js. */
const RELEASE = '/opt/release';
/** The user of our images. */
const IMAGE_USER = 65532;

/** The process for the first container of a pod. Throws if it needs something that a process can't have. */
export async function podProcess(pod: V1Pod, host: ProcessHost): Promise<LocalPod> {
  const container = onlyContainer(pod);
  const inContainer = (file: string): string => mapPath(file, [{ inside: host.applicationRoot, outside: APPLICATION, secret: undefined }]);
  const [app, dataPlane] =
    host.release === undefined ? [APPLICATION, inContainer(dataPlaneFile())] : [RELEASE, `${RELEASE}/native/openlake.node`];
  const env = { OPENLAKE_DATA_PLANE: dataPlane, ...host.env, ...(await environment(pod, container, host)) };
  const application = [{ inside: '/app', outside: app, secret: undefined }];
  const words = [...(container.command ?? host.entrypoint), ...(container.args ?? [])].map((word) =>
    mapPath(expand(word, env), application),
  );
  const [command, ...args] = words;
  if (command === undefined) throw new Error(`container ${container.name} names no command, and its image has none here`);
  const program = asUser(pod, container, { file: command === 'node' ? inContainer(process.execPath) : command, args });
  const binds = [
    { inside: APPLICATION, outside: host.applicationRoot, readOnly: true },
    ...(host.release === undefined ? [] : [{ inside: RELEASE, outside: host.release, readOnly: true }]),
    ...bindsOf(pod, container, host.folders),
  ];
  const mounted = inNetworkOf(host.networkHolder, inMountNamespace(program, { binds, overlay: path.join(host.folders.pod, 'overlay') }));
  return {
    name: pod.metadata?.name ?? '',
    command: mounted.file,
    args: [...mounted.args],
    env,
    logFile: path.join(host.folders.pod, 'log'),
    graceMs: (pod.spec?.terminationGracePeriodSeconds ?? 30) * 1000,
    ...probesOf(container, host.address),
    mounts: [],
  };
}

/**
 * The command line that runs a program as the pod's user, with its capabilities, of which other users than root have none. The program is
 * killed when this process ends. That is set here, as the kernel forgets it when the user changes.
 */
function asUser(pod: V1Pod, container: V1Container, { file, args }: CommandLine): CommandLine {
  const [shared, own] = [pod.spec?.securityContext, container.securityContext];
  const user = own?.runAsUser ?? shared?.runAsUser ?? IMAGE_USER;
  const group = own?.runAsGroup ?? shared?.runAsGroup ?? (user === IMAGE_USER ? IMAGE_USER : 0);
  const { drop = [], add = [] } = own?.capabilities ?? {};
  const granted = ['-all', ...add.map((name) => `+${name.toLowerCase()}`)].join(',');
  const words = [
    `--reuid=${user}`,
    `--regid=${group}`,
    ...(shared?.fsGroup === undefined ? ['--clear-groups'] : [`--groups=${shared.fsGroup}`]),
    // As under a container runtime, the start fails if this machine lacks one of them. The bounding set alone would ignore that.
    ...(drop.includes('ALL') ? [`--inh-caps=${granted}`, `--bounding-set=${granted}`] : []),
    ...(own?.allowPrivilegeEscalation === false ? ['--no-new-privs'] : []),
    '--pdeathsig=KILL',
  ];
  return { file: 'setpriv', args: [...words, '--', file, ...args] };
}

export function isOfJob(pod: V1Pod): boolean {
  return pod.metadata?.ownerReferences?.some(({ kind }) => kind === 'Job') === true;
}

/** The only container of a pod. */
export function onlyContainer(pod: V1Pod): V1Container {
  const [container, ...others] = pod.spec?.containers ?? [];
  if (container === undefined || others.length > 0 || (pod.spec?.initContainers ?? []).length > 0)
    throw new Error(`pod ${pod.metadata?.name} has other than one container`);
  return container;
}

/** The probes of a container. Without a liveness probe, it is alive as long as its process runs. */
export function probesOf(container: V1Container, address: string): Pick<LocalPod, 'startupProbe' | 'livenessProbe' | 'readinessProbe'> {
  const at = (probe: V1Probe): HttpProbe => {
    const port = probe.httpGet?.port;
    const number = typeof port === 'string' ? container.ports?.find(({ name }) => name === port)?.containerPort : port;
    if (probe.httpGet?.path === undefined || number === undefined)
      throw new Error(`container ${container.name} has a probe that is not HTTP`);
    const { periodSeconds, timeoutSeconds, failureThreshold } = probe;
    return httpProbe({ httpGet: { ...probe.httpGet, port: number }, periodSeconds, timeoutSeconds, failureThreshold } as V1Probe, address);
  };
  const readiness = container.readinessProbe ?? container.livenessProbe;
  if (readiness === undefined) throw new Error(`container ${container.name} has neither a readiness nor a liveness probe`);
  const readinessProbe = at(readiness);
  const livenessProbe =
    container.livenessProbe === undefined ? { ...readinessProbe, failureThreshold: Infinity } : at(container.livenessProbe);
  return {
    readinessProbe,
    livenessProbe,
    startupProbe: container.startupProbe === undefined ? { ...livenessProbe, failureThreshold: Infinity } : at(container.startupProbe),
  };
}

async function environment(pod: V1Pod, container: V1Container, host: ProcessHost): Promise<Record<string, string>> {
  const env: Record<string, string> = {};
  for (const { name, value, valueFrom } of container.env ?? []) {
    if (valueFrom?.fieldRef !== undefined) env[name] = field(pod, valueFrom.fieldRef.fieldPath, host.address);
    else if (valueFrom?.secretKeyRef !== undefined) {
      const { name: secret = '', key } = valueFrom.secretKeyRef;
      env[name] = (await host.sources.read('secrets', secret))?.get(key)?.toString() ?? '';
    } else env[name] = expand(value ?? '', env);
  }
  return env;
}

function field(pod: V1Pod, fieldPath: string, address: string): string {
  const fields: Readonly<Record<string, string | undefined>> = {
    'spec.nodeName': pod.spec?.nodeName,
    'metadata.name': pod.metadata?.name,
    'metadata.namespace': pod.metadata?.namespace,
    'metadata.uid': pod.metadata?.uid,
    'spec.serviceAccountName': pod.spec?.serviceAccountName,
    'status.podIP': address,
    'status.hostIP': address,
  };
  const found = fields[fieldPath];
  if (found === undefined) throw new Error(`the field ${fieldPath} is not known here`);
  return found;
}
