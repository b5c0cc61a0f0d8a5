/** Quotas, admission and taints on a real control plane: missing guards show, and no pod is deleted that could not return. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { ClusterStatus } from '../../operator/api/status.ts';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { allMembersServe, condition, type KubeCluster, storagePodUids } from './kube-cluster.ts';

const SPEC = {
  version: '0.6.0',
  tls: PLAINTEXT,
  pools: FOUR_NODE_POOLS,
  io: { memory: '128Mi', cores: 1 },
  update: { minReadySeconds: 0 },
};

describe('protection', () => {
  let cluster: KubeCluster;
  const kubectl = (line: string): Promise<string> => cluster.plane.kubectlMust('--namespace', cluster.namespace, ...line.split(' '));
  const stalled = (reason: string): Promise<ClusterStatus> =>
    cluster.waitFor(reason, (seen) => condition(seen, 'Stalled').reason === reason);
  const settled = (): Promise<ClusterStatus> =>
    cluster.waitFor('the spec to be in effect', (seen, { metadata }) => {
      const isIdle = ['Reconciling', 'Stalled'].every((type) => condition(seen, type).status === 'False');
      return seen.observedGeneration === metadata.generation && isIdle && allMembersServe(seen);
    });

  before(async () => {
    cluster = await startFourNodes();
    await cluster.startOperator();
    await cluster.apply(SPEC);
    assert.equal(condition(await settled(), 'DrainProtected').status, 'True');
  });
  after(() => cluster?.[Symbol.asyncDispose]());

  test('guards that admission refuses show, and pass once the resource gives them what it asks for', async () => {
    await kubectl('create quota limits --hard=limits.cpu=1000');
    const spec = { limits: [{ type: 'Container', min: { cpu: '10m' } }] };
    await cluster.plane.apply({ apiVersion: 'v1', kind: 'LimitRange', metadata: { name: 'min', namespace: cluster.namespace }, spec });
    await kubectl('delete pods --selector=app.kubernetes.io/name=openlake-guard');
    const status = await stalled('GuardsRefused');
    assert.equal(status.phase, 'Degraded');
    assert.match(condition(status, 'DrainProtected').message, /minimum cpu usage per Container is 10m/);
    await cluster.apply({ ...SPEC, disruption: { guardPod: { resources: { requests: { cpu: '10m' }, limits: { cpu: 1 } } } } });
    assert.equal(condition(await settled(), 'DrainProtected').status, 'True');
    await kubectl('delete limitrange min');
  });

  test('a pod that admission would refuse is not deleted', async () => {
    const earlier = storagePodUids(cluster);
    await cluster.apply({ ...SPEC, pod: { annotations: { restart: 'first' } } });
    assert.match(condition(await stalled('PodCannotReturn'), 'Stalled').message, /must specify limits.cpu/);
    assert.deepEqual(storagePodUids(cluster), earlier);
    await cluster.apply(SPEC);
    await settled();
    assert.deepEqual(storagePodUids(cluster), earlier);
    await kubectl('delete quota limits');
  });

  test('a tainted node keeps its pod while the others restart, also under a quota that is used up', async () => {
    const tainted = cluster.nodes[3]?.name ?? '';
    const earlier = storagePodUids(cluster);
    await kubectl(`taint node ${tainted} example.com/gpu-unhealthy=true:NoSchedule`);
    await kubectl('create quota pods --hard=pods=8');
    await cluster.apply({ ...SPEC, pod: { annotations: { restart: 'second' } } });
    const status = await stalled('PodCannotReturn');
    assert.match(condition(status, 'Stalled').message, /3 of 4 pods are restarted.*example.com\/gpu-unhealthy=true:NoSchedule/);
    assert.deepEqual([storagePodUids(cluster).filter((uid) => earlier.includes(uid)).length, status.membersReady], [1, '4/4']);
    await kubectl(`taint node ${tainted} example.com/gpu-unhealthy-`);
    assert.equal((await settled()).rollout?.done, 4);
  });

  test('a revert of a toleration deletes neither the storage pods nor the guards under its NoExecute taint', async () => {
    const names = cluster.nodes.slice(1).map(({ name }) => name);
    await kubectl('delete quota pods');
    await cluster.apply({ ...SPEC, pod: { tolerations: [{ key: 'dedicated', operator: 'Exists' }] } });
    await settled();
    await kubectl('rollout status deployment/minimal-guard');
    await kubectl(`taint node ${names.join(' ')} dedicated=storage:NoExecute`);
    const pods = (): Promise<string[]> =>
      Promise.all(names.map((name) => kubectl(`get pods --output=name --field-selector=spec.nodeName=${name}`)));
    const earlier = await pods();
    await cluster.apply(SPEC);
    const status = await stalled('PodCannotReturn');
    assert.deepEqual([await pods(), status.membersReady, condition(status, 'DrainProtected').status], [earlier, '4/4', 'True']);
    await kubectl(`taint node ${names.join(' ')} dedicated-`);
    await settled();
    await kubectl('rollout status deployment/minimal-guard');
    assert.doesNotMatch(await kubectl('get daemonsets,deployments --output=jsonpath={..tolerations}'), /dedicated/);
  });

  test('a raised budget is restored', async () => {
    await kubectl('patch pdb minimal-guard --type=merge --patch={"spec":{"maxUnavailable":4}}');
    await kubectl('wait pdb/minimal-guard --for=jsonpath={.spec.maxUnavailable}=1 --timeout=60s');
  });

  test('a quota that refuses an object is not reported as a missing permission', async () => {
    await kubectl('create quota balancers --hard=services.loadbalancers=0');
    await cluster.apply({ ...SPEC, service: { type: 'LoadBalancer' } });
    assert.match(condition(await stalled('ChildRefused'), 'Stalled').message, /quota: balancers/);
  });
});
