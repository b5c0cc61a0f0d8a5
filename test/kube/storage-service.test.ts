/** The Service of the storage network on a real control plane, with the operator's own permissions. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1EndpointSlice } from '@kubernetes/client-node';
import { storageObjects } from '../../operator/desired/storage-service.ts';
import { PLAINTEXT, sampleCluster } from '../operator/sample-cluster.ts';
import { GPU_AND_RDMA } from './fake-node.ts';
import { FOUR_NODE_POOLS } from './four-nodes.ts';
import { startKubeCluster } from './kube-cluster.ts';
import { sharedControlPlane } from './shared.ts';

test('the Service and its EndpointSlice exist while a storage network is named', async () => {
  // Pod Security keeps the pods from starting: Kubernetes would refuse their loopback addresses as endpoints.
  const nodes = Array.from({ length: 4 }, () => ({ labels: GPU_AND_RDMA }));
  await using cluster = await startKubeCluster(await sharedControlPlane(), { nodes, podSecurity: 'baseline' });
  const { admin } = cluster.plane;
  const service = `/api/v1/namespaces/${cluster.namespace}/services/minimal-storage`;
  const slice = `/apis/discovery.k8s.io/v1/namespaces/${cluster.namespace}/endpointslices/minimal-storage`;
  const statuses = async (): Promise<string> =>
    `${(await admin.request('GET', service)).status} ${(await admin.request('GET', slice)).status}`;
  const spec = { version: '0.6.0', tls: PLAINTEXT, pools: FOUR_NODE_POOLS };
  await cluster.startOperator();
  await cluster.apply({ ...spec, network: { storageNetworks: ['10.2.0.0/16'] } });
  await cluster.waitUntil('both to exist', async () => (await statuses()) === '200 200');

  const ready = [{ nodeName: 'node-0', address: '10.0.0.1', storageAddress: '10.2.0.1' }];
  const [, { endpoints }] = storageObjects(sampleCluster(), { all: ready, ready });
  const patched = await admin.must<V1EndpointSlice>('PATCH', `${slice}?dryRun=All`, { body: { endpoints }, type: 'merge-patch' });
  assert.deepEqual(
    [patched.metadata?.labels?.['kubernetes.io/service-name'], patched.endpoints?.[0]?.addresses],
    ['minimal-storage', ['10.2.0.1']],
  );

  await cluster.apply(spec);
  await cluster.waitUntil('both to be deleted', async () => (await statuses()) === '404 404');

  // This control plane has only IPv4.
  await cluster.apply({ ...spec, network: { storageNetworks: ['fd00::/64'] } });
  await cluster.waitUntil('both to exist for IPv6', async () => (await statuses()) === '200 200');
});
