/** The record of each namespace's retained buckets, and the Warning when a later namespace of that name gets them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { createClient } from '../../../operator/kube/client.ts';
import type { Caches } from '../../../operator/observe/caches.ts';
import { readMember } from '../../../operator/tenants/members.ts';
import { Memory } from '../../../operator/tenants/memory.ts';
import type { PassContext } from '../../../operator/tenants/pass.ts';
import { runPass } from '../../../operator/tenants/run-pass.ts';
import { startFakeKube } from '../fake-kube/fake-kube.ts';

test('a namespace with another UID causes one Warning on the cluster, which names the retained buckets', async () => {
  await using kube = await startFakeKube();
  const place = { collection: '/apis/openlake.dev/v1alpha1/namespaces/home/openlakeclusters', name: 'lake' };
  kube.store.put(place, { metadata: { name: 'lake', namespace: 'home' }, spec: { allowedNamespaces: { from: 'All' } } });
  const real = createClient(kube.config);
  const home = { clusters: { get: () => kube.store.get(place) }, secrets: { get: () => undefined } };
  const passIn = async (uid: string, policies: Readonly<Record<string, string>>): Promise<string[]> => {
    const members = Object.entries(policies).map(([name, deletionPolicy]) => {
      const at = { collection: '/apis/openlake.dev/v1alpha2/namespaces/team/openlakebuckets', name };
      const spec = { clusterRef: { name: 'lake', namespace: 'home' }, deletionPolicy };
      kube.store.put(at, { metadata: { namespace: 'team', name }, spec });
      return readMember('bucket', structuredClone(kube.store.get(at)) as KubernetesObject);
    });
    const events: string[] = [];
    const context: PassContext = {
      client: { ...real, request: async (one) => (one.path === '/api/v1/namespaces/team' ? { metadata: { uid } } : real.request(one)) },
      caches: { namespaces: new Map([['home', home]]) } as unknown as Caches,
      allUsers: () => [],
      nowMs: Date.now,
      record: ({ kind }, { reason, message }) => events.push(`${kind} ${reason}: ${message}`),
      onError: (_what, error) => assert.ifError(error),
    };
    await runPass('home/lake', members, new Memory(), context);
    return events.filter((event) => event.includes('BucketsTakenOver'));
  };
  assert.deepEqual(await passIn('first', { data: 'Retain', scratch: 'Delete' }), []);
  assert.deepEqual(await passIn('first', { models: 'Retain' }), []);
  const [warning = ''] = await passIn('second', { other: 'Retain' });
  assert.match(warning, /^OpenLakeCluster BucketsTakenOver: an earlier namespace team had the buckets data, models\./);
  assert.deepEqual(await passIn('second', { other: 'Retain' }), []);
});
