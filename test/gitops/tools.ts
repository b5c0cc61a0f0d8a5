/** The real controllers of Argo CD and Flux as processes, and what each says about a part of the examples. */
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { ControlPlane } from '../kube/control-plane.ts';
import { type Service, startService, waitForService } from '../kube/service.ts';
import { gitopsTool, redis } from '../provision/gitops-tools.mjs';
import { toolPath } from '../provision/kubernetes.mjs';
import { reservePort } from '../support/ports.ts';

export const PARTS = ['operator', 'cluster', 'teams'] as const;
export type Part = (typeof PARTS)[number];

export type Report = { readonly health: 'Healthy' | 'Progressing' | 'Failed'; readonly revision: string; readonly message: string };

export type Tool = {
  /** The section of the manual that has its commands. */
  readonly name: string;
  readonly start: (plane: ControlPlane, env: Readonly<Record<string, string>>) => Promise<readonly Service[]>;
  /** Does what a webhook of the Git server would. */
  readonly notify: (plane: ControlPlane) => Promise<unknown>;
  readonly report: (plane: ControlPlane, part: Part) => Promise<Report>;
};

const namespace = (name: string): object => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } });

const metadata = (name: string): object => ({ name, namespace: 'argocd', labels: { 'app.kubernetes.io/part-of': 'argocd' } });

async function installCrds(plane: ControlPlane, files: readonly string[]): Promise<void> {
  const options = files.flatMap((file) => ['-f', file]);
  await plane.kubectlMust('apply', '--server-side', ...options);
  await plane.waitForCrds();
}

type Application = {
  readonly status?: {
    readonly health?: { readonly status?: string };
    readonly sync?: { readonly status?: string; readonly revision?: string; readonly revisions?: readonly string[] };
    readonly operationState?: { readonly phase: string; readonly message?: string };
    readonly conditions?: unknown;
    readonly resources?: readonly { readonly status?: string; readonly requiresPruning?: boolean }[];
  };
};

export const argoCd: Tool = {
  name: 'Argo CD',
  start: async (plane, trust) => {
    const { program, sources } = gitopsTool('argocd');
    await installCrds(
      plane,
      ['application', 'appproject'].map((name) => join(sources, `manifests/crds/${name}-crd.yaml`)),
    );
    const spec = {
      sourceRepos: ['*'],
      destinations: [{ server: '*', namespace: '*' }],
      clusterResourceWhitelist: [{ group: '*', kind: '*' }],
    };
    await plane.apply(
      namespace('argocd'),
      { apiVersion: 'v1', kind: 'Secret', metadata: metadata('argocd-secret'), stringData: { 'server.secretkey': 'for tests' } },
      { apiVersion: 'argoproj.io/v1alpha1', kind: 'AppProject', metadata: metadata('default'), spec },
    );
    await plane.kubectlMust('apply', '--namespace=argocd', '-f', join(sources, 'manifests/base/config/argocd-cm.yaml'));
    const [cache, repositories, ...metrics] = await Promise.all([reservePort(), reservePort(), reservePort(), reservePort()]);
    const env = {
      ...trust,
      KUBECONFIG: plane.adminKubeconfig,
      PATH: `${dirname(toolPath('helm'))}:${process.env['PATH']}`,
      LD_LIBRARY_PATH: redis.libraries,
      ARGOCD_FAKE_IN_CLUSTER: 'true',
      ARGOCD_GPG_ENABLED: 'false',
    };
    const start = (name: string, command: string, line: string): Service =>
      startService(name, { command, args: line.split(' '), env, logFile: join(plane.folder, `${name}.log`) });
    const shared = (index: number): string => `--redis 127.0.0.1:${cache} --metrics-port ${metrics[index]}`;
    const servers = [
      start('redis', redis.program, `--bind 127.0.0.1 --port ${cache} --dir ${plane.folder}`),
      start('repo-server', program, `argocd-repo-server --address 127.0.0.1 --port ${repositories} ${shared(0)}`),
    ];
    // An Application whose first comparison fails waits minutes for the next.
    for (const server of servers)
      await waitForService(server, async () => /Ready to accept|is listening on/.test(readFileSync(server.logFile, 'utf8')) || undefined);
    const line = `argocd-application-controller --namespace argocd --repo-server 127.0.0.1:${repositories} ${shared(1)}`;
    return [...servers, start('controller', program, line)];
  },
  notify: (plane) =>
    plane.kubectlMust('-n', 'argocd', 'annotate', '--overwrite', '--all', 'application', 'argocd.argoproj.io/refresh=normal'),
  report: async (plane, part) => {
    const path = `/apis/argoproj.io/v1alpha1/namespaces/argocd/applications/openlake-${part}`;
    const { health, sync, operationState, conditions, resources = [] } = (await plane.admin.must<Application>('GET', path)).status ?? {};
    // A resource that must not be pruned leaves its Application out of sync.
    const isSynced = sync?.status !== 'Unknown' && resources.every(({ status, requiresPruning }) => status === 'Synced' || requiresPruning);
    const isDone = health?.status === 'Healthy' && isSynced && operationState?.phase === 'Succeeded';
    const hasFailed = health?.status === 'Degraded' || ['Failed', 'Error'].includes(operationState?.phase ?? '');
    return {
      health: hasFailed ? 'Failed' : isDone ? 'Healthy' : 'Progressing',
      revision: sync?.revision ?? sync?.revisions?.[0] ?? '',
      message: JSON.stringify([health, sync?.status, operationState?.phase, operationState?.message, conditions]),
    };
  },
};

type Kustomization = {
  readonly status?: {
    readonly lastAttemptedRevision?: string;
    readonly conditions?: readonly { readonly type: string; readonly status: string; readonly reason: string; readonly message: string }[];
  };
};

export const flux: Tool = {
  name: 'Flux',
  start: async (plane, trust) => {
    const storage = `127.0.0.1:${await reservePort()}`;
    const controllers = [
      [
        'source-controller',
        `--storage-path=${mkdtempSync(join(plane.folder, 'artifacts-'))}`,
        `--storage-addr=${storage}`,
        `--storage-adv-addr=${storage}`,
      ],
      ['kustomize-controller', '--requeue-dependency=2s'],
      ['helm-controller'],
    ] as const;
    const folders = controllers.map(([name]) => join(gitopsTool(name).sources, 'config/crd/bases'));
    await installCrds(
      plane,
      folders.flatMap((folder) => readdirSync(folder).map((name) => join(folder, name))),
    );
    await plane.apply(namespace('flux-system'));
    const env = { ...trust, KUBECONFIG: plane.adminKubeconfig, RUNTIME_NAMESPACE: 'flux-system' };
    return controllers.map(([name, ...own]) => {
      const args = ['--metrics-addr=0', '--health-addr=0', ...own];
      return startService(name, { command: gitopsTool(name).program, args, env, logFile: join(plane.folder, `${name}.log`) });
    });
  },
  notify: (plane) =>
    plane.kubectlMust(
      '-n',
      'flux-system',
      'annotate',
      '--overwrite',
      '--all',
      'gitrepository',
      `reconcile.fluxcd.io/requestedAt=${Date.now()}`,
    ),
  report: async (plane, part) => {
    const path = `/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/flux-system/kustomizations/openlake-${part}`;
    const { lastAttemptedRevision = '', conditions = [] } = (await plane.admin.must<Kustomization>('GET', path)).status ?? {};
    const ready = conditions.find(({ type }) => type === 'Ready');
    const hasFailed = ready?.status === 'False' && ready.reason !== 'DependencyNotReady' && ready.reason !== 'ArtifactFailed';
    return {
      health: hasFailed ? 'Failed' : ready?.status === 'True' ? 'Healthy' : 'Progressing',
      revision: lastAttemptedRevision.split(':').at(-1) ?? '',
      message: `${ready?.reason}: ${ready?.message}`,
    };
  },
};
