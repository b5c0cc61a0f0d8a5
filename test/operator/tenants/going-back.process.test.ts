/** Reverts, prunes and renames of buckets and users. On a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { readLink } from '../../../node/client/link-requests.ts';
import { readSetting } from '../../../operator/tenants/bucket/apply-settings.ts';
import { eventually } from '../../support/wait.ts';
import { type Origin, startOrigin } from './origin.ts';
import { bucket, HOME, mayList, type RunningTenants, runTenants, user } from './running-tenants.ts';

const REMOVE = { omittedSettings: 'Remove' };
const WARN = { omittedSettings: 'Warn' };
const SECRETS = '/api/v1/namespaces/team/secrets';
const READER = { buckets: [{ name: 'data', access: 'ReadOnly' }] };
const RETENTION =
  '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>' +
  '<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>';
const policyOf = (statement: object): object => ({ Version: '2012-10-17', Statement: [{ Principal: '*', ...statement }] });
const publicPolicy = (name: string): object => policyOf({ Effect: 'Allow', Action: 's3:GetObject', Resource: `arn:aws:s3:::${name}/*` });

const linkTo = (prefix: string): object => ({ remote: { name: 'origin', bucket: 'corp', prefix, mode: 'Backup' } });

describe('going back', { concurrency: true }, () => {
  let tenants: RunningTenants;
  let origin: Origin;
  const isLinked = async (name: string): Promise<boolean> =>
    (await readLink(async (request) => ({ body: await tenants.storage.s3(request) }), name)) !== undefined;
  before(async () => {
    origin = await startOrigin();
    const remote = { name: 'origin', endpoint: origin.endpoint, ...origin.keys, allow: [{ namespace: 'team', bucket: 'corp' }] };
    tenants = await runTenants(['team', 'renamed-retain', 'renamed-delete', 'refusing'], [remote]);
    await tenants.apply(bucket('team', 'data'), {});
  });
  after(() => Promise.all([tenants, origin].map((running) => running?.[Symbol.asyncDispose]())));

  for (const omittedSettings of ['Revert', 'Remove', 'Warn', 'Keep'])
    test(`only Keep leaves a link that has left the spec: ${omittedSettings}`, async () => {
      const name = `link-${omittedSettings.toLowerCase()}`;
      await tenants.apply(bucket('team', name), { omittedSettings, ...linkTo(name) });
      await tenants.apply(bucket('team', name), { omittedSettings });
      assert.equal(await isLinked(name), omittedSettings === 'Keep');
    });

  for (const [name, deleting] of Object.entries({ 'write-back': { mode: 'WriteBack' }, mirror: { mode: 'Backup', deletes: 'Mirror' } }))
    test(`a link that deletes waits for the end of lifecycle rules that have left the spec: ${name}`, async () => {
      const swapped = bucket('team', name);
      const remote = { name: 'origin', bucket: 'corp', prefix: name, ...deleting };
      await tenants.apply(swapped, { lifecycle: [{ filter: { allKeys: true }, expiration: { days: 1 } }] });
      const { conditions } = await tenants.apply(swapped, { ...WARN, remote }, 'SettingRefused');
      assert.match(conditions?.[0]?.message ?? '', /could delete objects at the remote; spec.lifecycle is omitted/);
      assert.equal(await isLinked(name), false);
      await tenants.apply(swapped, { remote });
      assert.deepEqual([await isLinked(name), await readSetting(tenants.storage, name, 'lifecycle')], [true, '']);
    });

  test('a mirroring Backup does not become WriteBack under lifecycle rules that have left the spec', async () => {
    const remote = { name: 'origin', bucket: 'corp', prefix: 'widened' };
    const lifecycle = [{ filter: { allKeys: true }, expiration: { days: 1 } }];
    await tenants.apply(bucket('team', 'widened'), { lifecycle, remote: { ...remote, mode: 'Backup', deletes: 'Mirror' } });
    const { conditions } = await tenants.apply(
      bucket('team', 'widened'),
      { ...WARN, remote: { ...remote, mode: 'WriteBack' } },
      'SettingRefused',
    );
    assert.match(conditions?.[0]?.message ?? '', /could delete objects at the remote/);
  });

  test('a resource still ends its link after its bucket has been in another namespace', async () => {
    const linked = bucket('team', 'interrupted');
    await tenants.apply(linked, linkTo('interrupted'));
    const moveTo = (namespace: string): Promise<string> =>
      tenants.storage.s3({
        method: 'PUT',
        path: '/interrupted',
        query: 'namespace',
        body: `<BucketNamespace><Name>${namespace}</Name></BucketNamespace>`,
      });
    await moveTo('other');
    await tenants.apply(linked, { ...linkTo('interrupted'), tags: {} }, 'NameTaken');
    await moveTo('team');
    await tenants.apply(linked, {});
    assert.equal(await isLinked('interrupted'), false);
  });

  for (const deletionPolicy of ['Retain', 'Delete'])
    test(`a renamed resource takes over its bucket at once, with ${deletionPolicy}`, async () => {
      const bucketName = `renamed-${deletionPolicy.toLowerCase()}`;
      const [former, renamed] = [bucket(bucketName, 'former'), bucket(bucketName, 'renamed')];
      const spec = { bucketName, deletionPolicy };
      await tenants.apply(former, { ...spec, policy: publicPolicy(bucketName) });
      await tenants.storage.s3({ method: 'PUT', path: `/${bucketName}/object`, body: 'content' });
      tenants.kube.store.put(renamed, {
        apiVersion: 'openlake.dev/v1alpha2',
        kind: renamed.kind,
        metadata: { namespace: bucketName, name: renamed.name, creationTimestamp: new Date('2100-01-01') },
        spec: { clusterRef: { name: 'lake', namespace: 'home' }, ...spec },
      });
      await tenants.waitFor(renamed, 'NameTaken');
      // The status that it has just written brings one more pass.
      await tenants.apply(bucket(bucketName, `after-${bucketName}`), {});
      tenants.kube.store.remove(former);
      await tenants.waitFor(renamed, 'InForce');
      await eventually(() => tenants.kube.store.get(former) === undefined);
      assert.equal(await readSetting(tenants.storage, bucketName, 'policy'), '');
      assert.equal(await tenants.storage.s3({ method: 'GET', path: `/${bucketName}/object` }), 'content');
    });

  test("a user's own policies open all buckets but the one whose policy is invalid", async () => {
    const [early, late, retained] = [user(HOME, 'early'), user(HOME, 'late'), bucket(HOME, 'retained')];
    const policies = [{ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: 's3:*', Resource: '*' }] }];
    await tenants.apply(early, { policies });
    const denial = { Effect: 'Deny', Action: 's3:DeleteObject', Resource: 'arn:aws:s3:::retained/*' };
    await tenants.apply(retained, { policy: policyOf({ ...denial, Action: 's3:DeleteObjekt' }) }, 'SettingRefused');
    await tenants.apply(late, { policies }, 'BucketsMissing');
    const client = tenants.clientOf(late);
    assert.deepEqual([await mayList(client, 'retained'), await mayList(client, 'data')], [false, true]);
    assert.ok(await mayList(tenants.clientOf(early), 'retained'));
    await tenants.apply(retained, { policy: policyOf(denial) });
    await tenants.waitFor(late, 'InForce');
    assert.ok(await mayList(client, 'retained'));
  });

  test('a setting goes together with the policy that protected it', async () => {
    const policy = policyOf({ Effect: 'Deny', Action: 's3:PutLifecycleConfiguration', Resource: 'arn:aws:s3:::guarded' });
    await tenants.apply(bucket('team', 'guarded'), {
      ...REMOVE,
      lifecycle: [{ filter: { allKeys: true }, expiration: { days: 1 } }],
      policy,
    });
    await tenants.apply(bucket('team', 'guarded'), REMOVE);
    assert.equal(await readSetting(tenants.storage, 'guarded', 'lifecycle'), '');
    assert.ok(!tenants.events.some((event) => event.startsWith('SettingRefused: spec.lifecycle')));
  });

  test('a prune names the link that stays', async () => {
    await tenants.apply(bucket('team', 'left'), linkTo('left'));
    tenants.kube.store.remove(bucket('team', 'left'));
    await eventually(() => tenants.events.some((event) => event.startsWith('BucketRetained: bucket left is retained with its link')));
    assert.ok(await isLinked('left'));
  });

  test("an administrator's default retention does not stall a bucket with Remove", async () => {
    await tenants.apply(bucket('team', 'locked'), { versioning: 'Enabled' });
    await tenants.storage.s3({ method: 'PUT', path: '/locked', query: 'object-lock', body: RETENTION });
    const { conditions } = await tenants.apply(bucket('team', 'locked'), REMOVE);
    assert.match(conditions?.[0]?.message ?? '', /apart from an administrator's objectLock/);
  });

  test('a grace period ends while the Secret is taken, and a revert does not begin another', async () => {
    const job = user('team', 'rotated');
    await tenants.apply(job, READER);
    const first = tenants.clientOf(job);
    tenants.kube.store.put({ collection: SECRETS, name: 'foreign' }, { metadata: { namespace: 'team', name: 'foreign' } });
    const rotated = { ...READER, keys: { rotation: '2', gracePeriodSeconds: 8 } };
    const { accessKeyId } = await tenants.apply(job, rotated);
    await tenants.apply(job, { ...rotated, secretName: 'foreign' }, 'SecretTaken');
    await eventually(async () => !(await mayList(first, 'data').catch(() => false)));
    assert.ok(await mayList(tenants.clientOf(job), 'data'));
    const reverted = await tenants.apply(job, rotated);
    assert.deepEqual([reverted.accessKeyId, reverted.oldKey], [accessKeyId, undefined]);
  });

  test('the key stays valid while a Secret of another name is taken, and then refused', async () => {
    const job = user('refusing', 'job');
    const spec = { buckets: [{ name: 'kept', access: 'ReadOnly' }], keys: { gracePeriodSeconds: 0 } };
    await tenants.apply(bucket('refusing', 'kept'), {});
    await tenants.apply(job, spec);
    const client = tenants.clientOf(job);
    const foreign = { collection: '/api/v1/namespaces/refusing/secrets', name: 'other' };
    tenants.kube.store.put(foreign, { metadata: { namespace: 'refusing', name: 'other' } });
    await tenants.apply(job, { ...spec, secretName: 'other' }, 'SecretTaken');
    tenants.kube.fail('POST /api/v1/namespaces/refusing/secrets', { status: 403, reason: 'Forbidden', times: 1000 });
    tenants.kube.store.remove(foreign);
    await tenants.apply(job, { ...spec, secretName: 'other' }, 'ChildRefused');
    assert.ok(await mayList(client, 'kept'));
    await tenants.apply(job, spec);
    assert.ok(await mayList(client, 'kept'));
  });
});
