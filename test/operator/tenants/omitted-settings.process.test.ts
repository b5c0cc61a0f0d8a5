/** A setting that leaves a bucket's spec is removed or reported. On a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { releaseRequest } from '../../../node/client/managed-settings.ts';
import { readSetting } from '../../../operator/tenants/bucket/apply-settings.ts';
import { PARAMETERS } from '../../../operator/tenants/bucket/wanted-settings.ts';
import { eventually } from '../../support/wait.ts';
import { asOfPreviousRelease } from './previous-release.ts';
import { bucket, HOME, type RunningTenants, runTenants, user } from './running-tenants.ts';

const settingsOf = (name: string): object => ({
  encryption: { algorithm: 'AES256' },
  quota: { maxObjects: 5 },
  etag: 'crc64',
  lifecycle: [{ filter: { allKeys: true }, expiration: { days: 1 } }],
  cors: [{ allowedOrigins: ['*'], allowedMethods: ['GET'] }],
  tags: { team: 'vision' },
  policy: {
    // As Kustomize passes it on.
    Version: '2012-10-17T00:00:00Z',
    Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${name}/*` }],
  },
});
const policyOf = (...Statement: readonly object[]): object => ({ Version: '2012-10-17', Statement });
const reading = (name: string, Effect: string, Principal: unknown = '*'): object => ({
  Effect,
  Principal,
  Action: 's3:GetObject',
  Resource: `arn:aws:s3:::${name}/${Effect}/*`,
});
const QUOTA = '<QuotaConfiguration><MaxObjects>1</MaxObjects></QuotaConfiguration>';
const REMOVE = { omittedSettings: 'Remove' };

describe('omitted settings', () => {
  let tenants: RunningTenants;
  const stored = (name: string): Promise<string[]> =>
    Promise.all(
      Object.values(PARAMETERS).flatMap((parameter) => (parameter === 'cache' ? [] : readSetting(tenants.storage, name, parameter))),
    );
  const report = async (name: string, spec: object): Promise<string> => {
    const [ready, stalled] = (await tenants.apply(bucket('team', name), spec, 'SettingRetained')).conditions ?? [];
    assert.deepEqual([ready?.status, stalled?.status], ['True', 'True']);
    return stalled?.message ?? '';
  };

  before(async () => {
    tenants = await runTenants(['team']);
    await tenants.apply(bucket('team', 'plain'), {});
  });
  after(() => tenants?.[Symbol.asyncDispose]());

  const policy = (name: string): Promise<string> => readSetting(tenants.storage, name, 'policy');
  const put = (name: string, query: string, body: string): Promise<string> =>
    tenants.storage.s3({ method: 'PUT', path: `/${name}`, query, body });

  test('by default a revert leaves the bucket like a new one, and warns of each protection that ends', async () => {
    const Statement = [reading('default', 'Allow'), reading('default', 'Deny')];
    await tenants.apply(bucket('team', 'default'), { ...settingsOf('default'), policy: policyOf(...Statement) });
    await tenants.restart(() => undefined);
    const { conditions } = await tenants.apply(bucket('team', 'default'), {});
    assert.deepEqual([await stored('default'), conditions?.[1]?.status], [await stored('plain'), 'False']);
    const events = tenants.events.filter((event) => /^Setting(Reverted|Removed)/.test(event)).join('\n');
    assert.match(events, /spec.encryption, .*no longer encrypted[^]*spec.policy, .*Deny statements no longer apply/);
    assert.doesNotMatch(events, /SettingRemoved/);
  });

  test('by default the settings of others stay, also those that replaced its own', async () => {
    const foreign = JSON.stringify(policyOf(reading('shared', 'Allow'), reading('shared', 'Deny')));
    await tenants.apply(bucket(HOME, 'shared'), {
      quota: { maxObjects: 5 },
      tags: { a: 'b' },
      policy: policyOf(reading('shared', 'Allow')),
    });
    await put('shared', 'etagConfiguration', '<ETagConfiguration><Algorithm>CRC64</Algorithm></ETagConfiguration>');
    await tenants.restart(async () => {
      await tenants.storage.s3(releaseRequest('shared'));
      await put('shared', 'quota', QUOTA);
      await put('shared', 'policy', foreign);
      void tenants.apply(bucket(HOME, 'shared'), {});
    });
    const { conditions } = await tenants.waitFor(bucket(HOME, 'shared'), 'NotStalled');
    assert.match((await stored('shared')).join(), /<MaxObjects>1<.*CRC64/s);
    assert.deepEqual([await policy('shared'), await readSetting(tenants.storage, 'shared', 'tagging')], [foreign, '']);
    assert.match(conditions?.[0]?.message ?? '', /has a policy setting that this resource has not applied/);
    assert.ok(tenants.events.some((event) => /^SettingRetained: spec.policy .*changed outside/.test(event)));
  });

  test("the revert of a rejected policy leaves somebody else's", async () => {
    await tenants.apply(bucket(HOME, 'mixed'), {});
    await put('mixed', 'policy', JSON.stringify(policyOf(reading('mixed', 'Allow'))));
    await tenants.apply(bucket(HOME, 'mixed'), { policy: policyOf(reading('mixed', 'Deny'), reading('other', 'Deny')) }, 'SettingRefused');
    await tenants.apply(bucket(HOME, 'mixed'), {});
    assert.match(await policy('mixed'), /Allow/);
  });

  test('a policy is reverted together with a user whom it names', async () => {
    const [job, named] = [user('team', 'guest'), bucket('team', 'named')];
    const { arn: AWS } = await tenants.apply(job, {});
    await tenants.apply(named, { policy: policyOf(reading('named', 'Allow'), reading('named', 'Deny', { AWS })) });
    await tenants.restart(() => {
      tenants.kube.store.remove(job);
      void tenants.apply(named, {});
    });
    await tenants.waitFor(named, 'InForce');
    assert.equal(await policy('named'), '');
  });

  test('a setting is reverted although no status has recorded it', async () => {
    const place = bucket('team', 'unreported');
    await tenants.apply(place, {});
    tenants.kube.fail(`PATCH ${place.collection}/unreported/status`, { status: 500, reason: 'InternalError', times: 3 });
    const object = tenants.kube.store.get(place) ?? assert.fail('no resource');
    tenants.kube.store.put(place, { ...object, spec: { ...(object.spec as object), ...settingsOf('unreported') } });
    await eventually(async () => (await policy('unreported')) !== '');
    await tenants.apply(place, {});
    assert.deepEqual(await stored('unreported'), await stored('plain'));
  });

  test('an upgrade ends only the lifecycle rules that had left the spec, and the next change ends the rest', async () => {
    const place = bucket('team', 'upgraded');
    await tenants.apply(place, settingsOf('upgraded'));
    const applied = await policy('upgraded');
    await tenants.restart(() => asOfPreviousRelease(tenants, place, {}));
    await tenants.waitFor(place, 'SettingRetained');
    await tenants.restart(() => undefined);
    await tenants.apply(bucket('team', 'after-upgrade'), {});
    assert.deepEqual([await policy('upgraded'), await readSetting(tenants.storage, 'upgraded', 'lifecycle')], [applied, '']);
    await tenants.apply(place, { cors: [] }, 'NotStalled');
    assert.deepEqual(await stored('upgraded'), await stored('plain'));
  });

  test('a misspelled field reverts no protection', async () => {
    const encryption = { algorithm: 'AES256' };
    const denial = policyOf(reading('misspelled', 'Deny'));
    await tenants.apply(bucket('team', 'misspelled'), { encryption, policy: denial });
    const applied = await stored('misspelled');
    await tenants.apply(bucket('team', 'misspelled'), { encrypton: encryption, polcy: denial }, 'ResourceInvalid');
    assert.deepEqual(await stored('misspelled'), applied);
  });

  test('with Warn each stays and is named, until Remove leaves the bucket like a new one', async () => {
    await tenants.apply(bucket('team', 'reverted'), settingsOf('reverted'));
    const applied = await stored('reverted');
    const message = await report('reverted', { omittedSettings: 'Warn' });
    for (const field of Object.keys(settingsOf(''))) assert.ok(message.includes(`spec.${field} is omitted`), message);
    assert.deepEqual(await stored('reverted'), applied);
    assert.ok(tenants.events.includes(`SettingRetained: ${message}`));
    await tenants.apply(bucket('team', 'reverted'), REMOVE);
    assert.deepEqual(await stored('reverted'), await stored('plain'));
    await tenants.apply(bucket('team', 'reverted'), {}, 'NotStalled');
  });

  test('Keep releases a setting', async () => {
    await tenants.apply(bucket('team', 'kept'), { tags: { a: 'b' } });
    for (const spec of [{ omittedSettings: 'Keep' }, {}]) await tenants.apply(bucket('team', 'kept'), spec, 'NotStalled');
    assert.match(await readSetting(tenants.storage, 'kept', 'tagging'), /<Key>a</);
  });

  test("Remove needs no record of what was applied, and spares only an administrator's restriction on a team", async () => {
    for (const [namespace, name] of [
      [HOME, 'own'],
      ['team', 'restricted'],
    ] as const) {
      await tenants.apply(bucket(namespace, name), {});
      await tenants.storage.s3({ method: 'PUT', path: `/${name}`, query: 'quota', body: QUOTA });
      await tenants.apply(bucket(namespace, name), REMOVE);
      assert.equal((await readSetting(tenants.storage, name, 'quota')) === '', namespace === HOME);
    }
  });

  for (const omittedSettings of ['Revert', 'Remove'])
    test(`what cannot be disabled is reported until it is declared, and loses its default retention: ${omittedSettings}`, async () => {
      const [versioned, locked] = [`versioned-${omittedSettings.toLowerCase()}`, `locked-${omittedSettings.toLowerCase()}`];
      await tenants.apply(bucket('team', versioned), { omittedSettings, versioning: 'Enabled' });
      assert.match(await report(versioned, { omittedSettings }), /^spec.versioning is omitted, but versioning cannot be disabled/);
      await tenants.apply(bucket('team', versioned), { omittedSettings, versioning: 'Suspended' }, 'NotStalled');
      await tenants.apply(bucket('team', locked), { omittedSettings, objectLock: { mode: 'GOVERNANCE', days: 1 } });
      assert.match(await report(locked, { omittedSettings }), /^spec.objectLock is omitted[^;]*$/);
      assert.doesNotMatch(await readSetting(tenants.storage, locked, 'object-lock'), /Rule/);
      await tenants.apply(bucket('team', locked), { omittedSettings, objectLock: {} }, 'NotStalled');
    });

  test('a cache bucket accepts Remove', async () => {
    const cache = { ...REMOVE, cache: { maxBytes: '1Gi' } };
    for (const spec of [{ ...cache, tags: { a: 'b' } }, cache]) await tenants.apply(bucket('team', 'cache'), spec);
    assert.equal(await readSetting(tenants.storage, 'cache', 'tagging'), '');
  });
});
