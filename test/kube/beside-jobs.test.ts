/**
 * Storage on nodes that also run jobs: its priority is higher, clients reach the node on their own machine, and it can run as a non-root
 * user.
 */
import assert from 'node:assert/strict';
import { chownSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1PodList } from '@kubernetes/client-node';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { condition, type KubeCluster, storagePods, storagePodUids } from './kube-cluster.ts';

const USER = 1000;

function spec(service: object): object {
  return { version: '0.6.0', tls: PLAINTEXT, pools: FOUR_NODE_POOLS, io: { memory: '128Mi', cores: 1 }, pod: { runAsUser: USER }, service };
}

describe('a cluster among jobs', () => {
  let cluster: KubeCluster;
  let own: string;

  before(async () => {
    cluster = await startFourNodes();
    own = cluster.nodes[0]?.name ?? '';
    // As in docs/operating/install.md: the user must own the folders, as Kubernetes does not change owners on the host.
    for (const { name } of cluster.nodes) chownSync(cluster.runner.hostFolder(name, '/mnt/openlake/d0'), USER, 0);
    await cluster.startOperator();
    await cluster.apply(spec({}));
  });
  after(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  test('pods of another user than root read their configuration and serve', async () => {
    await cluster.waitFor('the cluster to be Ready', (status) => condition(status, 'Ready').status === 'True');
    const [{ pid } = { pid: undefined }] = storagePods(cluster);
    const { stdout } = await cluster.plane.kubectl('get', 'pods', '-n', cluster.namespace, '-o', 'name');
    assert.ok(pid !== undefined, stdout);
  });

  test('clients find the storage of their own node, and all others while it is down', async () => {
    await using proxy = await cluster.proxy('minimal', own);
    const alive = async (): Promise<boolean> => {
      const answer = await fetch(`${proxy.url}/-/live`, { headers: { connection: 'close' } }).catch(() => undefined);
      return answer?.ok === true;
    };
    await cluster.waitUntil('the own node', () => proxy.endpoints().join(' ') === `${cluster.nodes[0]?.address}:9000`);
    assert.ok(await alive());
    const pod = cluster.runner.podOn(own);
    await pod.hold();
    await cluster.waitUntil('the other nodes', () => proxy.endpoints().length === 3);
    assert.ok(await alive());
    pod.start();
    await cluster.waitUntil('the own node again', () => proxy.endpoints().length === 1);
  });

  test('a job with a priority that requests entire nodes does not preempt storage pods', async () => {
    const pods = storagePodUids(cluster);
    assert.equal(pods.length, 4);
    const name = `${cluster.namespace}-training`;
    const labels = { job: 'training' };
    await cluster.plane.apply(
      { apiVersion: 'scheduling.k8s.io/v1', kind: 'PriorityClass', metadata: { name }, value: 1000 },
      {
        apiVersion: 'apps/v1',
        kind: 'Deployment',
        metadata: { name: 'training', namespace: cluster.namespace },
        spec: {
          replicas: 4,
          selector: { matchLabels: labels },
          template: {
            metadata: { labels },
            spec: {
              priorityClassName: name,
              containers: [{ name: 'job', image: 'registry.example.com/no-such-image', resources: { requests: { memory: '65000Mi' } } }],
            },
          },
        },
      },
    );
    const place = `/api/v1/namespaces/${cluster.namespace}/pods?labelSelector=job%3Dtraining`;
    await cluster.waitUntil('the scheduler to have looked at all jobs', async () => {
      const { items } = await cluster.plane.admin.must<V1PodList>('GET', place);
      const unscheduled = items.flatMap(({ status }) => status?.conditions ?? []).filter(({ reason }) => reason === 'Unschedulable');
      return unscheduled.length === 4;
    });
    await sleep(1000);
    assert.deepEqual(storagePodUids(cluster), pods);
  });
});
