/** A linked bucket whose remote lacks its Secret, on a real node. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bucket, HOME, runTenants } from './running-tenants.ts';

test('a bucket waits for the Secret of its remote as long as the cluster does', async () => {
  await using tenants = await runTenants([]);
  const late = { type: 'RemotesValid', status: 'False', reason: 'RemoteUnusable', message: 'Secret origin does not exist' };
  const link = async (name: string, remote: object, conditions: readonly object[]) => {
    await tenants.restart(() => tenants.allow('All', { remotes: [{ name: 'origin' }], conditions }));
    const warnings = tenants.events.length;
    const spec = { remote: { name: 'origin', bucket: 'corp', allKeys: true, mode: 'ReadOnly', ...remote } };
    const [ready, stalled] = (await tenants.apply(bucket(HOME, name), spec, 'SettingRefused')).conditions ?? [];
    assert.equal(ready?.status, 'False');
    if (stalled?.status === 'False') assert.doesNotMatch(tenants.events.slice(warnings).join(), /SettingRefused/);
    return [stalled?.status, ready.message.includes(late.message)];
  };
  assert.deepEqual(await link('waiting', {}, [late]), ['False', true]);
  // The Secret has come, and the nodes have yet to load it.
  assert.deepEqual(await link('loading', {}, [{ type: 'ConfigApplied', status: 'False', reason: 'ConfigPending' }]), ['False', false]);
  assert.deepEqual(await link('mistyped', { name: 'orign' }, [late]), ['True', false]);
  assert.deepEqual(await link('invalid', { deletes: 'Mirror' }, [late]), ['True', false]);
  assert.deepEqual(await link('overdue', {}, [late, { ...late, type: 'Stalled', status: 'True' }]), ['True', false]);
});
