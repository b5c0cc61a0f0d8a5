/** The drain guard on a real API server: evictions wait until all nodes are fully redundant, even if no operator is running. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { V1Pod, V1PodDisruptionBudget, V1PodList } from '@kubernetes/client-node';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { condition, type KubeCluster } from './kube-cluster.ts';
import type { Service } from './service.ts';

async function startWith(pools: readonly object[]): Promise<{ readonly cluster: KubeCluster; readonly operator: Service }> {
  const cluster = await startFourNodes();
  const operator = await cluster.startOperator();
  await cluster.apply({ version: '0.6.0', tls: PLAINTEXT, pools, io: { memory: '128Mi', cores: 1 } });
  await cluster.waitFor('the cluster to be Ready', (status) => condition(status, 'Ready').status === 'True');
  return { cluster, operator };
}

async function guardsOf(cluster: KubeCluster): Promise<readonly V1Pod[]> {
  const query = `labelSelector=${encodeURIComponent('app.kubernetes.io/name=openlake-guard')}`;
  const { items } = await cluster.plane.admin.must<V1PodList>('GET', `/api/v1/namespaces/${cluster.namespace}/pods?${query}`);
  return items;
}

/** The distinct paths. */
async function probesOf(cluster: KubeCluster): Promise<string> {
  return [...new Set((await guardsOf(cluster)).map(({ spec }) => spec?.containers[0]?.readinessProbe?.httpGet?.path))].join();
}

async function readyGuards(cluster: KubeCluster): Promise<number> {
  return (await guardsOf(cluster)).filter(({ status }) => status?.containerStatuses?.[0]?.ready === true).length;
}

async function guardOn(cluster: KubeCluster, index: number): Promise<V1Pod> {
  const pod = (await guardsOf(cluster)).find((candidate) => candidate.spec?.nodeName === cluster.nodes[index]?.name);
  assert.ok(pod !== undefined, `there is no guard on node ${index}`);
  return pod;
}

/** Asks for an eviction as `kubectl drain` does, in a dry run. */
async function askEviction(cluster: KubeCluster, index: number): Promise<number> {
  const name = (await guardOn(cluster, index)).metadata?.name;
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name }, deleteOptions: { dryRun: ['All'] } };
  const path = `/api/v1/namespaces/${cluster.namespace}/pods/${name}/eviction`;
  return (await cluster.plane.admin.request('POST', path, { body })).status;
}

async function allowedBy(cluster: KubeCluster, budget: string): Promise<number | undefined> {
  const path = `/apis/policy/v1/namespaces/${cluster.namespace}/poddisruptionbudgets/${budget}`;
  return (await cluster.plane.admin.must<V1PodDisruptionBudget>('GET', path)).status?.disruptionsAllowed;
}

describe('the drain guard', () => {
  let cluster: KubeCluster;
  let operator: Service;

  before(async () => {
    ({ cluster, operator } = await startWith(FOUR_NODE_POOLS));
  });
  after(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  const evict = (index: number): Promise<number> => askEviction(cluster, index);
  const allowed = (): Promise<number | undefined> => allowedBy(cluster, 'minimal-guard');

  test('one node may be drained while all are fully redundant', async () => {
    await cluster.waitUntil('the budget to allow one', async () => (await allowed()) === 1);
    assert.equal(await evict(0), 201);
  });

  test('while a node is down no other may be drained, and no operator is needed for that', async () => {
    await operator.stop('SIGKILL');
    const pod = cluster.runner.podOn(cluster.nodes[2]?.name ?? '');
    await pod.hold();
    await cluster.waitUntil('the budget to allow none', async () => (await allowed()) === 0);
    assert.equal(await evict(0), 429);
    assert.equal(await evict(1), 429);
    pod.start();
    await cluster.waitUntil('the budget to allow one again', async () => (await allowed()) === 1);
    await cluster.waitUntil('an eviction to be allowed', async () => (await evict(1)) === 201);
  });

  test('an operator with another probe replaces no guard while a drain waits, and all of them afterwards', async () => {
    const probes = (): Promise<string> => probesOf(cluster);
    const patch = [{ op: 'replace', path: '/spec/template/spec/containers/0/readinessProbe/httpGet/path', value: '/wholez' }];
    const target = ['deployment/minimal-guard', '-n', cluster.namespace];
    await cluster.plane.kubectlMust('patch', ...target, '--type=json', '--patch', JSON.stringify(patch));
    await cluster.waitUntil('guards with the alias', async () => (await probes()) === '/wholez' && (await allowed()) === 1);
    const pods = [2, 3].map((index) => cluster.runner.podOn(cluster.nodes[index]?.name ?? ''));
    await Promise.all(pods.map((pod) => pod.hold()));
    await cluster.waitUntil('two guards to fail', async () => (await readyGuards(cluster)) <= 2);

    await cluster.startOperator();
    await cluster.waitFor('a pass of the operator', (status) => /^[0-2]\/4$/.test(status.membersReady ?? ''));
    const { stdout } = await cluster.plane.kubectl('get', ...target, '-o', 'jsonpath={..readinessProbe.httpGet.path}');
    assert.deepEqual([stdout, await evict(0), await evict(2)], ['/wholez', 429, 429]);
    for (const pod of pods) pod.start();
    await cluster.waitUntil('guards with the new probe', async () => (await probes()) === '/redundancyz' && (await allowed()) === 1);
  });
});

describe('guards of nodes that have no set in common', () => {
  let cluster: KubeCluster;

  before(async () => {
    const pools = FOUR_NODE_POOLS.map((pool) => ({ ...pool, erasure: { setSize: 2, parity: 1 } }));
    ({ cluster } = await startWith(pools));
  });
  after(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  test('a node that is down blocks only its neighbor', async () => {
    const budgets = ['minimal-guard-0', 'minimal-guard-2'];
    const allowed = async (): Promise<string> => (await Promise.all(budgets.map((name) => allowedBy(cluster, name)))).join();
    await cluster.waitUntil('each budget to allow one', async () => (await allowed()) === '1,1');
    await cluster.runner.podOn(cluster.nodes[0]?.name ?? '').hold();
    await cluster.waitUntil('one budget to allow none', async () => (await allowed()) === '0,1');
    assert.deepEqual(await Promise.all([1, 2, 3].map((index) => askEviction(cluster, index))), [429, 201, 201]);
    // The broken node itself may be drained, to be repaired.
    assert.equal(await askEviction(cluster, 0), 201);
  });
});
