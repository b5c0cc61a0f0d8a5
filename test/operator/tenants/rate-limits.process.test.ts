/** Rate limits as fields of resources, and an administrator's limits that no tenant lifts. On a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { parseResponse } from '../../../node/client/aws-client.ts';
import { bucketLimitIn, principalLimitsIn, writeBucketLimitRequest } from '../../../node/client/rate-limits.ts';
import { describeLimit, describeLimits } from '../../../node/text/rate-limit.ts';
import { readSetting } from '../../../operator/tenants/bucket/apply-settings.ts';
import { createStorageClient } from '../../../operator/tenants/storage-client.ts';
import { eventually } from '../../support/wait.ts';
import { bucket, HOME, mayList, type Resource, type RunningTenants, runTenants, user } from './running-tenants.ts';

const rate = (requestsPerSecond: number) => ({ rateLimit: { requestsPerSecond } });
const becomes = (read: () => Promise<string>, wanted: string): Promise<unknown> =>
  eventually(
    async () => (await read()) === wanted,
    () => `"${wanted}"`,
  );
const messageOf = ({ conditions }: Awaited<ReturnType<RunningTenants['apply']>>): string => conditions?.[0]?.message ?? '';

describe('rate limits', () => {
  let tenants: RunningTenants;
  before(async () => {
    tenants = await runTenants(['team']);
  });
  after(() => tenants?.[Symbol.asyncDispose]());

  const limitsOf = async (kind: 'User' | 'Role', name: string): Promise<string> => {
    const response = parseResponse(await tenants.storage.iam(`Get${kind}RateLimit`, { [`${kind}Name`]: name }));
    return describeLimits(principalLimitsIn(response.only(`Get${kind}RateLimitResult`)));
  };
  const limitOf = async (name: string): Promise<string> =>
    describeLimit(bucketLimitIn(await readSetting(tenants.storage, name, 'rate-limit')));
  const list = (...rateLimits: readonly object[]): void => tenants.allow('All', { rateLimits });
  const remove = async (resource: Resource): Promise<void> => {
    tenants.kube.store.remove(resource);
    await eventually(() => tenants.kube.store.get(resource) === undefined);
    // This API server collects no garbage.
    const secret = { collection: `/api/v1/namespaces/${resource.namespace}/secrets`, name: resource.name };
    if (resource.kind === 'OpenLakeUser') tenants.kube.store.remove(secret);
  };

  test("a user's field is applied, restored and removed", async () => {
    const job = user('team', 'own');
    const spec = { rateLimit: { requestsPerSecond: 500, bytesPerSecond: '1Gi' } };
    assert.match(messageOf(await tenants.apply(job, spec)), /500 requests\/s, 1\.0 GiB\/s \(OpenLakeUser\)/);
    await tenants.restart(async () => {
      await tenants.storage.iam('DeleteUserRateLimit', { UserName: 'team.own', Source: 'OpenLakeUser' });
    });
    await becomes(() => limitsOf('User', 'team.own'), '500 requests/s, 1.0 GiB/s (OpenLakeUser)');
    await tenants.apply(job, {});
    assert.equal(await limitsOf('User', 'team.own'), '');
  });

  test('a revocation takes effect although the limit beside it is invalid', async () => {
    const job = user('team', 'revoked');
    await tenants.apply(bucket('team', 'revoked'), {});
    await tenants.apply(job, { buckets: [{ name: 'revoked', access: 'ReadOnly' }], ...rate(500) });
    const status = await tenants.apply(job, { rateLimit: { bytesPerSecond: 100 } }, 'RateLimitRefused');
    assert.match(messageOf(status), /spec\.rateLimit\.bytesPerSecond .*100.*64KiB/);
    assert.equal(await mayList(tenants.clientOf(job), 'revoked'), false);
    assert.equal(await limitsOf('User', 'team.revoked'), '500 requests/s (OpenLakeUser)');
  });

  test('a resource does not limit a user whom it has not created', async () => {
    await tenants.storage.iam('CreateUser', { UserName: 'team.foreign' });
    await tenants.apply(user('team', 'foreign'), rate(1), 'NameTaken');
    assert.equal(await limitsOf('User', 'team.foreign'), '');
  });

  test("the cluster's limit of a user outlasts the tenant's edits and the resource, and ends with its entry", async () => {
    const job = user('team', 'lister');
    await tenants.apply(job, {});
    const trust = JSON.stringify({ Statement: { Effect: 'Deny', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' } });
    await tenants.storage.iam('CreateRole', { RoleName: 'Trainer', AssumeRolePolicyDocument: trust });
    list(...['team.lister', 'absent'].map((name) => ({ kind: 'User', name, requestsPerSecond: 10 })), {
      kind: 'Role',
      name: 'trainer',
      bytesPerSecond: '1Mi',
    });
    await becomes(
      async () => /10 requests\/s \(\w+\)/.exec(messageOf(await tenants.waitFor(job, 'InForce')))?.[0] ?? '',
      '10 requests/s (OpenLakeCluster)',
    );
    assert.equal(await limitsOf('Role', 'Trainer'), '1.0 MiB/s (OpenLakeCluster)');
    assert.ok(tenants.events.includes('RateLimitNotApplied: spec.rateLimits is not applied to user absent: it does not exist'));
    await remove(job);
    await tenants.apply(job, rate(900));
    assert.equal(await limitsOf('User', 'team.lister'), '10 requests/s (OpenLakeCluster); 900 requests/s (OpenLakeUser)');
    await tenants.restart(() => list());
    await becomes(() => limitsOf('User', 'team.lister'), '900 requests/s (OpenLakeUser)');
    await becomes(() => limitsOf('Role', 'Trainer'), '');
  });

  test("a command's limit outlasts the resource, whose deletion still ends all access", async () => {
    const job = user('team', 'kept');
    const buckets = [{ name: 'kept', access: 'ReadOnly' }];
    await tenants.apply(bucket('team', 'kept'), {});
    await tenants.apply(job, { buckets });
    const client = tenants.clientOf(job);
    await tenants.storage.iam('PutUserRateLimit', { UserName: 'team.kept', RequestsPerSecond: '70' });
    await remove(job);
    await assert.rejects(mayList(client, 'kept'), { name: 'InvalidAccessKeyId' });
    await tenants.apply(job, { buckets });
    assert.equal(await limitsOf('User', 'team.kept'), '70 requests/s (Administrator)');
    assert.equal(await mayList(tenants.clientOf(job), 'kept'), true);
  });

  test("policies let a user change others' limits, but neither their own nor those of resources", async () => {
    const admin = user(HOME, 'admin');
    await tenants.apply(admin, { policies: [{ Version: '2012-10-17', Statement: { Effect: 'Allow', Action: 'iam:*', Resource: '*' } }] });
    await tenants.storage.iam('CreateUser', { UserName: 'other' });
    const { accessKeyId: accessKey, secretAccessKey: secretKey } = await tenants.clientOf(admin).config.credentials();
    const signer = { accessKey, secretKey, region: tenants.region };
    const { iam } = createStorageClient({ nodes: ['127.0.0.1'], port: tenants.port, signer, tls: undefined, nowMs: Date.now });
    await iam('PutUserRateLimit', { UserName: 'other', RequestsPerSecond: '5' });
    await assert.rejects(iam('DeleteUserRateLimit', { UserName: 'HOME.admin' }), /cannot change its own rate limit/);
    await assert.rejects(iam('DeleteUserRateLimit', { UserName: 'other', Source: 'OpenLakeCluster' }), /Only the root user/);
  });

  test("a bucket's field is applied, and its omission follows omittedSettings", async () => {
    const data = bucket('team', 'own');
    await tenants.apply(data, { rateLimit: { bytesPerSecond: '100Mi' } });
    assert.equal(await limitOf('own'), '100.0 MiB/s');
    assert.match(messageOf(await tenants.apply(data, { rateLimit: { bytesPerSecond: 0 } }, 'SettingRefused')), /spec\.rateLimit: .*64KiB/);
    await tenants.apply(data, { omittedSettings: 'Warn' }, 'SettingRetained');
    assert.equal(await limitOf('own'), '100.0 MiB/s');
    await tenants.apply(data, {});
    assert.equal(await limitOf('own'), '');
  });

  test("a command's limit of a bucket holds against the tenant's resource", async () => {
    const data = bucket('team', 'restricted');
    await tenants.apply(data, rate(500));
    await tenants.storage.s3(writeBucketLimitRequest('restricted', { requestsPerSecond: 5 }));
    assert.match(messageOf(await tenants.apply(data, rate(600), 'SettingRefused')), /An administrator has set the rate limit/);
    await tenants.apply(data, {}, 'NotStalled');
    await tenants.apply(data, { omittedSettings: 'Remove', deletionPolicy: 'Delete' });
    await remove(data);
    assert.equal(await limitOf('restricted'), '5 requests/s');
  });

  for (const namespace of ['team', HOME])
    test(`the cluster's limit of a bucket of ${namespace} replaces the resource's until its entry is removed`, async () => {
      const [name, bare] = [`listed-${namespace}`, `bare-${namespace}`];
      const data = bucket(namespace, name);
      await tenants.apply(data, rate(500));
      list(...[name, bare].map((one) => ({ kind: 'Bucket', name: one, requestsPerSecond: 5 })));
      assert.match(messageOf(await tenants.waitFor(data, 'SettingRefused')), /an administrator limits this bucket to 5 requests\/s/);
      await tenants.apply(bucket(namespace, bare), { omittedSettings: 'Remove' });
      assert.deepEqual([await limitOf(name), await limitOf(bare)], ['5 requests/s', '5 requests/s']);
      await tenants.apply(bucket(namespace, bare), { omittedSettings: 'Keep' });
      await tenants.restart(() => list());
      await tenants.waitFor(data, 'InForce');
      assert.deepEqual([await limitOf(name), await limitOf(bare)], ['500 requests/s', '']);
    });
});
