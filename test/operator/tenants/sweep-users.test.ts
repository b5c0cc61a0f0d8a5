/** What a sweep costs in a cluster of a company's size. The answers come from the node's own operation, over identities in memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NAMESPACE_TAG } from '../../../node/config/namespace-protocol.ts';
import type { Context } from '../../../node/iam/operation.ts';
import { listNamespaceUsers } from '../../../node/iam/operations/namespace-users.ts';
import { nobody, withEntity } from '../../../node/identity/identities.ts';
import { buildXml } from '../../../node/s3/xml.ts';
import type { OpenLakeCluster } from '../../../operator/api/cluster.ts';
import type { KubeClient } from '../../../operator/kube/client.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { type RawUser, sweepUsers } from '../../../operator/tenants/user/sweep-users.ts';

test('one user without a resource among 20,000 is found with a request for each thousand', async () => {
  const names = Array.from({ length: 20_000 }, (_, index) => `job-${index}`);
  const blank = { path: '/', createdMs: 0, inline: [], attached: [], keys: [], groups: [], tags: [{ key: NAMESPACE_TAG, value: 'team' }] };
  const identities = names.reduce((next, name) => withEntity(next, 'users', { ...blank, id: name, name: `team.${name}` }), nobody);
  const spec = { clusterRef: { name: 'lake', namespace: 'home' } };
  const items = names.filter((name) => name !== 'job-777').map((name) => ({ metadata: { name }, spec }) as RawUser);
  const requests: string[] = [];
  const iam: StorageClient['iam'] = async (action, parameters = {}) => {
    requests.push(action);
    if (action !== listNamespaceUsers.name) return '';
    return buildXml('Result', listNamespaceUsers.read(new Map(Object.entries(parameters)))({ identities } as Context).result ?? {});
  };
  const request: KubeClient['request'] = async () => {
    requests.push('Kubernetes');
    return { items };
  };
  const orphans: string[] = [];
  const cluster = { metadata: { namespace: 'home', name: 'lake' }, spec: { allowedNamespaces: { from: 'All' } } } as OpenLakeCluster;
  await sweepUsers(cluster, {
    client: { request } as KubeClient,
    storage: { iam } as StorageClient,
    cachedUsers: () => items,
    onOrphan: ({ name }) => orphans.push(name),
  });
  assert.deepEqual(orphans, ['team.job-777']);
  assert.deepEqual(requests.slice(19), ['ListNamespaceUsers', 'Kubernetes', 'ListUserPolicies', 'GetUserPolicy', 'PutUserPolicy']);
});
