/** The commands of the upgrade guide stop a cluster whose nodes are too old, and the operator then starts the new release on its drives. */
import assert from 'node:assert/strict';
import { copyFileSync, cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { dataPlaneFile, installedVersion } from '../../node/runtime/installation.ts';
import { blocksOf } from '../cluster/users-page.ts';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { GPU_AND_RDMA } from './fake-node.ts';
import { FOUR_NODE_POOLS } from './four-nodes.ts';
import { allMembersServe, condition, startKubeCluster, storagePodUids } from './kube-cluster.ts';
import { runScript } from './page-commands.ts';
import { root, sharedControlPlane } from './shared.ts';

const OLD = '0.5.0';
const SPEC = { tls: PLAINTEXT, pools: FOUR_NODE_POOLS, io: { memory: '128Mi', cores: 1 } };

/** These nodes, which only report an old release. The samples in test/fixtures cover the drives of real ones. */
function writeRelease(folder: string): string {
  cpSync(join(root, 'node'), join(folder, 'node'), { recursive: true });
  mkdirSync(join(folder, 'native'));
  copyFileSync(dataPlaneFile(), join(folder, 'native/openlake.node'));
  // Where a pod has the checkout.
  symlinkSync('/opt/app/node_modules', join(folder, 'node_modules'));
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ type: 'module', version: OLD }));
  return folder;
}

test('old pods keep running and guarded until their DaemonSets are deleted, and the new ones have the buckets', async () => {
  const plane = await sharedControlPlane();
  await using cluster = await startKubeCluster(plane, {
    nodes: Array.from({ length: 4 }, () => ({ labels: GPU_AND_RDMA })),
    drives: ['/mnt/openlake/d0'],
    releases: { [OLD]: writeRelease(join(plane.folder, 'old-release')) },
  });
  const kubectl = (...args: readonly string[]): Promise<string> => plane.kubectlMust('--namespace', cluster.namespace, ...args);
  await cluster.startOperator();
  await cluster.apply({ ...SPEC, version: OLD });
  await cluster.waitFor('old nodes to serve', (seen) => allMembersServe(seen) && condition(seen, 'Stalled').reason === 'UpgradeRequired');
  await using service = await cluster.proxy('minimal');
  await cluster.waitUntil('the endpoints of the Service', () => service.endpoints().length === 4);
  const { accessKey = '', secretKey = '' } = await cluster.secret('minimal-root');
  const access = { endpoint: service.url, credentials: { accessKey, secretKey } };
  assert.equal((await cluster.aws(access, 's3', 'mb', 's3://kept')).code, 0);

  const generations = (): Promise<string> => kubectl('get', 'daemonsets,deployments,poddisruptionbudgets', '-o', 'jsonpath={..generation}');
  const before = [storagePodUids(cluster), await generations()];
  const version = installedVersion();
  await cluster.apply({ ...SPEC, version });
  await cluster.waitFor('the new version to be seen', (seen) => seen.version?.target === version);
  assert.deepEqual([storagePodUids(cluster), await generations()], before);

  const [commands = ''] = blocksOf('Older releases', 'docs/operating/upgrading.md');
  const [deletion = ''] = commands.trim().split('\n');
  const stopped = await runScript(cluster, deletion.replace('-n openlake', '-n "$NAMESPACE"').replace('=lake', '="$CLUSTER"'), {});
  assert.equal(stopped.code, 0, stopped.stderr);
  const status = await cluster.waitFor('new nodes to serve', (seen) => seen.version?.current === version && allMembersServe(seen));
  assert.notEqual(condition(status, 'Stalled').reason, 'UpgradeRequired');
  await cluster.waitUntil('the bucket to be listed', async () => (await cluster.aws(access, 's3', 'ls')).stdout.includes('kept'));
});
