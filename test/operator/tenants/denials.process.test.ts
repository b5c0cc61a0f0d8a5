/** A Deny holds through changes, reverts and prunes of a user. On a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { eventually } from '../../support/wait.ts';
import { bucket, HOME, mayList, type RunningTenants, runTenants, user } from './running-tenants.ts';

const policyOf = (statement: object): object => ({ Version: '2012-10-17', Statement: [statement] });
const DENIAL = { Effect: 'Deny', Action: 's3:*', Resource: 'arn:aws:s3:::secret' };
const ALLOW = policyOf({ Effect: 'Allow', Action: 's3:*', Resource: '*' });
const DENY = policyOf(DENIAL);

describe('denials', { concurrency: true }, () => {
  let tenants: RunningTenants;
  before(async () => {
    tenants = await runTenants(['team']);
    for (const name of ['secret', 'open']) await tenants.apply(bucket(HOME, name), {});
  });
  after(() => tenants?.[Symbol.asyncDispose]());

  test('a mistake in a Deny does not lift it', async () => {
    const job = user(HOME, 'mistaken');
    await tenants.apply(job, { policies: [ALLOW, DENY] });
    const client = tenants.clientOf(job);
    for (const mistake of [{ Conditon: {} }, { Effect: 'Denny' }]) {
      await tenants.apply(job, { policies: [ALLOW, policyOf({ ...DENIAL, ...mistake })] }, 'PolicyRefused');
      assert.equal(await mayList(client, 'secret'), false);
    }
    await tenants.apply(job, { policies: [ALLOW, DENY] });
    assert.deepEqual([await mayList(client, 'secret'), await mayList(client, 'open')], [false, true]);
    await tenants.apply(job, { policies: [ALLOW] });
    assert.ok(await mayList(client, 'secret'));
  });

  test('a Deny holds while it moves in the list', async () => {
    const job = user(HOME, 'moved');
    await tenants.apply(job, { policies: [ALLOW, DENY] });
    const client = tenants.clientOf(job);
    const answers = new Set<string>();
    const changed = new AbortController();
    const poll = async (): Promise<void> => {
      while (!changed.signal.aborted) answers.add(`${await mayList(client, 'secret')} ${await mayList(client, 'open')}`);
    };
    const change = async (): Promise<void> => {
      await tenants.apply(job, { policies: [ALLOW, ALLOW, DENY] });
      await tenants.apply(job, { policies: [ALLOW, DENY] });
    };
    await Promise.all([poll(), change().finally(() => changed.abort())]);
    assert.deepEqual([...answers], ['false true']);
  });

  test('a bucket policy covers a user who was pruned and restored', async () => {
    const job = user('team', 'restored');
    const spec = { secretName: 'first', buckets: [{ name: 'data', access: 'ReadWrite' }] };
    await tenants.apply(bucket('team', 'data'), {});
    const { arn = '' } = await tenants.apply(job, spec);
    const policy = policyOf({ ...DENIAL, Principal: { AWS: arn }, Resource: 'arn:aws:s3:::data' });
    await tenants.apply(bucket('team', 'data'), { policy });
    tenants.kube.store.remove(job);
    await eventually(() => tenants.kube.store.get(job) === undefined);
    await tenants.apply(job, { buckets: spec.buckets });
    assert.equal(await mayList(tenants.clientOf(job), 'data'), false);
  });

  test('a restored user gets no keys while the policy with their Deny names a user who is still missing', async () => {
    const [denied, other, shared] = [user('team', 'denied'), user('team', 'other'), bucket('team', 'shared')];
    const buckets = [{ name: 'shared', access: 'ReadWrite' }];
    await tenants.apply(shared, {});
    const AWS: (string | undefined)[] = [];
    for (const job of [denied, other]) AWS.push((await tenants.apply(job, { secretName: `first-${job.name}`, buckets })).arn);
    await tenants.apply(shared, { policy: policyOf({ ...DENIAL, Principal: { AWS }, Resource: 'arn:aws:s3:::shared' }) });
    for (const job of [denied, other]) tenants.kube.store.remove(job);
    await eventually(() => [denied, other].every((job) => tenants.kube.store.get(job) === undefined));
    assert.equal((await tenants.apply(denied, { buckets }, 'BucketsMissing')).accessKeyId, undefined);
    await tenants.apply(other, { buckets });
    await tenants.waitFor(denied, 'InForce');
    for (const job of [denied, other]) assert.equal(await mayList(tenants.clientOf(job), 'shared'), false);
  });

  test('a user who is restored before their bucket gets no access to it while its Deny is rejected', async () => {
    const [early, late, retained] = [user('team', 'early'), user('team', 'late'), bucket('team', 'retained')];
    const buckets = [{ name: 'retained', access: 'ReadWrite' }];
    const AWS: (string | undefined)[] = [];
    for (const job of [early, late]) AWS.push((await tenants.apply(job, { secretName: `first-${job.name}` })).arn);
    const spec = { policy: policyOf({ ...DENIAL, Principal: { AWS }, Resource: 'arn:aws:s3:::retained' }) };
    await tenants.apply(retained, spec);
    for (const one of [retained, early, late]) tenants.kube.store.remove(one);
    await eventually(() => [retained, early, late].every((one) => tenants.kube.store.get(one) === undefined));
    await tenants.apply(early, {});
    await tenants.apply(retained, spec, 'SettingRefused');
    await tenants.apply(early, { buckets }, 'BucketsMissing');
    assert.equal(await mayList(tenants.clientOf(early), 'retained'), false);
    await tenants.apply(late, {});
    await tenants.waitFor(early, 'InForce');
    assert.equal(await mayList(tenants.clientOf(early), 'retained'), false);
  });
});
