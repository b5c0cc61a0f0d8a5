/**
 * An update of an EKS node group on a real control plane, under a load that checks every byte: all nodes are marked at once, and the
 * Deployment, the budget and the eviction API are real. The tests build on each other, in this order.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { V1Pod, V1PodList } from '@kubernetes/client-node';
import type { ClusterStatus } from '../../../operator/api/status.ts';
import { PLAINTEXT } from '../../operator/sample-cluster.ts';
import { GPU_AND_RDMA } from '../fake-node.ts';
import { FOUR_NODE_POOLS } from '../four-nodes.ts';
import { allMembersServe, condition, type KubeCluster, startKubeCluster } from '../kube-cluster.ts';
import { startLoad } from '../page-commands.ts';
import { sharedControlPlane } from '../shared.ts';
import type { VerifiedLoad } from '../verified-load.ts';

const SPEC = {
  version: '0.6.0',
  tls: PLAINTEXT,
  pools: FOUR_NODE_POOLS,
  io: { memory: '128Mi', cores: 1 },
  update: { minReadySeconds: 0 },
  replacement: { automatic: { afterSeconds: 86_400 } },
};
const ACKNOWLEDGED = { ...SPEC, disruption: { acknowledgedPlatforms: ['EKS'] } };

let cluster: KubeCluster;
let load: VerifiedLoad;

const nameOf = (index: number): string => cluster.nodes[index]?.name ?? '';
const endpointOf = (index: number): string => `http://${cluster.nodes[index]?.address}:9000`;
const protection = (status: ClusterStatus): string => condition(status, 'DrainProtected').reason;

async function guardOn(index: number): Promise<V1Pod['metadata']> {
  const query = `labelSelector=${encodeURIComponent('app.kubernetes.io/name=openlake-guard')}`;
  const { items } = await cluster.plane.admin.must<V1PodList>('GET', `/api/v1/namespaces/${cluster.namespace}/pods?${query}`);
  return items.find(({ spec, metadata }) => spec?.nodeName === nameOf(index) && metadata?.deletionTimestamp === undefined)?.metadata;
}

/** The guards of the members that move last. */
const bystanders = (): Promise<unknown> => Promise.all([0, 2].map(async (index) => (await guardOn(index))?.uid));

async function evict(index: number): Promise<number> {
  const name = (await guardOn(index))?.name;
  assert.ok(name !== undefined, `node ${index} has lost its guard`);
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
  return (await cluster.plane.admin.request('POST', `/api/v1/namespaces/${cluster.namespace}/pods/${name}/eviction`, { body })).status;
}

describe('nodes that are all marked for removal', () => {
  before(async () => {
    const nodes = Array.from({ length: 8 }, () => ({ labels: { ...GPU_AND_RDMA, 'eks.amazonaws.com/nodegroup': 'storage' } }));
    cluster = await startKubeCluster(await sharedControlPlane(), { nodes, drives: ['/mnt/openlake/d0'] });
    await cluster.plane.kubectlMust('cordon', ...[4, 5, 6, 7].map(nameOf));
    await cluster.startOperator();
    await cluster.apply(SPEC);
  });
  after(async () => {
    await load?.pause();
    await cluster?.[Symbol.asyncDispose]();
  });

  test('no member is chosen before the platform is acknowledged', async () => {
    const status = await cluster.waitFor('the refusal', (seen) => seen.candidates !== undefined);
    assert.equal(status.members, undefined);
    assert.match(condition(status, 'NodesEligible').message, /add EKS to spec.disruption.acknowledgedPlatforms/);
    await cluster.apply(ACKNOWLEDGED);
    await cluster.waitFor('the cluster to serve', allMembersServe);
    load = await startLoad(cluster, endpointOf(2));
  });

  test('the platform is reported until it is acknowledged', async () => {
    await cluster.apply(SPEC);
    const status = await cluster.waitFor('the platform', (seen) => protection(seen) === 'BudgetNotEnforced');
    assert.deepEqual([condition(status, 'Stalled').reason, condition(status, 'Ready').status], ['BudgetNotEnforced', 'True']);
    await assert.rejects(cluster.apply({ ...SPEC, disruption: { acknowledgedPlatforms: ['eks'] } }), /acknowledgedPlatforms.*"EKS"/);
    await cluster.apply(ACKNOWLEDGED);
    await cluster.waitFor('the acknowledgement', (seen) => protection(seen) === 'PlatformAcknowledged');
  });

  test('members move in the order of the drains, each after the backfill before it, and the others keep their guards', async () => {
    await cluster.plane.kubectlMust('taint', 'nodes', ...[0, 1, 2, 3].map(nameOf), 'eks.amazonaws.com/nodegroup=unschedulable:NoSchedule');
    await cluster.waitFor('the marks', (seen) => condition(seen, 'MembershipStable').reason === 'NodeMarkedForRemoval');
    const earlier = await bystanders();

    await cluster.waitUntil('the first drain', async () => (await evict(3)) === 201);
    assert.equal(await evict(1), 429);
    await cluster.plane.kubectlMust('uncordon', nameOf(4));
    await cluster.waitUntil('the second drain', async () => (await evict(1)) === 201);
    assert.equal((await fetch(`http://${cluster.nodes[4]?.address}:9002/redundancyz`)).status, 200);

    // This machine is gone before its successor appears.
    await cluster.runner.podOn(nameOf(1)).hold();
    await cluster.nodes[1]?.[Symbol.asyncDispose]();
    await cluster.plane.kubectlMust('uncordon', nameOf(5));
    await cluster.waitFor('the second backfill', (seen) => seen.members?.[1]?.nodeName === nameOf(5) && allMembersServe(seen));
    assert.deepEqual(await bystanders(), earlier);
  });

  test('if nothing drains the others, the operator moves them, and the new drives hold every object', async () => {
    await load.pause();
    load.start(endpointOf(4));
    await cluster.plane.kubectlMust('uncordon', nameOf(6), nameOf(7));
    const status = await cluster.waitFor(
      'the last backfill',
      (seen) => condition(seen, 'MembershipStable').status === 'True' && protection(seen) === 'PlatformAcknowledged',
    );
    assert.deepEqual(
      status.members?.map(({ nodeName }) => nodeName),
      [6, 5, 7, 4].map(nameOf),
    );
    await load.pause();
    assert.deepEqual([load.failures, await load.verify(endpointOf(7))], [[], []]);
  });
});
