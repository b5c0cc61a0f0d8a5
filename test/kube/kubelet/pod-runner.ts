/**
 * Takes the place of kubelets: it runs the pods that the real controllers and scheduler put on our nodes as local processes, and reports
 * their status.
 *
 * A container runs in a mount namespace, with the probes and the restart policy of operator/local. Mounted Secrets are updated when the
 * pod's object changes, or after 60 to 90 s. A deleted pod gets SIGTERM and its grace period, and is then removed from the API server.
 */
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1ConfigMap, V1Pod, V1Secret } from '@kubernetes/client-node';
import { messageOf } from '../../../node/text/message-of.ts';
import { SupervisedPod } from '../../../operator/local/pods/supervised-pod.ts';
import { follow } from '../api-client.ts';
import type { ControlPlane } from '../control-plane.ts';
import type { FakeNode } from '../fake-node.ts';
import { makeVolumes, type PodFolders, VolumeNotReady, type VolumeSources } from './pod-mounts.ts';
import type { PodNetwork } from './pod-network.ts';
import { isOfJob, podProcess } from './pod-process.ts';
import { type ContainerView, podStatus } from './pod-status.ts';

export type PodRunner = AsyncDisposable & {
  /** The running pods, by `namespace/name`. */
  readonly pods: () => readonly RunningPod[];
  /** The pod on a node with this label app.kubernetes.io/name. Throws if there is none. */
  readonly podOn: (nodeName: string, application?: string) => RunningPod;
  /** The folder that takes the place of a path on the node. */
  readonly hostFolder: (nodeName: string, hostPath: string) => string;
};

export type RunningPod = {
  readonly namespace: string;
  readonly name: string;
  readonly nodeName: string;
  readonly uid: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly image: string;
  readonly pid: number | undefined;
  /** Whether its readiness probe succeeds. */
  readonly ready: boolean;
  readonly log: () => string;
  /** Sends a signal to the process, which is restarted if it ends. */
  readonly kill: (signal?: NodeJS.Signals) => void;
  /** Stops the process until `start`, as if the machine were off. */
  readonly hold: () => Promise<void>;
  readonly start: () => void;
};

type Entry = {
  pod: V1Pod;
  readonly folders: PodFolders;
  readonly address: string;
  process: SupervisedPod | undefined;
  startedAt: string | undefined;
  waiting: string;
  /** The last Event about it. */
  warning: string;
  ending: boolean;
  reported: string;
  reporting: boolean;
  /** When its volumes are updated, even if its object did not change. */
  lookAtMs: number;
};

export type RunnerOptions = {
  readonly nodes: readonly FakeNode[];
  /** Takes the place of /app in images. */
  readonly applicationRoot: string;
  /** The folders of other releases, by the tag of their images. */
  readonly releases?: Readonly<Record<string, string>> | undefined;
  /** The command of containers that name none. */
  readonly entrypoint?: readonly string[];
  /** Whether the image of a pod can't be pulled. One named no-such-image never can. */
  readonly isImageMissing?: ((pod: V1Pod) => boolean) | undefined;
  readonly network: PodNetwork;
};

/** The kubelet's syncFrequency, to which it adds up to half of it at random. */
const nextLookMs = (): number => performance.now() + 60_000 * (1 + Math.random() / 2);

/** Runs the pods of these nodes until it is disposed of. */
export function startPodRunner(plane: ControlPlane, options: RunnerOptions): PodRunner {
  const { admin } = plane;
  const { network } = options;
  const entries = new Map<string, Entry>();
  const nodeFolder = (name: string): string => path.join(plane.folder, 'nodes', name);
  const { apiServer } = network;
  const port = String(apiServer.port);
  const env = { KUBERNETES_SERVICE_HOST: apiServer.host, KUBERNETES_SERVICE_PORT: port, KUBERNETES_SERVICE_PORT_HTTPS: port };
  const ended = new AbortController();
  let pods = 0;

  const report = async (entry: Entry): Promise<void> => {
    if (entry.reporting) return;
    entry.reporting = true;
    try {
      for (;;) {
        const now = new Date().toISOString().replace(/\.\d+Z$/, 'Z');
        const status = podStatus(entry.pod, {
          container: viewOf(entry),
          waiting: entry.waiting,
          terminationMessage: terminationMessage(entry),
          address: entry.address,
          now,
        });
        const text = JSON.stringify(status).replace(/"lastTransitionTime":"[^"]*"/g, '');
        if (text === entry.reported) return;
        const { metadata } = entry.pod;
        const target = `/api/v1/namespaces/${metadata?.namespace}/pods/${metadata?.name}/status`;
        const patch = { metadata: { uid: metadata?.uid }, status };
        const answer = await admin.request('PATCH', target, { type: 'merge-patch', body: patch });
        // The pod is gone, or another one has its name.
        if (answer.status === 404 || answer.status === 409) return;
        if (answer.status < 300) entry.reported = text;
        else if (answer.status === 422) throw new Error(`status of pod ${metadata?.name} refused: ${answer.message}`);
        else return;
      }
    } catch (error) {
      // The API server is unavailable, and the next round tries again. A refused status would be a mistake in this file.
      if (String(error).includes('refused:')) console.error(error);
    } finally {
      entry.reporting = false;
    }
  };

  const sourcesFor = (pod: V1Pod): VolumeSources => ({
    read: async (kind, name) => {
      const answer = await admin.request<V1Secret | V1ConfigMap>('GET', `/api/v1/namespaces/${pod.metadata?.namespace}/${kind}/${name}`);
      if (answer.status === 404) return undefined;
      if (answer.status >= 300) throw new Error(`reading ${kind} ${name} answers ${answer.status}`);
      const data = Object.entries(answer.body.data ?? {});
      return new Map(data.map(([key, value]) => [key, Buffer.from(value, kind === 'secrets' ? 'base64' : 'utf8')]));
    },
    token: async (audience) => {
      const account = `/api/v1/namespaces/${pod.metadata?.namespace}/serviceaccounts/${pod.spec?.serviceAccountName ?? 'default'}/token`;
      const request = {
        apiVersion: 'authentication.k8s.io/v1',
        kind: 'TokenRequest',
        spec: { expirationSeconds: 7200, audiences: audience === undefined ? [] : [audience] },
      };
      return (await admin.must<{ status: { token: string } }>('POST', account, { body: request })).status.token;
    },
  });

  /** Writes an Event about a pod, but the same message only once. */
  const warn = async (entry: Entry, event: { readonly reason: string; readonly message: string }): Promise<void> => {
    if (entry.warning === event.message) return;
    entry.warning = event.message;
    const { namespace, name, uid } = entry.pod.metadata ?? {};
    const now = new Date().toISOString().replace(/\.\d+Z$/, 'Z');
    const body = {
      metadata: { generateName: `${name}.`, namespace },
      involvedObject: { apiVersion: 'v1', kind: 'Pod', namespace, name, uid },
      source: { component: 'kubelet' },
      type: 'Warning',
      firstTimestamp: now,
      lastTimestamp: now,
      count: 1,
      ...event,
    };
    await admin.request('POST', `/api/v1/namespaces/${namespace}/events`, { body }).catch(() => undefined);
  };

  const begin = async (entry: Entry): Promise<void> => {
    while (!entry.ending && !ended.signal.aborted) {
      try {
        const image = entry.pod.spec?.containers[0]?.image ?? '';
        if (image.includes('no-such-image') || options.isImageMissing?.(entry.pod) === true)
          throw new Error(`Back-off pulling image "${image}": not found`);
        const volumes = { folders: entry.folders, sources: sourcesFor(entry.pod) };
        await makeVolumes(entry.pod, volumes);
        const host = {
          address: entry.address,
          networkHolder: await network.holder(entry.address),
          folders: entry.folders,
          applicationRoot: options.applicationRoot,
          release: options.releases?.[image.slice(image.lastIndexOf(':') + 1)],
          entrypoint: options.entrypoint ?? [],
          env,
          sources: sourcesFor(entry.pod),
        };
        const local = await podProcess(entry.pod, host);
        if (entry.ending || ended.signal.aborted) return;
        entry.process = new SupervisedPod(local, (event) => {
          if (event.kind === 'starting') entry.startedAt = new Date().toISOString().replace(/\.\d+Z$/, 'Z');
          void report(entry);
        });
        entry.process.start();
        // The Secret may have changed before the process ran. From here on, changes find the process.
        await makeVolumes(entry.pod, volumes).catch(() => undefined);
        entry.waiting = '';
        void report(entry);
        return;
      } catch (error) {
        if (error instanceof VolumeNotReady) void warn(entry, { reason: 'FailedMount', message: error.message });
        else entry.waiting = messageOf(error);
        void report(entry);
        await sleep(300);
      }
    }
  };

  /** Stops the pod within its grace period, and removes it from the API server. */
  const end = async (entry: Entry): Promise<void> => {
    if (entry.ending) return;
    entry.ending = true;
    await entry.process?.stop('SIGTERM');
    const { namespace, name, uid } = entry.pod.metadata ?? {};
    const body = { gracePeriodSeconds: 0, preconditions: { uid } };
    while (!ended.signal.aborted) {
      const answer = await admin.request('DELETE', `/api/v1/namespaces/${namespace}/pods/${name}`, { body }).catch(() => undefined);
      if (answer !== undefined && (answer.status < 300 || answer.status === 404 || answer.status === 409)) return;
      await sleep(300);
    }
  };

  /** Updates the volumes of a running pod. */
  const refreshVolumes = (entry: Entry): void => {
    entry.lookAtMs = nextLookMs();
    if (entry.process === undefined || entry.ending) return;
    void makeVolumes(entry.pod, { folders: entry.folders, sources: sourcesFor(entry.pod) }).catch(() => undefined);
  };

  const onPods = (objects: ReadonlyMap<string, V1Pod>): void => {
    const uids = new Set<string>();
    for (const pod of objects.values()) {
      const uid = pod.metadata?.uid ?? '';
      const node = options.nodes.find((candidate) => candidate.name === pod.spec?.nodeName);
      if (node === undefined || isOfJob(pod)) continue;
      uids.add(uid);
      let entry = entries.get(uid);
      if (entry === undefined) {
        const folders = { pod: path.join(nodeFolder(node.name), 'pods', uid), host: path.join(nodeFolder(node.name), 'host') };
        mkdirSync(folders.pod, { recursive: true });
        pods += 1;
        entry = {
          pod,
          folders,
          address: pod.spec?.hostNetwork === true ? node.address : podAddress(node.address, pods),
          process: undefined,
          startedAt: undefined,
          waiting: '',
          warning: '',
          ending: false,
          reported: '',
          reporting: false,
          lookAtMs: nextLookMs(),
        };
        entries.set(uid, entry);
        if (pod.metadata?.deletionTimestamp === undefined) void begin(entry);
      }
      const isChanged = noticedParts(pod) !== noticedParts(entry.pod);
      entry.pod = pod;
      if (isChanged) refreshVolumes(entry);
      if (pod.metadata?.deletionTimestamp !== undefined) void end(entry);
    }
    for (const [uid, entry] of entries) {
      if (uids.has(uid)) continue;
      entries.delete(uid);
      entry.ending = true;
      void entry.process?.stop('SIGKILL');
    }
  };

  const watch = follow<V1Pod>(admin, { path: '/api/v1/pods', onChange: onPods });
  // Repeated, as a phase can change without an event, and the API server may have been unavailable.
  const timer = setInterval(() => {
    for (const entry of entries.values()) {
      if (entry.ending) continue;
      void report(entry);
      if (performance.now() > entry.lookAtMs) refreshVolumes(entry);
    }
  }, 300);

  const handle = (entry: Entry): RunningPod => ({
    namespace: entry.pod.metadata?.namespace ?? '',
    name: entry.pod.metadata?.name ?? '',
    nodeName: entry.pod.spec?.nodeName ?? '',
    uid: entry.pod.metadata?.uid ?? '',
    labels: entry.pod.metadata?.labels ?? {},
    image: entry.pod.spec?.containers[0]?.image ?? '',
    pid: entry.process?.state.process?.pid,
    ready: viewOf(entry)?.ready ?? false,
    log: () => readFileSync(path.join(entry.folders.pod, 'log'), 'utf8'),
    kill: (signal = 'SIGKILL') => {
      const pid = entry.process?.state.process?.pid;
      if (pid !== undefined) process.kill(pid, signal);
    },
    hold: async () => {
      await entry.process?.stop('SIGKILL');
      await report(entry);
    },
    start: () => entry.process?.start(),
  });
  return {
    pods: () => [...entries.values()].map(handle),
    podOn: (nodeName, application = 'openlake') => {
      const found = [...entries.values()].find(
        ({ pod, ending }) => !ending && pod.spec?.nodeName === nodeName && pod.metadata?.labels?.['app.kubernetes.io/name'] === application,
      );
      if (found === undefined) throw new Error(`no pod of ${application} runs on ${nodeName}`);
      return handle(found);
    },
    hostFolder: (nodeName, hostPath) => path.join(nodeFolder(nodeName), 'host', hostPath),
    [Symbol.asyncDispose]: async () => {
      ended.abort();
      clearInterval(timer);
      watch[Symbol.dispose]();
      const left = [...entries.values()];
      entries.clear();
      await Promise.all(left.map(async (entry) => entry.process?.stop('SIGKILL')));
    },
  };
}

/** The parts of a pod's object whose change makes a kubelet look at it. The status is none of them. */
function noticedParts({ metadata, spec }: V1Pod): string {
  return JSON.stringify([metadata?.annotations, metadata?.labels, spec]);
}

/** An address for a pod that does not use the host's network. Pods get the upper part of a node's addresses. */
function podAddress(nodeAddress: string, number: number): string {
  return `${nodeAddress.split('.').slice(0, 3).join('.')}.${100 + (number % 150)}`;
}

/** The end of the log of a failed container, if its pod asks for it as termination message. */
function terminationMessage(entry: Entry): string {
  if (entry.pod.spec?.containers[0]?.terminationMessagePolicy !== 'FallbackToLogsOnError' || viewOf(entry)?.lastExit === undefined)
    return '';
  const file = path.join(entry.folders.pod, 'log');
  return existsSync(file) ? readFileSync(file, 'utf8').slice(-2048) : '';
}

function viewOf(entry: Entry): ContainerView | undefined {
  return entry.process === undefined ? undefined : { ...entry.process.state, startedAt: entry.startedAt };
}
