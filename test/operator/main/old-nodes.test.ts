/** The whole operator, with the API server in memory, through the complete stop of a cluster whose nodes are too old. */
import assert from 'node:assert/strict';
import http from 'node:http';
import { test } from 'node:test';
import type { V1DaemonSet } from '@kubernetes/client-node';
import { listen } from '../../node/listen.ts';
import { eventually } from '../../support/wait.ts';
import { startFakeKube } from '../fake-kube/fake-kube.ts';
import { condition, createResource, isDone, place, startOperator, status } from './running-operator.ts';

const DAEMON_SET = { collection: '/apis/apps/v1/namespaces/ns/daemonsets', name: 'sample-p0' };
const POD = { collection: '/api/v1/namespaces/ns/pods', name: 'sample-p0-old' };
const INFO = { version: '0.5.0', engine: { kind: 'poll', reason: '' }, ready: true, drives: [] };

test('nothing is written while an old pod exists, and the new release starts once it is gone', async () => {
  await using kube = await startFakeKube();
  await using node = http.createServer(({ url }, response) => response.writeHead(url === '/v1/info' ? 200 : 404).end(JSON.stringify(INFO)));
  const ports = [{ name: 'admin', containerPort: await listen(node) }];
  createResource(kube, { version: '0.5.0' });
  await using operators = new AsyncDisposableStack();
  operators.use(startOperator(kube));
  await eventually(() => isDone(kube));
  const daemonSet = (): V1DaemonSet | undefined => kube.store.get(DAEMON_SET) as V1DaemonSet | undefined;
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...daemonSet()?.spec?.template.metadata, name: POD.name, namespace: 'ns' },
    spec: { nodeName: 'node-0', containers: [{ name: 'node', ports }] },
    status: { containerStatuses: [{ state: { running: {} } }] },
  };
  kube.store.put(POD, pod);
  await eventually(() => condition(kube, 'Stalled').startsWith('True UpgradeRequired: release 0.5.0 runs on node-0;'));
  const events = () => kube.store.list('/api/v1/namespaces/ns/events') as { reason?: string }[];
  await eventually(() => events().some(({ reason }) => reason === 'UpgradeRequired'));
  const labels = Object.entries(daemonSet()?.metadata?.labels ?? {}).flatMap(([key, value]) => [key, `${key}=${value}`]);
  const selector = / -l (\S+)$/.exec(condition(kube, 'Stalled'))?.[1]?.split(',') ?? assert.fail();
  for (const term of selector) assert.ok(labels.includes(term), term);

  const written: string[] = [];
  kube.store.remove(DAEMON_SET);
  kube.store.onEvent((collection) => void written.push(collection.split('/').at(-1) ?? ''));
  kube.store.put(POD, { ...pod, status: {} });
  const resource = kube.store.get(place) as { spec: object };
  kube.store.put(place, { ...resource, spec: { ...resource.spec, version: '0.7.0', region: 'elsewhere' } });
  await eventually(() => status(kube)?.version?.target === '0.7.0' && status(kube)?.members?.[0]?.reason === 'PodNotRunning');
  assert.deepEqual(new Set(written).difference(new Set(['pods', 'openlakeclusters', 'events', 'leases'])), new Set());

  const { clusterId, layout } = status(kube) ?? {};
  kube.store.remove(POD);
  await eventually(() => daemonSet() !== undefined && condition(kube, 'Stalled').startsWith('False'));
  assert.match(daemonSet()?.spec?.template.spec?.containers[0]?.image ?? '', /:0\.7\.0$/);
  assert.deepEqual([status(kube)?.clusterId, status(kube)?.layout], [clusterId, layout]);
});
