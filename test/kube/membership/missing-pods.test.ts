/** The status says why pods are missing, also if Kubernetes reports it only in Events. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClusterStatus } from '../../../operator/api/status.ts';
import { startKubeCluster } from '../kube-cluster.ts';
import { sharedControlPlane } from '../shared.ts';

const spec = (mountCheck: 'Strict' | 'Directory'): object => ({
  version: '0.6.0',
  pools: [
    {
      name: 'p0',
      nodes: { count: 2, gpu: 'Ignore', rdma: 'Ignore' },
      drives: { directories: { parent: '/mnt/openlake', names: ['d0'], mountCheck } },
      erasure: { setSize: 2, parity: 1 },
    },
  ],
  io: { memory: '128Mi', cores: 1 },
});

const everyMemberSays =
  (text: string) =>
  ({ members = [] }: ClusterStatus): boolean =>
    members.length === 2 && members.every(({ message = '' }) => message.includes(text));

test('an admission policy that refuses the pods', async () => {
  await using cluster = await startKubeCluster(await sharedControlPlane(), { nodes: [{}, {}], podSecurity: 'baseline' });
  await cluster.startOperator();
  await cluster.apply(spec('Directory'));
  const status = await cluster.waitFor('the refusal', everyMemberSays('violates PodSecurity "baseline:latest"'));
  assert.match(status.members?.[0]?.message ?? '', /^there is no pod on node .*: FailedCreate: .*forbidden/);
});

test('a folder that is not on the node', async () => {
  await using cluster = await startKubeCluster(await sharedControlPlane(), { nodes: [{}, {}] });
  await cluster.startOperator();
  await cluster.apply(spec('Strict'));
  const status = await cluster.waitFor('the missing folder', everyMemberSays('/mnt/openlake is not a directory'));
  assert.match(status.members?.[0]?.message ?? '', /^pod .* is not running: FailedMount: /);
});
