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

  test('a restored user is denied while the policy names a user who is still missing', async () => {
    const [denied, other, shared] = [user('team', 'denied'), user('team', 'other'), bucket('team', 'shared')];
    const buckets = [{ name: 'shared', access: 'ReadWrite' }];
    await tenants.apply(shared, {});
    const AWS: (string | undefined)[] = [];
    for (const job of [denied, other]) AWS.push((await tenants.apply(job, { secretName: `first-${job.name}`, buckets })).arn);
    await tenants.apply(shared, { policy: policyOf({ ...DENIAL, Principal: { AWS }, Resource: 'arn:aws:s3:::shared' }) });
    for (const job of [denied, other]) tenants.kube.store.remove(job);
    await eventually(() => [denied, other].every((job) => tenants.kube.store.get(job) === undefined));
    await tenants.apply(denied, { buckets });
    assert.equal(await mayList(tenants.clientOf(denied), 'shared'), false);
    await tenants.apply(other, { buckets });
    assert.equal(await mayList(tenants.clientOf(other), 'shared'), false);
  });

  test('the Deny of a retained bucket covers a user who is restored without it', async () => {
    const [job, retained] = [user(HOME, 'alone'), bucket(HOME, 'retained')];
    const { arn: AWS } = await tenants.apply(job, { secretName: 'first-alone' });
    await tenants.apply(retained, { policy: policyOf({ ...DENIAL, Principal: { AWS }, Resource: 'arn:aws:s3:::retained' }) });
    for (const one of [retained, job]) tenants.kube.store.remove(one);
    await eventually(() => [retained, job].every((one) => tenants.kube.store.get(one) === undefined));
    await tenants.apply(job, { policies: [ALLOW] });
    const client = tenants.clientOf(job);
    assert.deepEqual([await mayList(client, 'retained'), await mayList(client, 'open')], [false, true]);
  });

  test('a pruned user does not keep a reverted Allow in effect, and a misspelled one lifts no Deny', async () => {
    const [pruned, reader, reverted] = [user('team', 'pruned'), user('team', 'reader'), bucket('team', 'reverted')];
    const { arn = '' } = await tenants.apply(pruned, { secretName: 'first-pruned' });
    const Resource = 'arn:aws:s3:::reverted';
    const allow = { Effect: 'Allow', Principal: { AWS: (await tenants.apply(reader, {})).arn }, Action: 's3:ListBucket', Resource };
    const deny = (AWS: string): object => ({ ...DENIAL, Principal: { AWS }, Resource });
    await tenants.apply(reverted, { policy: { Version: '2012-10-17', Statement: [deny(arn), allow] } });
    tenants.kube.store.remove(pruned);
    await eventually(() => tenants.kube.store.get(pruned) === undefined);
    assert.ok(await mayList(tenants.clientOf(reader), 'reverted'));
    await tenants.apply(reverted, { policy: policyOf(deny(arn)) }, 'SettingRefused');
    assert.equal(await mayList(tenants.clientOf(reader), 'reverted'), false);

    await tenants.apply(reverted, { policy: policyOf(deny(`${arn}x`)) }, 'SettingRefused');
    await tenants.apply(pruned, { buckets: [{ name: 'reverted', access: 'ReadWrite' }] });
    assert.equal(await mayList(tenants.clientOf(pruned), 'reverted'), false);
  });
});
