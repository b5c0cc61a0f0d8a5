/** A control plane with seven nodes, on which a GitOps tool installs OpenLake by the commands of docs/operating/gitops.md. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Document, parseAllDocuments } from 'yaml';
import { runProgram } from '../cluster/cluster.ts';
import { commandsOf } from '../cluster/users-page.ts';
import { startControlPlane } from '../kube/control-plane.ts';
import { GPU_AND_RDMA } from '../kube/fake-node.ts';
import { root } from '../kube/helm.ts';
import { type KubeCluster, startKubeCluster } from '../kube/kube-cluster.ts';
import { logTail } from '../kube/service.ts';
import { toolPath } from '../provision/kubernetes.mjs';
import { waitUntil } from '../support/wait.ts';
import { startHosting } from './hosting.ts';
import type { Part, Report, Tool } from './tools.ts';

const REFRESH_MS = 30_000;

export type Installation = AsyncDisposable & {
  readonly machines: KubeCluster;
  /** Changes the YAML documents of a file in the work tree. */
  readonly edit: (file: string, change: (documents: Document[]) => unknown) => void;
  /** Copies a file of the work tree, with words replaced in its path and its text. */
  readonly copy: (file: string, replaced: Readonly<Record<string, string>>) => void;
  /** Runs Git without telling the tool. */
  readonly git: (...words: readonly string[]) => string;
  /** Runs Git, and tells the tool of the new commit. */
  readonly push: (...words: readonly string[]) => Promise<void>;
  /** Waits until the tool reports this for the newest commit. Returns all that it has reported meanwhile. */
  readonly waitFor: (part: Part, health: Report['health']) => Promise<readonly Report[]>;
};

export async function install(tool: Tool): Promise<Installation> {
  await using started = new AsyncDisposableStack();
  const plane = started.use(await startControlPlane());
  const nodes = Array.from({ length: 7 }, () => ({ labels: GPU_AND_RDMA }));
  const machines = started.use(await startKubeCluster(plane, { nodes, drives: ['/mnt/openlake/d0'] }));
  const { env, git, tree } = started.use(await startHosting(plane.folder));
  const services = await tool.start(plane, env);
  for (const service of services) started.defer(() => service.stop('SIGKILL'));
  const applied = await runProgram('sh', {
    args: ['-ec', `cd "$0"\n${commandsOf(tool.name, 'docs/operating/gitops.md')}`, root],
    env: { KUBECONFIG: plane.adminKubeconfig, HOME: plane.folder, PATH: `${dirname(toolPath('kubectl'))}:${process.env['PATH']}` },
  });
  assert.equal(applied.code, 0, applied.stderr);

  const explain = async (seen: readonly Report[]): Promise<string> => {
    const objects = await plane.kubectl('get', '--all-namespaces', '--output=wide', 'pods,olc,olb,olu');
    const logs = services.map((service) => `${service.name}:\n${logTail(service, 8)}`);
    return [...seen.map((report) => JSON.stringify(report)), objects.stdout, ...logs].join('\n');
  };
  const running = started.move();
  return {
    machines,
    edit: (file, change) => {
      const documents: Document[] = parseAllDocuments(readFileSync(join(tree, file), 'utf8'));
      change(documents);
      writeFileSync(join(tree, file), documents.join(''));
    },
    copy: (file, replaced) => {
      const replace = (text: string): string => Object.entries(replaced).reduce((done, [from, to]) => done.replaceAll(from, to), text);
      writeFileSync(join(tree, replace(file)), replace(readFileSync(join(tree, file), 'utf8')));
    },
    git,
    push: async (...words) => {
      git(...words);
      await tool.notify(plane);
    },
    waitFor: async (part, health) => {
      const revision = git('rev-parse', 'HEAD');
      const seen: Report[] = [];
      let notifiedMs = performance.now();
      const isThere = async (): Promise<boolean> => {
        // Argo CD reports a CRD that it saw before it was established as Degraded, until it is asked to refresh.
        if (performance.now() - notifiedMs > REFRESH_MS) {
          await tool.notify(plane);
          notifiedMs = performance.now();
        }
        for (const service of services) assert.equal(service.ended(), undefined, logTail(service));
        const report = await tool.report(plane, part);
        if (JSON.stringify(report) !== JSON.stringify(seen.at(-1))) seen.push(report);
        return report.revision === revision && report.health === health;
      };
      await waitUntil(`${tool.name} to report ${part} as ${health}`, isThere, () => explain(seen));
      return seen.filter((report) => report.revision === revision);
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
