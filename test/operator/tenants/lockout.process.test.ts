/** Users without a resource, and namespaces that a cluster does not allow, on a real node. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LOCKOUT_POLICY, NAMESPACE_TAG } from '../../../node/names/namespace-protocol.ts';
import { readIdentities } from '../../../operator/tenants/access/requests.ts';
import { revokeBucket } from '../../../operator/tenants/bucket/claim-bucket.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { eventually } from '../../support/wait.ts';
import { bucket, createUser, HOME, mayList, type RunningTenants, runTenants, user } from './running-tenants.ts';

const lockedOut = async ({ storage }: RunningTenants): Promise<readonly string[]> =>
  [...(await readIdentities(storage, '')).users].filter(([, { policies }]) => policies.has(LOCKOUT_POLICY)).map(([name]) => name);
const waitForEvent = ({ events }: RunningTenants, start: string): Promise<void> =>
  eventually(() => events.some((event) => event.startsWith(start)));

test('a user whose resource went without its finalizer is locked out, and a later resource does not revive their keys', async () => {
  const long = 'research-foundation-models-pretraining-eu';
  await using tenants = await runTenants([long]);
  const { kube, storage } = tenants;
  const [left, kept] = [user(long, 'nightly-evaluation-of-checkpoints'), user(long, 'kept')];
  const spec = { buckets: [{ name: 'data', access: 'ReadWrite' }] };
  await tenants.apply(bucket(long, 'data'), {});
  const { userName } = await tenants.apply(left, spec);
  await tenants.apply(kept, spec);
  await storage.iam('CreateUser', { UserName: 'alice', 'Tags.member.1.Key': NAMESPACE_TAG, 'Tags.member.1.Value': long });
  const client = tenants.clientOf(left);

  kube.store.put(left, { ...kube.store.get(left), metadata: { ...kube.store.get(left)?.metadata, finalizers: [] } });
  kube.store.remove(left);
  await waitForEvent(tenants, 'UserLockedOut');
  assert.deepEqual(await lockedOut(tenants), [userName]);
  await assert.rejects(mayList(client, 'data'), { name: 'InvalidAccessKeyId' });

  await tenants.apply(left, spec);
  assert.equal(await mayList(tenants.clientOf(left), 'data'), true);
  await assert.rejects(mayList(client, 'data'), { name: 'InvalidAccessKeyId' });
});

for (const reason of ['SetsUnavailable', 'SetsUnknown'] as const) {
  test(`keys end on time while the cluster reports ${reason}`, async () => {
    await using tenants = await runTenants([]);
    const { store } = tenants.kube;
    const [deleted, orphan, rotated] = [user(HOME, 'deleted'), user(HOME, 'orphan'), user(HOME, 'rotated')];
    const spec = { buckets: [{ name: 'data', access: 'ReadOnly' }] };
    await tenants.apply(bucket(HOME, 'data'), {});
    for (const one of [deleted, orphan, rotated]) await tenants.apply(one, spec);
    const [previous, ...others] = [tenants.clientOf(rotated), tenants.clientOf(deleted), tenants.clientOf(orphan)];
    await tenants.apply(rotated, { ...spec, keys: { rotation: 'next' } });
    tenants.allow('All', { notReady: 'set 1', reason });
    const status = await tenants.waitFor(rotated, 'ClusterNotReady');
    assert.equal(await mayList(previous, 'data'), true);

    store.put(orphan, { ...store.get(orphan), metadata: { ...store.get(orphan)?.metadata, finalizers: [] } });
    for (const one of [deleted, orphan]) store.remove(one);
    store.put(rotated, { ...store.get(rotated), status: { ...status, oldKey: { ...status.oldKey, until: '2020-01-01T00:00:00Z' } } });
    for (const client of [previous, ...others])
      await eventually(async () => (await mayList(client, 'data').catch(String)).toString().startsWith('InvalidAccessKeyId'));
    assert.equal(await mayList(tenants.clientOf(rotated), 'data'), true);
    assert.notEqual(store.get(deleted), undefined);
    await eventually(() => tenants.events.filter((event) => event.startsWith('KeysEnded')).length === 2);
  });
}

test('users of namespaces that are not watched are locked out when these are deleted or closed', async () => {
  await using tenants = await runTenants([]);
  const { kube, storage } = tenants;
  await tenants.restart(() => kube.fail('GET /apis/openlake.dev/v1alpha2/openlake', { status: 403, reason: 'Forbidden', times: 1e6 }));
  await tenants.apply(user(HOME, 'watched'), {});
  // First, as a sweep may run at any time and locks out users without a resource.
  for (const name of ['open', 'closed']) {
    kube.store.put({ collection: '/api/v1/namespaces', name }, { metadata: { name, labels: { state: name } } });
    kube.store.put(user(name, 'job'), {
      metadata: { namespace: name, name: 'job' },
      spec: { clusterRef: { name: 'lake', namespace: HOME } },
    });
  }
  for (const namespace of ['deleted', 'open', 'closed']) await createUser(storage, { name: `${namespace}.job`, namespace });
  tenants.allow('Selector', { selector: { matchLabels: { state: 'open' } } });
  await waitForEvent(tenants, 'UserLockedOut: user deleted.job');
  // The Event may be from a sweep before the selector was set.
  await eventually(async () => (await lockedOut(tenants)).includes('closed.job'));
  assert.deepEqual(await lockedOut(tenants), ['closed.job', 'deleted.job']);
});

test('a namespace keeps its access while one kind cannot be listed everywhere, and is served once it can', async () => {
  await using tenants = await runTenants([]);
  const job = user('team', 'job');
  await tenants.apply(bucket('team', 'data'), {});
  await tenants.apply(job, { buckets: [{ name: 'data', access: 'ReadOnly' }] });
  for (const kind of ['buckets', 'users']) {
    await tenants.restart(() => {
      tenants.kube.recover();
      tenants.kube.fail(`GET /apis/openlake.dev/v1alpha2/openlake${kind}`, { status: 403, reason: 'Forbidden', times: 1e6 });
    });
    await tenants.apply(user(HOME, kind), {});
    assert.equal(await mayList(tenants.clientOf(job), 'data'), true, kind);
  }
  tenants.kube.recover();
  await tenants.apply(job, {});
  assert.equal(await mayList(tenants.clientOf(job), 'data'), false);
});

test('a restart neither skips nor extends the grace period for a missing label', async () => {
  await using tenants = await runTenants([]);
  const job = user('team', 'job');
  const label = (labels: Record<string, string>): void =>
    void tenants.kube.store.put({ collection: '/api/v1/namespaces', name: 'team' }, { metadata: { name: 'team', labels } });
  label({ state: 'open' });
  tenants.allow('Selector', { selector: { matchLabels: { state: 'open' } } });
  await tenants.apply(job, {});
  await tenants.restart(() => label({}));
  await tenants.waitFor(job, 'NamespaceNotAllowed');
  assert.deepEqual(await lockedOut(tenants), []);
  await tenants.restart(() => tenants.advance(61_000));
  await eventually(async () => (await lockedOut(tenants)).includes('team.job'));
});

test('the requests before a new bucket do not grow with the users', async () => {
  await using tenants = await runTenants([]);
  for (let index = 0; index < 10; index += 1) await createUser(tenants.storage, { name: `team.job-${index}`, namespace: 'team' });
  const actions: string[] = [];
  const iam: StorageClient['iam'] = (action, parameters) => {
    actions.push(action);
    return tenants.storage.iam(action, parameters);
  };
  await revokeBucket({ ...tenants.storage, iam }, { name: 'data', namespace: 'other' });
  assert.deepEqual(actions, ['ListNamespaceUsers']);
});

test('a namespace that is not allowed reads the same, whether the cluster is ready or broken', async () => {
  await using tenants = await runTenants(['team']);
  tenants.kube.store.put({ collection: '/api/v1/namespaces', name: 'team' }, { metadata: { name: 'team' } });
  const selector = { matchLabels: { secret: 'label' } };
  const seen = new Set<string>();
  for (const [index, notReady] of [undefined, 'node-7 has lost a drive'].entries()) {
    tenants.allow('Selector', { selector, ...(notReady === undefined ? {} : { notReady }) });
    // The operator has seen the change by the time that it has seen this resource.
    await tenants.apply(bucket(HOME, `probe-${index}`), {}, notReady === undefined ? 'InForce' : 'ClusterNotReady');
    for (const resource of [bucket('team', `data-${index}`), user('team', `job-${index}`)]) {
      const { conditions = [], ...status } = await tenants.apply(
        resource,
        { clusterRef: { name: 'lake', namespace: HOME } },
        'NamespaceNotAllowed',
      );
      const texts = conditions.map((condition) => `${condition.status} ${condition.message}`);
      seen.add(JSON.stringify([texts, status, tenants.kube.store.get(resource)?.metadata?.finalizers]));
    }
  }
  assert.equal(seen.size, 1, [...seen].join('\n'));
  assert.doesNotMatch([...seen].join(), /secret|label|node-7/);
  for (const resource of [bucket('team', 'lost'), user('team', 'lost')])
    await tenants.apply(resource, { clusterRef: { name: 'none', namespace: HOME } }, 'ClusterNotFound');
});

test('in a tenant namespace no Secret is listed and no cluster is looked for, yet a deleted Secret is made again', async () => {
  await using tenants = await runTenants(['team']);
  const { store, requests } = tenants.kube;
  await tenants.apply(user('team', 'job'), {});
  const secret = { collection: '/api/v1/namespaces/team/secrets', name: 'job' };
  store.remove(secret);
  await eventually(() => store.get(secret) !== undefined);
  const collections = requests.flatMap((request) => /^GET \S*\/namespaces\/team\/(\w+)(?:\?|$)/.exec(request)?.[1] ?? []);
  assert.deepEqual(new Set(collections), new Set());
});
