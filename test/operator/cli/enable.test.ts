/** `kubectl openlake enable` and what it refuses. test/kube/teams.test.ts has the rest, on a real API server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RETAINED_BUCKETS } from '../../../operator/api/annotations.ts';
import type { Access } from '../../../operator/cli/kube/access.ts';
import { enableNamespace } from '../../../operator/cli/kube/enable.ts';
import type { KubeClient } from '../../../operator/kube/client.ts';
import { appliedWithKubectl, sampleCluster } from '../sample-cluster.ts';

const BINDING = { roleRef: { kind: 'ClusterRole', name: 'operator' }, subjects: [{ kind: 'ServiceAccount', namespace: 'home' }] };

/** `stored`: the fields that differ from the sample cluster's. */
function apiServerWith(stored: { readonly spec: object; readonly metadata?: object }) {
  const sample = sampleCluster();
  const cluster = { metadata: { ...sample.metadata, ...stored.metadata }, spec: { ...sample.spec, ...stored.spec } };
  const writes: string[] = [];
  const request: KubeClient['request'] = async ({ method, path }) => {
    if (method !== 'GET') writes.push(path);
    if (path.endsWith('/openlakeclusters/sample')) return cluster;
    if (path.endsWith('/namespaces/vision')) return { metadata: { uid: 'present' } };
    if (path.endsWith('/rolebindings')) return { items: [BINDING] };
    return path.includes('/rolebindings/') ? BINDING : {};
  };
  const access = { client: { request }, namespace: 'home' } as Access;
  const enable = ({ adoptBuckets = false } = {}) =>
    enableNamespace(access, { team: 'vision', name: 'sample', dryRun: false, adoptBuckets, print: () => undefined });
  return { enable, writes };
}

const selecting = (selector: object): object => ({ allowedNamespaces: { from: 'Selector', selector } });

const MISTAKES = [
  ['an unknown field', { spec: selecting({ matchLabel: { team: 'red' } }) }, 'matchLabel is an unknown key'],
  ['a null', { spec: selecting({ matchLabels: null }) }, 'matchLabels = null'],
  ['a null that kubectl has removed', appliedWithKubectl(selecting({ matchLabels: null })), 'matchLabels = null'],
] as const;

for (const [mistake, stored, problem] of MISTAKES)
  test(`enable changes nothing while the selector has ${mistake}`, async () => {
    const { enable, writes } = apiServerWith(stored);
    const message = new RegExp(`^Cluster home/sample: spec.allowedNamespaces.selector.${problem}.*run this command again$`);
    await assert.rejects(enable(), { message });
    assert.deepEqual(writes, []);
  });

test('an unknown field in another part of the spec does not keep a namespace from being enabled', async () => {
  const rateLimits = [{ kind: 'User', name: 'job', requestsPerSecond: 5, bytesPerSec: 1 }];
  const { enable, writes } = apiServerWith({ spec: { allowedNamespaces: { from: 'All' }, rateLimits } });
  assert.equal(await enable(), 0);
  assert.ok(writes.includes('/api/v1/namespaces/vision'));
});

const recordedFor = (uid: string) => {
  const annotations = { [RETAINED_BUCKETS]: JSON.stringify({ vision: { uid, buckets: ['data', 'models'] } }) };
  return apiServerWith({ spec: { allowedNamespaces: { from: 'All' } }, metadata: { annotations } });
};

test('the retained buckets of an earlier namespace pass to a new one only with --adopt-buckets', async () => {
  const { enable, writes } = recordedFor('earlier');
  await assert.rejects(enable(), { message: /had the buckets data, models\..*--adopt-buckets$/ });
  assert.deepEqual(writes, []);
  assert.equal(await enable({ adoptBuckets: true }), 0);
  assert.equal(await recordedFor('present').enable(), 0);
});
