/** Takes the place of kubelets for the pods of Jobs, which pod-runner.ts leaves alone: runs each once as a process, and reports how it ended. */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Pod, V1Secret } from '@kubernetes/client-node';
import { decodeData } from '../../../operator/kube/secret-data.ts';
import { type Finished, runProgram } from '../../cluster/cluster.ts';
import { follow } from '../api-client.ts';
import type { ControlPlane } from '../control-plane.ts';
import { bindsOf, inMountNamespace, makeVolumes, type VolumeSources } from './pod-mounts.ts';
import { isOfJob, onlyContainer } from './pod-process.ts';

export type JobRunner = AsyncDisposable & {
  /** Of the pods that have ended, in this order. */
  readonly outcomes: readonly (Finished & { readonly env: Readonly<Record<string, string>> })[];
};

export type JobImage = {
  /** The variables of every image, such as PATH. */
  readonly env: Readonly<Record<string, string>>;
  /** The content of /etc/hosts, which takes the place of the cluster's DNS. */
  readonly hosts: string;
};

export function startJobRunner(plane: ControlPlane, image: JobImage): JobRunner {
  const outcomes: JobRunner['outcomes'][number][] = [];
  const runs = new Map<string, Promise<void>>();
  const ended = new AbortController();

  const run = async (pod: V1Pod): Promise<void> => {
    const { namespace, name, uid = '' } = pod.metadata ?? {};
    const container = onlyContainer(pod);
    const secret = async (secretName = ''): Promise<Readonly<Record<string, string>> | undefined> => {
      const { status, body } = await plane.admin.request<V1Secret>('GET', `/api/v1/namespaces/${namespace}/secrets/${secretName}`);
      return status === 200 ? decodeData(body.data) : undefined;
    };
    const env = { ...image.env };
    for (const { secretRef } of container.envFrom ?? []) {
      while ((await secret(secretRef?.name)) === undefined) await sleep(300, undefined, { signal: ended.signal });
      Object.assign(env, await secret(secretRef?.name));
    }
    for (const { name: variable, value, valueFrom } of container.env ?? []) {
      const reference = valueFrom?.secretKeyRef;
      const found = reference === undefined ? value : (await secret(reference.name))?.[reference.key];
      if (found !== undefined) env[variable] = found;
      else if (reference?.optional !== true) throw new Error(`pod ${name} has no value for ${variable}`);
    }
    const sources: VolumeSources = {
      read: async (_, source) => new Map(Object.entries((await secret(source)) ?? {}).map(([key, text]) => [key, Buffer.from(text)])),
      token: async () => '',
    };
    const folder = path.join(plane.folder, 'jobs', uid);
    const [folders, hosts] = [{ pod: folder, host: folder }, path.join(folder, 'hosts')];
    mkdirSync(folder, { recursive: true });
    writeFileSync(hosts, image.hosts);
    await makeVolumes(pod, { folders, sources });
    const words = [...(container.command ?? []), ...(container.args ?? [])];
    const { file, args } = inMountNamespace(
      { file: 'sh', args: ['-ec', 'mount --bind "$0" /etc/hosts; exec "$@"', hosts, ...words] },
      { binds: bindsOf(pod, container, folders), overlay: path.join(folder, 'overlay') },
    );
    const finished = await runProgram(file, { args, env });
    outcomes.push({ ...finished, env });
    const body = { status: { phase: finished.code === 0 ? 'Succeeded' : 'Failed' } };
    await plane.admin.request('PATCH', `/api/v1/namespaces/${namespace}/pods/${name}/status`, { type: 'merge-patch', body });
  };

  const report = (error: unknown): void => {
    if (!ended.signal.aborted) outcomes.push({ code: 1, stdout: '', stderr: String(error), env: {} });
  };
  const watch = follow<V1Pod>(plane.admin, {
    path: '/api/v1/pods',
    onChange: (pods) => {
      for (const pod of pods.values()) {
        const uid = pod.metadata?.uid ?? '';
        if (isOfJob(pod) && pod.spec?.nodeName !== undefined && !runs.has(uid)) runs.set(uid, run(pod).catch(report));
      }
    },
  });
  return {
    outcomes,
    [Symbol.asyncDispose]: async () => {
      watch[Symbol.dispose]();
      ended.abort();
      await Promise.all(runs.values());
    },
  };
}
