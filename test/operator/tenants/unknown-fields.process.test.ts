/** An unknown field lifts no limit or lock, and makes no link. test/kube/team-changes.test.ts has the rest, on a real API server. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { UserStatus } from '../../../operator/api/user.ts';
import { readSetting } from '../../../operator/tenants/bucket/apply-settings.ts';
import { eventually } from '../../support/wait.ts';
import { bucket, type RunningTenants, runTenants, user } from './running-tenants.ts';

const messageOf = ({ conditions }: UserStatus): string => conditions?.find(({ type }) => type === 'Ready')?.message ?? '';

describe('unknown fields', () => {
  let tenants: RunningTenants;
  before(async () => {
    tenants = await runTenants(['team']);
  });
  after(() => tenants?.[Symbol.asyncDispose]());

  const settings = [
    ['quota', 'quota', { maxBytes: '1Gi' }, { maxSize: '1Gi' }],
    ['rateLimit', 'rate-limit', { requestsPerSecond: 50 }, { requestPerSecond: 50 }],
    ['objectLock', 'object-lock', { mode: 'GOVERNANCE', days: 1 }, { defaultRetention: { mode: 'GOVERNANCE', days: 1 } }],
  ] as const;
  for (const [field, parameter, valid, mistaken] of settings)
    test(`a bucket keeps its ${field}, and gets its other settings`, async () => {
      const place = bucket('team', parameter);
      await tenants.apply(place, { [field]: valid });
      const stored = await readSetting(tenants.storage, place.name, parameter);
      const status = await tenants.apply(place, { [field]: mistaken, tags: { team: 'red' } }, 'SettingRefused');
      assert.match(messageOf(status), new RegExp(`spec\\.${field}\\.\\w+ is an unknown key`));
      assert.equal(await readSetting(tenants.storage, place.name, parameter), stored);
      assert.match(await readSetting(tenants.storage, place.name, 'tagging'), /red/);
    });

  test('a bucket whose only lifecycle rule is refused has none', async () => {
    const [place, expiration] = [bucket('team', 'rules'), { days: 7 }];
    const mistakes = [
      { filters: { prefix: 'tmp/' }, expiration },
      { filter: { prefx: 'tmp/' }, expiration },
      { expiration: { ...expiration, prefix: 'tmp/' } },
      { noncurrentVersionExpiration: { noncurrentDays: 1, newerVersions: 5 } },
      { abortIncompleteMultipartUpload: { daysAfterInitiation: 1, prefix: 'tmp/' } },
    ];
    for (const rule of mistakes) {
      await tenants.apply(place, { lifecycle: [{ filter: { allKeys: true }, expiration }] });
      await tenants.apply(place, { lifecycle: [rule] }, 'SettingRefused');
      assert.equal(await readSetting(tenants.storage, place.name, 'lifecycle'), '', JSON.stringify(rule));
    }
  });

  test('a misspelled or displaced setting of a bucket removes nothing, and its users gain no access meanwhile', async () => {
    const [place, reader] = [bucket('team', 'held'), user('team', 'reader')];
    const Resource = 'arn:aws:s3:::held/secret/*';
    const policy = { Version: '2012-10-17', Statement: [{ Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource }] };
    await tenants.apply(place, { policy });
    const stored = await readSetting(tenants.storage, place.name, 'policy');
    for (const mistake of [{ polcy: policy }, { quota: { policy } }]) {
      assert.match(messageOf(await tenants.apply(place, mistake, 'ResourceInvalid')), /is an unknown key: expected (spec\.)?policy/);
      await tenants.apply(reader, { buckets: [{ name: 'held', access: 'ReadOnly' }] }, 'BucketsMissing');
      assert.equal(await readSetting(tenants.storage, place.name, 'policy'), stored);
    }
  });

  test('a user with a misspelled field is not created', async () => {
    const status = await tenants.apply(user('team', 'typo'), { rateLimt: { requestsPerSecond: 50 } }, 'ResourceInvalid');
    assert.match(messageOf(status), /spec\.rateLimt is an unknown key: expected rateLimit/);
    await assert.rejects(tenants.storage.iam('GetUser', { UserName: 'team.typo' }), { code: 'NoSuchEntity' });
  });

  test('a link is not made', async () => {
    for (const mistake of [{ path: 'mine/' }, { remoteExpirations: [{ days: 7, filter: { prefix: 'tmp/' } }] }]) {
      const remote = { name: 'origin', bucket: 'corp', mode: 'WriteBack', ...mistake };
      const status = await tenants.apply(bucket('team', 'linked'), { remote }, 'SettingRefused');
      assert.match(messageOf(status), /^spec\.remote\.\S+ is an unknown key/);
    }
  });

  test('a user keeps their own limit and that of the cluster, and hears of a mistake in keys', async () => {
    const job = user('team', 'job');
    const limits = (): Promise<string> => tenants.storage.iam('GetUserRateLimit', { UserName: 'team.job' });
    const entry = { kind: 'User', name: 'team.job', requestsPerSecond: 70 };
    await tenants.apply(job, { rateLimit: { requestsPerSecond: 50 } });
    tenants.allow('All', { rateLimits: [{ ...entry, bytesPerSecond: 123_456 }] });
    await eventually(async () => (await limits()).includes('>123456<'));

    tenants.allow('All', { rateLimits: [{ ...entry, bytesPerSec: 123_456 }] });
    await eventually(() => tenants.events.some((event) => /^RateLimitNotApplied: .*bytesPerSec is an unknown key/.test(event)));
    const status = await tenants.apply(job, { rateLimit: { requestPerSecond: 50 }, keys: { gracePeriod: 0 } }, 'FieldRefused');
    assert.match(messageOf(status), /rateLimit\.requestPerSecond is an unknown key.*keys\.gracePeriod is an unknown key/);
    for (const rate of ['>50<', '>123456<']) assert.ok((await limits()).includes(rate), rate);
  });

  test('an exception from All admits no further namespace', async () => {
    const excepting = { except: ['team'], rateLimits: [] };
    await tenants.restart(() => tenants.allow('All', excepting));
    assert.match(messageOf(await tenants.apply(bucket('team', 'excepted'), {}, 'NamespaceNotEnabled')), /has an unknown field/);
  });

  test('a misspelled complianceLock denies the lock', async () => {
    const misspelled = { complianceLocks: 'Deny', rateLimits: [] };
    await tenants.restart(() => tenants.allow('All', misspelled));
    const status = await tenants.apply(bucket('team', 'locked'), { objectLock: { mode: 'COMPLIANCE', days: 1 } }, 'SettingRefused');
    assert.match(messageOf(status), /COMPLIANCE is denied/);
  });
});
