/** A linked bucket whose remote lacks its Secret, on a real node. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bucket, HOME, runTenants } from './running-tenants.ts';

test('a bucket waits for the Secret of its remote as long as the cluster does', async () => {
  await using tenants = await runTenants([]);
  const late = { type: 'RemotesValid', status: 'False', reason: 'RemoteUnusable', message: 'Secret origin does not exist' };
  const link = async (name: string, remote: string, conditions: readonly object[]) => {
    await tenants.restart(() => tenants.allow('All', { remotes: [{ name: 'origin' }], conditions }));
    const spec = { remote: { name: remote, bucket: 'corp', mode: 'ReadOnly' } };
    const [ready, stalled] = (await tenants.apply(bucket(HOME, name), spec, 'SettingRefused')).conditions ?? [];
    return [stalled?.status, ready?.message.includes(late.message)];
  };
  assert.deepEqual(await link('waiting', 'origin', [late]), ['False', true]);
  assert.deepEqual(await link('mistyped', 'orign', [late]), ['True', false]);
  assert.deepEqual(await link('overdue', 'origin', [late, { ...late, type: 'Stalled', status: 'True' }]), ['True', false]);
});
