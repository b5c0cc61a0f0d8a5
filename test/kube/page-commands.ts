/** Runs the commands of a page of the manual against a test cluster, with the kubectl plugin, and gives the cluster a load. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import { toolPath } from '../provision/kubernetes.mjs';
import type { KubeCluster } from './kube-cluster.ts';
import { root } from './shared.ts';
import { createLoad, type VerifiedLoad } from './verified-load.ts';

/** `NAMESPACE` and `CLUSTER` are always set. */
export function runScript({ plane, namespace }: KubeCluster, script: string, variables: Record<string, string>): Promise<Finished> {
  const plugin = join(plane.folder, 'plugins/kubectl-openlake');
  if (!existsSync(plugin)) {
    mkdirSync(dirname(plugin), { recursive: true });
    symlinkSync(join(root, 'operator/cli/kubectl-openlake.mjs'), plugin);
  }
  return runProgram('bash', {
    args: ['--norc', '-euo', 'pipefail', '-c', script],
    env: {
      PATH: [dirname(plugin), dirname(toolPath('kubectl')), dirname(process.execPath), process.env['PATH']].join(':'),
      KUBECONFIG: plane.adminKubeconfig,
      HOME: plane.folder,
      NAMESPACE: namespace,
      CLUSTER: 'minimal',
      ...variables,
    },
  });
}

/** Creates a bucket and starts a load on it. */
export async function startLoad(cluster: KubeCluster, endpoint: string): Promise<VerifiedLoad> {
  const { accessKey = '', secretKey = '' } = await cluster.secret('minimal-root');
  const credentials = { accessKey, secretKey };
  const made = await cluster.aws({ endpoint, credentials }, 's3', 'mb', 's3://bucket');
  assert.equal(made.code, 0, made.stderr);
  const load = createLoad('bucket', credentials);
  load.start(endpoint);
  return load;
}
