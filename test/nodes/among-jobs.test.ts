/** Jobs with a priority request all memory of their machines. They stay pending, and the store keeps serving. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { V1NodeList, V1PodList } from '@kubernetes/client-node';
import { waitUntil } from '../support/wait.ts';
import { type Client, type Lake, sharedLake } from './lake.ts';

/** How much memory a job leaves. A storage pod and its guard request 1072 MiB, the operator's pod 128 MiB. */
const LEFT = { 'nothing to the store': 200, 'nothing to the operator': 1100 } as const;

describe('training with a priority', () => {
  let lake: Lake;
  let client: Client;

  before(async () => {
    lake = await sharedLake();
    const [first] = lake.nodes;
    assert.ok(first !== undefined);
    client = await lake.startClient(first);
    const training = { apiVersion: 'scheduling.k8s.io/v1', kind: 'PriorityClass', metadata: { name: 'training' }, value: 1000 };
    await lake.plane.apply(training);
  });
  after(async () => {
    await client?.[Symbol.asyncDispose]();
  });

  for (const [leaves, mebibytes] of Object.entries(LEFT)) {
    test(`that would leave ${leaves}`, async () => {
      const pods = (): Promise<string> => lake.kubectl('get', 'pods', '-o', 'name', '--sort-by=.metadata.name');
      const earlier = await pods();
      assert.equal(earlier.trim().split('\n').length, 10, earlier);
      const { items } = await lake.plane.admin.must<V1NodeList>('GET', '/api/v1/nodes');
      const memory = Math.min(...items.map(({ status }) => Number(status?.allocatable?.['memory']?.replace('Ki', ''))));
      const container = {
        name: 'job',
        image: 'registry.example.com/pause:1',
        resources: { requests: { memory: `${memory - mebibytes * 1024}Ki` } },
      };
      const labels = { job: `leaves-${mebibytes}` };
      const template = {
        metadata: { labels },
        spec: { priorityClassName: 'training', terminationGracePeriodSeconds: 0, containers: [container] },
      };
      await lake.plane.apply({
        apiVersion: 'apps/v1',
        kind: 'Deployment',
        metadata: { name: 'training', namespace: 'default' },
        spec: { replicas: 4, selector: { matchLabels: labels }, template },
      });
      await waitUntil('the scheduler to have looked at all jobs', async () => {
        const path = `/api/v1/namespaces/default/pods?labelSelector=job%3Dleaves-${mebibytes}`;
        const jobs = await lake.plane.admin.must<V1PodList>('GET', path);
        return jobs.items.flatMap(({ status }) => status?.conditions ?? []).filter(({ type }) => type === 'PodScheduled').length === 4;
      });
      await client.goOn(200);
      assert.equal(await pods(), earlier);
      await lake.plane.kubectlMust('delete', 'deployment/training', '--cascade=foreground', '--wait');
      assert.deepEqual([...client.said('failed'), ...client.said('wrong')], []);
    });
  }
});
