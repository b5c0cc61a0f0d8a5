/** A user in a Deny who has never existed may be misspelled, so the bucket's new grants wait. On a real node. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually } from '../../support/wait.ts';
import { bucket, mayList, runTenants, user } from './running-tenants.ts';

const listing = (Effect: string, ...AWS: readonly string[]): object => ({
  Effect,
  Principal: { AWS },
  Action: 's3:ListBucket',
  Resource: 'arn:aws:s3:::data',
});
const policyOf = (...Statement: readonly object[]): object => ({ policy: { Version: '2012-10-17', Statement } });

test('a misspelled Deny holds new grants and keeps the previous Deny, and a user who has existed holds nothing', async () => {
  await using tenants = await runTenants(['team']);
  const data = bucket('team', 'data');
  const buckets = [{ name: 'data', access: 'ReadOnly' }];
  await tenants.apply(data, {});
  const { arn: intern = '' } = await tenants.apply(user('team', 'intern'), { buckets });
  const arnOf = (name: string): string => intern.replace('intern', name);
  for (const name of ['kept', 'revoked', 'added', 'granted']) await tenants.apply(user('team', name), {});
  const readers = async (): Promise<string> => {
    const names = ['intern', 'kept', 'revoked', 'added', 'granted'];
    const answers = await Promise.all(names.map((name) => mayList(tenants.clientOf(user('team', name)), 'data')));
    return names.filter((_name, index) => answers[index]).join(' ');
  };
  await tenants.apply(data, policyOf(listing('Deny', intern), listing('Allow', arnOf('kept'), arnOf('revoked'))));

  const allow = listing('Allow', arnOf('kept'), arnOf('added'));
  const { conditions } = await tenants.apply(data, policyOf(listing('Deny', arnOf('intren')), allow), 'DeniedUserNotFound');
  assert.match(conditions?.[0]?.message ?? '', /until these users of a Deny exist: \S+team\.intren/);
  await tenants.apply(user('team', 'granted'), { buckets }, 'BucketsMissing');
  assert.equal(await readers(), 'kept');

  await tenants.apply(user('team', 'intren'), {});
  await tenants.waitFor(data, 'InForce');
  await tenants.waitFor(user('team', 'granted'), 'InForce');
  assert.equal(await readers(), 'intern kept added granted');

  await tenants.restart(() => tenants.kube.store.remove(user('team', 'intren')));
  await eventually(() => tenants.kube.store.get(user('team', 'intren')) === undefined);
  await tenants.apply(data, policyOf(listing('Deny', arnOf('intren')), listing('Allow', arnOf('revoked'))));
  assert.equal(await readers(), 'intern revoked granted');
});
