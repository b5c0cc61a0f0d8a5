/** Deleting a bucket's resource ends its lifecycle rules and its grants, and leaves all that protects the objects. On a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { statementsOf } from '../../../node/policy/json-statements.ts';
import { readSetting } from '../../../operator/tenants/bucket/apply-settings.ts';
import { eventually } from '../../support/wait.ts';
import { asOfPreviousRelease } from './previous-release.ts';
import { bucket, HOME, mayList, type Resource, type RunningTenants, runTenants, user } from './running-tenants.ts';

const lifecycle = [{ filter: { prefix: 'tmp/' }, expiration: { days: 1 } }];
const statementOf = (name: string, Sid: string, more: object = {}): object => ({
  Sid,
  Effect: 'Allow',
  Principal: '*',
  Action: 's3:GetObject',
  Resource: `arn:aws:s3:::${name}/*`,
  ...more,
});
const policyOf = (name: string, ...more: readonly object[]): object => ({
  Version: '2012-10-17',
  Statement: [statementOf(name, 'public'), statementOf(name, 'deny', { Effect: 'Deny', Action: 's3:DeleteObject' }), ...more],
});

describe('a deleted bucket resource', () => {
  let tenants: RunningTenants;
  const read = (name: string, parameter: string): Promise<string> => readSetting(tenants.storage, name, parameter);
  /** The Sids of the policy, and `lifecycle` if there are rules. */
  const inEffect = async (name: string): Promise<readonly unknown[]> => [
    ...statementsOf(await read(name, 'policy')).map(({ Sid }) => Sid),
    ...((await read(name, 'lifecycle')) === '' ? [] : ['lifecycle']),
  ];
  const gone = (place: Resource): Promise<void> => eventually(() => tenants.kube.store.get(place) === undefined);
  const remove = (place: Resource): Promise<void> => {
    tenants.kube.store.remove(place);
    return gone(place);
  };

  before(async () => {
    tenants = await runTenants(['team']);
  });
  after(() => tenants?.[Symbol.asyncDispose]());

  for (const [name, more] of Object.entries({ retain: {}, keep: { omittedSettings: 'Keep' }, delete: { deletionPolicy: 'Delete' } }))
    test(`ends its public access and its expirations, also while the operator is down: ${name}`, async () => {
      const place = bucket('team', name);
      const { arn: AWS } = await tenants.apply(user('team', 'guest'), {});
      const policy = policyOf(name, statementOf(name, 'named', { Principal: { AWS } }));
      await tenants.apply(place, { ...more, policy, lifecycle, versioning: 'Enabled', quota: { maxObjects: 5 } });
      await tenants.storage.s3({ method: 'PUT', path: `/${name}/object`, body: 'content' });
      const readAnonymously = async (): Promise<number> => (await fetch(`http://127.0.0.1:${tenants.port}/${name}/object`)).status;
      assert.equal(await readAnonymously(), 200);
      await tenants.restart(() => tenants.kube.store.remove(place));
      await (name === 'delete' ? tenants.waitFor(place, 'BucketNotEmpty') : gone(place));
      assert.deepEqual([await readAnonymously(), await inEffect(name)], [403, name === 'delete' ? ['deny', 'named'] : ['deny']]);
      assert.match(`${await read(name, 'versioning')}${await read(name, 'quota')}`, /Enabled.*>5</s);
      assert.equal(await tenants.storage.s3({ method: 'GET', path: `/${name}/object` }), 'content');
    });

  test('gets its finalizer back at once after it was replaced', async () => {
    const [place, { store }] = [bucket('team', 'replaced'), tenants.kube];
    await tenants.apply(place, { policy: policyOf('replaced'), lifecycle });
    const object = store.get(place) ?? assert.fail('no resource');
    store.put(place, { ...object, metadata: { ...object.metadata, finalizers: [] } });
    await eventually(() => store.get(place)?.metadata?.finalizers?.length === 1);
    await remove(place);
    assert.deepEqual(await inEffect('replaced'), ['deny']);
  });

  test('ends them without its status', async () => {
    const place = bucket('team', 'restored');
    await tenants.apply(place, { policy: policyOf('restored'), lifecycle });
    await tenants.restart(() => {
      tenants.kube.store.put(place, { ...tenants.kube.store.get(place), status: {} });
      tenants.kube.store.remove(place);
    });
    await gone(place);
    assert.deepEqual(await inEffect('restored'), ['deny']);
  });

  test('ends a policy that release 0.6.0 has left in effect', async () => {
    const place = bucket('team', 'upgraded');
    await tenants.apply(place, { policy: policyOf('upgraded') });
    await tenants.restart(() => asOfPreviousRelease(tenants, place, {}));
    await tenants.waitFor(place, 'SettingRetained');
    await remove(place);
    assert.deepEqual(await inEffect('upgraded'), ['deny']);
  });

  test('names them if it was gone before it got a finalizer', async () => {
    const place = bucket('team', 'early');
    const spec = { policy: policyOf('early'), lifecycle };
    await tenants.apply(place, spec);
    asOfPreviousRelease(tenants, place, spec);
    await remove(place);
    await eventually(() => tenants.events.some((event) => event.includes('bucket early is retained with its lifecycle and policy')));
  });

  test('leaves what Keep has released, and what it never applied', async () => {
    const place = bucket(HOME, 'released');
    await tenants.apply(place, { policy: policyOf('released'), lifecycle });
    await tenants.apply(place, { omittedSettings: 'Keep' });
    await remove(place);
    await tenants.apply(place, { policy: '{"Statement": [', deletionPolicy: 'Retain' }, 'SettingRefused');
    await remove(place);
    assert.deepEqual(await inEffect('released'), ['public', 'deny', 'lifecycle']);
  });

  test('keeps the Deny of a user who is deleted with it', async () => {
    const [job, place] = [user(HOME, 'barred'), bucket(HOME, 'barring')];
    const { arn: AWS } = await tenants.apply(job, { secretName: 'first' });
    const denial = { Effect: 'Deny', Principal: { AWS }, Action: 's3:ListBucket', Resource: 'arn:aws:s3:::barring' };
    await tenants.apply(place, { policy: policyOf('barring', denial) });
    await tenants.restart(() => [job, place].forEach((one) => tenants.kube.store.remove(one)));
    await Promise.all([job, place].map(gone));
    await tenants.apply(job, { policies: [{ Version: '2012-10-17', Statement: { Effect: 'Allow', Action: 's3:*', Resource: '*' } }] });
    assert.deepEqual([await mayList(tenants.clientOf(job), 'barring'), (await inEffect('barring')).includes('public')], [false, false]);
  });

  test('leaves them to a resource that takes over and declares them', async () => {
    const [former, renamed] = [bucket('team', 'former'), bucket('team', 'renamed')];
    const spec = { bucketName: 'taken-over', policy: policyOf('taken-over'), lifecycle };
    await tenants.apply(former, spec);
    await tenants.apply(renamed, spec, 'NameTaken');
    const seen = tenants.events.length;
    await remove(former);
    await tenants.waitFor(renamed, 'InForce');
    assert.deepEqual([await inEffect('taken-over'), tenants.events.slice(seen)], [['public', 'deny', 'lifecycle'], []]);
  });

  test('stalls while its own Deny keeps the rules from being removed', async () => {
    const place = bucket('team', 'guarded');
    const denial = { Effect: 'Deny', Action: 's3:PutLifecycleConfiguration', Resource: 'arn:aws:s3:::guarded' };
    await tenants.apply(place, { policy: policyOf('guarded', statementOf('guarded', 'guard', denial)), lifecycle });
    tenants.kube.store.remove(place);
    await tenants.waitFor(place, 'RequestRefused');
    assert.deepEqual(await inEffect('guarded'), ['deny', 'guard', 'lifecycle']);
    await tenants.restart(async () => {
      await tenants.storage.s3({ method: 'DELETE', path: '/guarded', query: 'policy' });
    });
    await gone(place);
    assert.deepEqual(await inEffect('guarded'), []);
  });

  test('ends them in a namespace that is no longer enabled', async () => {
    const place = bucket('team', 'removed');
    await tenants.apply(place, { policy: policyOf('removed'), lifecycle });
    tenants.allow('Same');
    await tenants.waitFor(place, 'NamespaceNotAllowed');
    await remove(place);
    assert.deepEqual(await inEffect('removed'), ['deny']);
  });
});
