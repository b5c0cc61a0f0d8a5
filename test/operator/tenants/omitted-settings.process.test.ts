/** A setting that leaves a bucket's spec is removed or reported. On a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { readSetting } from '../../../operator/tenants/bucket/apply-settings.ts';
import { PARAMETERS } from '../../../operator/tenants/bucket/wanted-settings.ts';
import { eventually } from '../../support/wait.ts';
import { bucket, HOME, type RunningTenants, runTenants } from './running-tenants.ts';

const settingsOf = (name: string): object => ({
  encryption: { algorithm: 'AES256' },
  quota: { maxObjects: 5 },
  etag: 'crc64',
  lifecycle: [{ expiration: { days: 1 } }],
  cors: [{ allowedOrigins: ['*'], allowedMethods: ['GET'] }],
  tags: { team: 'vision' },
  policy: {
    // As Kustomize passes it on.
    Version: '2012-10-17T00:00:00Z',
    Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${name}/*` }],
  },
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

  test('by default each stays and is named, until Remove leaves the bucket like a new one', async () => {
    await tenants.apply(bucket('team', 'reverted'), settingsOf('reverted'));
    const applied = await stored('reverted');
    const message = await report('reverted', {});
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

  test('what cannot be disabled is reported until it is declared, and loses its default retention', async () => {
    await tenants.apply(bucket('team', 'versioned'), { ...REMOVE, versioning: 'Enabled' });
    assert.match(await report('versioned', REMOVE), /^spec.versioning is omitted, but versioning cannot be disabled/);
    await tenants.apply(bucket('team', 'versioned'), { ...REMOVE, versioning: 'Suspended' }, 'NotStalled');
    await tenants.apply(bucket('team', 'locked'), { ...REMOVE, objectLock: { mode: 'GOVERNANCE', days: 1 } });
    assert.match(await report('locked', REMOVE), /^spec.objectLock is omitted[^;]*$/);
    assert.doesNotMatch(await readSetting(tenants.storage, 'locked', 'object-lock'), /Rule/);
    await tenants.apply(bucket('team', 'locked'), { ...REMOVE, objectLock: {} }, 'NotStalled');
  });

  test('a cache bucket accepts Remove', async () => {
    const cache = { ...REMOVE, cache: { maxBytes: '1Gi' } };
    for (const spec of [{ ...cache, tags: { a: 'b' } }, cache]) await tenants.apply(bucket('team', 'cache'), spec);
    assert.equal(await readSetting(tenants.storage, 'cache', 'tagging'), '');
  });

  test('a pruned resource says what its bucket goes on doing', async () => {
    await tenants.apply(bucket('team', 'pruned'), settingsOf('pruned'));
    tenants.kube.store.remove(bucket('team', 'pruned'));
    await eventually(() => tenants.events.some((event) => /^BucketRetained: bucket pruned .*: lifecycle, policy\./.test(event)));
  });
});
