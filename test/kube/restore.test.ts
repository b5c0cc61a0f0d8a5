/** What a restore by Velero leaves: a resource with a new UID and no status, and its children without an owner. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { allMembersServe, condition, storagePodUids } from './kube-cluster.ts';

const spec = {
  version: '0.6.0',
  tls: PLAINTEXT,
  pools: FOUR_NODE_POOLS,
  io: { memory: '128Mi', cores: 1 },
  console: { ingress: { host: 'console.example.com', s3Host: 's3.example.com' } },
};
const KINDS = 'daemonsets,deployments,poddisruptionbudgets,services,serviceaccounts,secrets,ingresses';

test('a restored resource adopts its children, overwrites their specs, and restarts no pod', async () => {
  await using cluster = await startFourNodes();
  const kubectl = (...args: readonly string[]): Promise<string> => cluster.plane.kubectlMust('--namespace', cluster.namespace, ...args);
  const list = async (): Promise<(KubernetesObject & { spec?: unknown; data?: unknown })[]> =>
    JSON.parse(await kubectl('get', KINDS, '--selector', 'app.kubernetes.io/managed-by=openlake-operator', '-o', 'json')).items;
  const describe = async (uid: string | undefined): Promise<unknown[]> =>
    (await list()).map(({ kind, metadata, spec: stored, data }) => ({
      name: `${kind} ${metadata?.name} ${metadata?.uid}`,
      owners: metadata?.ownerReferences?.map((owner) => owner.uid === uid),
      content: metadata?.name === 'minimal-identity' ? undefined : (stored ?? data),
    }));

  await cluster.startOperator();
  await cluster.apply(spec);
  const { clusterId } = await cluster.waitFor(
    'the cluster to serve',
    (seen) => allMembersServe(seen) && condition(seen, 'Reconciling').status === 'False',
  );
  const [before, pods] = [await describe((await cluster.get()).metadata.uid), storagePodUids(cluster)];

  await kubectl('delete', 'openlakecluster', 'minimal', '--cascade=orphan');
  assert.ok((await list()).every(({ metadata }) => metadata?.ownerReferences === undefined));
  // Fields of another manager, which an apply alone would leave.
  await kubectl('patch', 'service', 'minimal', '--patch', JSON.stringify({ spec: { ports: [{ name: 'other', port: 80 }] } }));
  await kubectl('patch', 'deployment', 'minimal-guard', '--patch', JSON.stringify({ spec: { paused: true } }));
  await kubectl('patch', 'secret', 'minimal-config', '--patch', JSON.stringify({ stringData: { other: 'value' } }));

  await cluster.apply(spec);
  await cluster.waitFor('spec.adopt to be asked for', (seen) => condition(seen, 'Stalled').reason === 'DrivesHoldData');
  await cluster.apply({ ...spec, adopt: clusterId });
  const status = await cluster.waitFor(
    'the cluster to be adopted',
    (seen) => condition(seen, 'ConfigApplied').status === 'True' && allMembersServe(seen),
  );
  assert.deepEqual(await describe((await cluster.get()).metadata.uid), before);
  assert.deepEqual([storagePodUids(cluster), status.rollout, condition(status, 'Stalled').status], [pods, undefined, 'False']);
});
