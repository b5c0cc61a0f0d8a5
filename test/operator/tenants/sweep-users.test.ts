/** What a sweep costs in a cluster with many users, and how it continues after failures. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import type { Context } from '../../../node/iam/operation.ts';
import { listNamespaceUsers } from '../../../node/iam/operations/namespace-users.ts';
import { nobody, withEntity } from '../../../node/identity/identities.ts';
import { NAMESPACE_TAG } from '../../../node/names/namespace-protocol.ts';
import { buildXml } from '../../../node/xml/writer.ts';
import type { OpenLakeCluster } from '../../../operator/api/cluster.ts';
import type { KubeClient } from '../../../operator/kube/client.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { type RawUser, type SweepContext, sweepUsers } from '../../../operator/tenants/user/sweep-users.ts';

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
    failed: new Set(),
    onOrphan: ({ name }) => orphans.push(name),
  });
  assert.deepEqual(orphans, ['team.job-777']);
  assert.deepEqual(requests.slice(19), ['ListNamespaceUsers', 'Kubernetes', 'ListUserPolicies', 'GetUserPolicy', 'PutUserPolicy']);
});

const listNothing: KubeClient['request'] = async () => ({ items: [] });
const member = (UserName: string, active: ReadonlySet<string>) => ({
  UserName,
  Namespace: UserName.split('.')[0],
  IsLockedOut: 'false',
  HasActiveKeys: String(active.has(UserName)),
});

for (const [action, failing] of [
  ['PutUserPolicy', 1],
  ['ListAccessKeys', 1],
  ['PutUserPolicy', 250],
] as const) {
  test(`${failing} users for whom ${action} keeps failing do not block the lockout of others`, async () => {
    const names = Array.from({ length: failing + 3 }, (_, index) => `team.job-${index}`);
    const [lockedOut, active] = [new Set<string>(), new Set(names)];
    const iam: StorageClient['iam'] = async (asked, { UserName = '' } = {}) => {
      if (asked === listNamespaceUsers.name)
        return buildXml('Users', { member: names.filter((name) => !lockedOut.has(name)).map((name) => member(name, active)) });
      if (asked === action && names.indexOf(UserName) < failing) throw new AwsError({ status: 503, code: '', message: 'unavailable' });
      if (asked === 'ListAccessKeys') active.delete(UserName);
      return '';
    };
    const cluster = { metadata: { namespace: 'team', name: 'lake' }, spec: {} } as OpenLakeCluster;
    const context: SweepContext = {
      client: { request: listNothing } as KubeClient,
      storage: { iam } as StorageClient,
      cachedUsers: () => [],
      failed: new Set(),
      onOrphan: ({ name }) => lockedOut.add(name),
    };
    for (let sweep = 0; sweep <= failing / 5; sweep += 1) await sweepUsers(cluster, context).catch(() => false);
    assert.deepEqual([...lockedOut], names.slice(failing));
    await assert.rejects(sweepUsers(cluster, context), /unavailable/);
  });
}

test('while no lockout succeeds, the keys of all orphans are deactivated before the first backoff', async () => {
  const names = ['a', 'b', 'c'].flatMap((team) => Array.from({ length: 250 }, (_, index) => `${team}.job-${index}`));
  const active = new Set(names);
  const iam: StorageClient['iam'] = async (asked, { UserName = '' } = {}) => {
    if (asked === listNamespaceUsers.name) return buildXml('Users', { member: names.map((name) => member(name, active)) });
    if (asked === 'PutUserPolicy') throw new AwsError({ status: 503, code: '', message: 'unavailable' });
    if (asked === 'UpdateAccessKey') active.delete(UserName);
    return asked === 'ListAccessKeys' ? buildXml('Keys', { member: [{ AccessKeyId: 'key' }] }) : '';
  };
  const cluster = { metadata: { namespace: 'home', name: 'lake' }, spec: {} } as OpenLakeCluster;
  const context: SweepContext = {
    client: { request: listNothing } as KubeClient,
    storage: { iam } as StorageClient,
    cachedUsers: () => [],
    failed: new Set(),
    onOrphan: () => assert.fail('no user is locked out'),
  };
  await assert.rejects(async () => {
    for (let hasMore = true; hasMore; ) hasMore = await sweepUsers(cluster, context);
  }, /unavailable/);
  assert.equal(active.size, 0);
});
