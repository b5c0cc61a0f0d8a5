/** Teams that arrive, leave and are restored. On a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { UserStatus } from '../../../operator/api/user.ts';
import { readIdentities } from '../../../operator/tenants/access/requests.ts';
import { eventually } from '../../support/wait.ts';
import type { Stored } from '../fake-kube/store.ts';
import { bucket, mayList, type Resource, type RunningTenants, runTenants, user } from './running-tenants.ts';

const secretOf = ({ namespace, name }: Resource) => ({ collection: `/api/v1/namespaces/${namespace}/secrets`, name });
const readerOf = (name: string, more: object = {}): object => ({ buckets: [{ name, access: 'ReadOnly' }], ...more });
const readerOfAll = (...some: readonly string[]): object => ({ buckets: some.map((name) => ({ name, access: 'ReadOnly' })) });

const ownerless = (object: Stored | undefined, name: string): Stored => {
  const { status: _status, metadata: { uid: _uid, ownerReferences: _owners, ...metadata } = {}, ...rest } = object ?? {};
  return { ...rest, metadata: { ...metadata, name } };
};

describe('a team', () => {
  let tenants: RunningTenants;
  before(async () => {
    tenants = await runTenants([]);
  });
  after(() => tenants?.[Symbol.asyncDispose]());

  test('is told what its namespace lacks, and gets nothing until it is enabled', async () => {
    const job = user('new', 'job');
    tenants.kube.withoutSecrets.add('new');
    await tenants.apply(bucket('new', 'new'), {}, 'NamespaceNotEnabled');
    const { conditions } = await tenants.apply(job, readerOf('new'), 'NamespaceNotEnabled');
    assert.match(conditions?.[0]?.message ?? '', /^no RoleBinding .* 'kubectl openlake enable new lake -n home'$/);
    assert.equal((await readIdentities(tenants.storage, '')).users.has('new.job'), false);
    await assert.rejects(tenants.storage.s3({ method: 'GET', path: '/new' }), { code: 'NoSuchBucket' });
    tenants.kube.withoutSecrets.delete('new');
    await tenants.waitFor(job, 'InForce');
    assert.ok(await mayList(tenants.clientOf(job), 'new'));
  });

  test('keeps its access through a lapse, loses it after a minute, and can still delete its resources', async () => {
    const [job, data] = [user('left', 'job'), bucket('left', 'left')];
    const { store, withoutSecrets } = tenants.kube;
    await tenants.apply(data, { deletionPolicy: 'Delete' });
    await tenants.storage.s3({ method: 'PUT', path: '/left/object', body: 'content' });
    await tenants.apply(job, readerOf('left'));
    const client = tenants.clientOf(job);
    let touches = 0;
    const touch = (reason: string): Promise<UserStatus> =>
      tenants.apply(job, readerOf('left', { keys: { gracePeriodSeconds: (touches += 1) } }), reason);
    const leave = async (): Promise<void> => {
      withoutSecrets.add('left');
      await touch('NamespaceNotEnabled');
      assert.ok(await mayList(client, 'left'));
      tenants.advance(60_000);
      const { conditions } = await touch('NamespaceNotEnabled');
      assert.deepEqual([await mayList(client, 'left'), conditions?.[1]?.status], [false, 'True']);
    };
    await leave();
    withoutSecrets.delete('left');
    await touch('InForce');
    assert.ok(await mayList(client, 'left'));
    await leave();
    for (const one of [job, data]) store.remove(one);
    await eventually(() => store.get(job) === undefined);
    await assert.rejects(mayList(client, 'left'), { name: 'InvalidAccessKeyId' });
    await tenants.waitFor(data, 'BucketNotEmpty');
  });

  test('keeps its access after a rename of the operator, can only lose some, and is suspended with its RoleBinding', async () => {
    const [job, denied] = [user('kept', 'job'), bucket('kept', 'kept-denied')];
    const { store, withoutSecrets, rbac } = tenants.kube;
    const binding = { collection: '/apis/rbac.authorization.k8s.io/v1/namespaces/kept/rolebindings', name: 'tenant' };
    store.put(binding, { metadata: { namespace: 'kept', name: 'tenant' }, subjects: [{ kind: 'User', name: 'old' }] } as Stored);
    Object.assign(rbac, { bindingName: 'tenant', username: 'old' });
    const names = ['kept-same', 'kept-removed', 'kept-denied', 'kept-added'];
    for (const name of names) await tenants.apply(bucket('kept', name), {});
    const { arn } = await tenants.apply(job, readerOfAll('kept-same', 'kept-removed', 'kept-denied'));
    const client = tenants.clientOf(job);
    const readable = (): Promise<boolean[]> => Promise.all(names.map((name) => mayList(client, name)));

    await tenants.restart(() => {
      rbac.username = 'new';
      withoutSecrets.add('kept');
    });
    await tenants.waitFor(job, 'RoleBindingOutdated');
    tenants.advance(60_000);
    const Statement = [{ Effect: 'Deny', Principal: { AWS: arn }, Action: 's3:ListBucket', Resource: 'arn:aws:s3:::kept-denied' }];
    await tenants.apply(denied, { policy: { Version: '2012-10-17', Statement } }, 'RoleBindingOutdated');
    const changed = readerOfAll('kept-same', 'kept-denied', 'kept-added');
    const { conditions } = await tenants.apply(job, changed, 'RoleBindingOutdated');
    assert.deepEqual([await readable(), conditions?.[1]?.status], [[true, false, false, false], 'True']);

    await tenants.restart(() => {
      store.remove(binding);
    });
    await tenants.waitFor(job, 'NamespaceNotEnabled');
    tenants.advance(60_000);
    await tenants.apply(job, { ...changed, keys: { gracePeriodSeconds: 1 } }, 'NamespaceNotEnabled');
    assert.deepEqual(await readable(), [false, false, false, false]);
  });

  test("takes up its bucket, user and Secret after a restore, but no Secret with another user's key", async () => {
    const [data, job, other, thief] = [bucket('back', 'back'), user('back', 'job'), user('back', 'other'), user('back', 'thief')];
    const { store } = tenants.kube;
    await tenants.apply(data, { quota: { maxObjects: 1 } });
    const { accessKeyId } = await tenants.apply(job, readerOf('back'));
    await tenants.apply(other, {});
    await tenants.restart(() => {
      const backup = [data, job, secretOf(job)].map((place) => [place, ownerless(store.get(place), place.name)] as const);
      for (const one of [data, job]) {
        store.put(one, { ...store.get(one), metadata: { ...store.get(one)?.metadata, finalizers: [] } });
        store.remove(one);
      }
      for (const [place, object] of backup) store.put(place, object);
    });
    assert.equal((await tenants.waitFor(job, 'InForce')).accessKeyId, accessKeyId);
    assert.equal(store.get(secretOf(job))?.metadata?.ownerReferences?.[0]?.uid, store.get(job)?.metadata?.uid);
    assert.ok(await mayList(tenants.clientOf(job), 'back'));
    await tenants.apply(data, { quota: { maxObjects: 2 } });

    const copy = ownerless(store.get(secretOf(other)), 'thief');
    const unlabeled = { ...copy, metadata: { ...copy.metadata, labels: {} }, data: { AWS_ACCESS_KEY_ID: btoa('AKIAUNKNOWN') } };
    for (const [index, secret] of [copy, unlabeled].entries()) {
      const stored = store.put(secretOf(thief), secret);
      await tenants.apply(thief, { keys: { gracePeriodSeconds: index } }, 'SecretTaken');
      assert.equal(store.get(secretOf(thief)), stored);
    }
  });

  for (const hasStatus of [false, true])
    test(`gets a new key if it is restored after its lockout, ${hasStatus ? 'with' : 'without'} its status`, async () => {
      const job = user('late', `job-${hasStatus}`);
      const { store } = tenants.kube;
      await tenants.apply(bucket('late', 'late'), {});
      const status = await tenants.apply(job, readerOf('late'));
      const [resource, secret] = [job, secretOf(job)].map((place) => ownerless(store.get(place), place.name));
      const previous = tenants.clientOf(job);
      store.put(job, { ...store.get(job), metadata: { ...store.get(job)?.metadata, finalizers: [] } });
      store.remove(job);
      await eventually(() => tenants.events.some((event) => event.startsWith(`UserLockedOut: user ${status.userName}`)));
      await tenants.restart(() => {
        store.put(secretOf(job), secret ?? {});
        store.put(job, { ...resource, ...(hasStatus && { status: { ...status, conditions: [] } }) });
      });
      const { accessKeyId, oldKey } = await tenants.waitFor(job, 'InForce');
      const { keys } = (await readIdentities(tenants.storage, '')).users.get(status.userName ?? '') ?? {};
      assert.deepEqual([keys, oldKey], [[{ id: accessKeyId, isActive: true }], undefined]);
      assert.ok(await mayList(tenants.clientOf(job), 'late'));
      await assert.rejects(mayList(previous, 'late'), { name: 'InvalidAccessKeyId' });
    });

  test('is left alone if its cluster belongs to another operator', async () => {
    const { store } = tenants.kube;
    store.put(
      { collection: '/apis/openlake.dev/v1alpha1/namespaces/elsewhere/openlakeclusters', name: 'lake' },
      { metadata: { namespace: 'elsewhere', name: 'lake' } },
    );
    const foreign = store.put(user('theirs', 'job'), {
      metadata: { namespace: 'theirs', name: 'job' },
      spec: { clusterRef: { name: 'lake', namespace: 'elsewhere' } },
    });
    for (const name of ['first', 'second']) await tenants.apply(user('theirs', name), { clusterRef: { name } }, 'ClusterNotFound');
    assert.equal(store.get(user('theirs', 'job')), foreign);
  });
});
