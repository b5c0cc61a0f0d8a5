/** The permissions of users that resources create, as a real node enforces them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DeleteObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { bucket, createUser, HOME, mayList, runTenants, user } from './running-tenants.ts';

test('a user has no permissions on the next bucket of a name, however long their namespace is', async () => {
  const long = 'research-foundation-models-pretraining-eu';
  await using tenants = await runTenants([long, 'other']);
  const { storage } = tenants;
  const left = user(long, 'nightly-evaluation-of-checkpoints');
  await tenants.apply(bucket(long, 'data'), {});
  await tenants.apply(left, { buckets: [{ name: 'data', access: 'ReadWrite' }] });
  const client = tenants.clientOf(left);
  assert.equal(await mayList(client, 'data'), true);
  // The operator does not notice this before its next pass.
  await storage.s3({ method: 'DELETE', path: '/data' });

  await tenants.apply(bucket('other', 'data'), {});
  assert.equal(await mayList(client, 'data'), false);
});

test('users of a closed namespace can use no bucket, not even one whose policy names them, until it is open again', async () => {
  await using tenants = await runTenants(['team']);
  const job = user('team', 'job');
  await tenants.apply(bucket('team', 'own'), {});
  const { arn } = await tenants.apply(job, { buckets: [{ name: 'own', access: 'ReadOnly' }] });
  const statement = { Effect: 'Allow', Principal: { AWS: arn }, Action: 's3:ListBucket', Resource: 'arn:aws:s3:::shared' };
  await tenants.apply(bucket('team', 'shared'), { policy: { Version: '2012-10-17', Statement: [statement] } });
  const client = tenants.clientOf(job);
  const rights = (): Promise<boolean[]> => Promise.all(['own', 'shared'].map((name) => mayList(client, name)));
  assert.deepEqual(await rights(), [true, true]);

  tenants.allow('Same');
  await tenants.waitFor(job, 'NamespaceNotAllowed');
  assert.deepEqual(await rights(), [false, false]);
  tenants.allow('All');
  await tenants.waitFor(job, 'InForce');
  assert.deepEqual(await rights(), [true, true]);
});

/** As many buckets as a user can have, with the longest names and all kinds of access. */
const MAX_BUCKETS = Array.from({ length: 32 }, (_, index) => ({
  name: `b${index}-`.padEnd(63, 'x'),
  access: ['WriteOnly', 'ReadOnly'][index] ?? 'ReadWrite',
}));

/** A policy of exactly this size that allows listing a bucket. */
function policyOf(name: string, bytes: number): string {
  const text = (Sid: string): string =>
    JSON.stringify({ Statement: [{ Sid, Effect: 'Allow', Action: 's3:ListBucket', Resource: `arn:aws:s3:::${name}` }] });
  return text('x'.repeat(bytes - text('').length));
}

test('a user gets all the buckets and policies that a resource can have', async () => {
  await using tenants = await runTenants([]);
  const job = user(HOME, 'job');
  const others = Array.from({ length: 10 }, (_, index) => `other-${index}`);
  const names = [...MAX_BUCKETS.map(({ name }) => name), ...others];
  for (const name of names) await tenants.apply(bucket(HOME, name), {});
  await tenants.apply(job, { buckets: MAX_BUCKETS, policies: others.map((name) => policyOf(name, 20_480)) });
  const client = tenants.clientOf(job);
  for (const [index, name] of names.entries()) assert.equal(await mayList(client, name), index > 0, name);

  // A policy that is too long leaves the previous one, and does not affect the others.
  const policies = [policyOf('other-0', 20_481), policyOf('other-1', 200)];
  const { conditions, keptAllows } = await tenants.apply(job, { buckets: MAX_BUCKETS, policies }, 'PolicyRefused');
  assert.match(keptAllows?.map(({ policy, statement }) => `${policy} ${statement}`).join() ?? '', /^spec\.policies\[0\] .*other-0/);
  assert.match(conditions?.[0]?.message ?? '', /status\.keptAllows stay in effect: spec\.policies\[0\] keeps /);
  assert.match(conditions?.[0]?.message ?? '', /^spec\.policies\[0\]: LimitExceeded: Maximum policy size of 20480 bytes/);
  const rights = await Promise.all([MAX_BUCKETS[31]?.name ?? '', 'other-0', 'other-1', 'other-2'].map((name) => mayList(client, name)));
  assert.deepEqual(rights, [true, true, true, false]);
});

test("other policies of a resource's user have the room that AWS gives them", async () => {
  await using tenants = await runTenants([]);
  // Without a resource, as a pass over it would remove policies that it does not name.
  await createUser(tenants.storage, { name: 'job', namespace: HOME });
  const put = (PolicyName: string, bytes: number): Promise<string> =>
    tenants.storage.iam('PutUserPolicy', { UserName: 'job', PolicyName, PolicyDocument: policyOf('data', bytes) });
  await put('openlake.policy-0', 5000);
  await put('by-hand', 2048);
  await assert.rejects(put('more', 200), /Maximum policy size of 2048 bytes/);
  for (let index = 1; index < 16; index += 1) await put(`openlake.more-${index}`, 200);
  await assert.rejects(put('openlake.more-16', 200), /LimitExceeded: Cannot exceed quota for ResourcePoliciesPerUser: 16/);
});

test('a team can empty the bucket that it is deleting, and has no permissions on the name afterwards', async () => {
  await using tenants = await runTenants(['team']);
  const [data, job] = [bucket('team', 'data'), user('team', 'job')];
  const buckets = [{ name: 'data', access: 'ReadWrite' }];
  const object = { Bucket: 'data', Key: 'file' };
  await tenants.apply(data, { deletionPolicy: 'Delete' });
  await tenants.apply(job, { buckets });
  const client = tenants.clientOf(job);
  await client.send(new PutObjectCommand({ ...object, Body: 'text' }));

  tenants.kube.store.remove(data);
  await tenants.waitFor(data, 'BucketNotEmpty');
  // A change of the spec, to be sure of a pass that knows of the deletion.
  await tenants.apply(job, { buckets, keys: { gracePeriodSeconds: 60 } });
  assert.equal(await mayList(client, 'data'), true);
  await client.send(new DeleteObjectCommand(object));

  await tenants.waitFor(job, 'BucketsMissing');
  assert.equal(tenants.kube.store.get(data), undefined);
  await tenants.storage.s3({ method: 'PUT', path: '/data' });
  assert.equal(await mayList(client, 'data'), false);
});
