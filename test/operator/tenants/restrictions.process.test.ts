/** A namespace cannot override an administrator's restrictions on its bucket. On a real node. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { createStorageClient, type StorageClient } from '../../../operator/tenants/storage-client.ts';
import { eventually } from '../../support/wait.ts';
import { bucket, HOME, mayList, type Resource, type RunningTenants, runTenants, user } from './running-tenants.ts';

const policyOf = (name: string, statement: object): object => ({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: 's3:*', Resource: [`arn:aws:s3:::${name}`, `arn:aws:s3:::${name}/*`], ...statement }],
});
const quota = (objects: number): string => `<QuotaConfiguration><MaxObjects>${objects}</MaxObjects></QuotaConfiguration>`;
const block = (isOn: boolean): string =>
  `<PublicAccessBlockConfiguration><BlockPublicPolicy>${isOn}</BlockPublicPolicy></PublicAccessBlockConfiguration>`;
const logging = (target: string): string =>
  `<BucketLoggingStatus><LoggingEnabled><TargetBucket>${target}</TargetBucket><TargetPrefix/></LoggingEnabled></BucketLoggingStatus>`;
const versioning = (status: string): string => `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
const lock = (rule: string): string =>
  `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
const retention = (mode: string): string => `<Rule><DefaultRetention><Mode>${mode}</Mode><Days>1</Days></DefaultRetention></Rule>`;
const ownership = (name: string): string =>
  `<OwnershipControls><Rule><ObjectOwnership>${name}</ObjectOwnership></Rule></OwnershipControls>`;
const LIFECYCLE =
  '<LifecycleConfiguration><Rule><ID>a</ID><Filter/><Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>';

/** Writes a setting, or deletes it if the body is empty. */
const write = (client: StorageClient, target: string, body = ''): Promise<string> => {
  const [name = '', query = ''] = target.split('?');
  return client.s3({ method: body === '' ? 'DELETE' : 'PUT', path: `/${name}`, query, body });
};

describe("a namespace's bucket", () => {
  let tenants: RunningTenants;
  let root: StorageClient;
  /** The user `job` of the namespace `team`. */
  let tenant: StorageClient;
  let Principal: object;
  const job = user('team', 'job');

  const signedBy = async (resource: Resource): Promise<StorageClient> => {
    const { accessKeyId: accessKey, secretAccessKey: secretKey } = await tenants.clientOf(resource).config.credentials();
    const signer = { accessKey, secretKey, region: tenants.region };
    return createStorageClient({ nodes: ['127.0.0.1'], port: tenants.port, signer, tls: undefined, nowMs: Date.now });
  };
  const read = (name: string, query: string): Promise<string> => root.s3({ method: 'GET', path: `/${name}`, query });
  const refusal = async (name: string, spec: object): Promise<string> =>
    (await tenants.apply(bucket('team', name), spec, 'SettingRefused')).conditions?.[0]?.message ?? '';
  const remove = async (resource: Resource): Promise<void> => {
    tenants.kube.store.remove(resource);
    await eventually(() => tenants.kube.store.get(resource) === undefined);
  };

  before(async () => {
    tenants = await runTenants(['team', 'other']);
    root = tenants.storage;
    Principal = { AWS: (await tenants.apply(job, {})).arn };
    tenant = await signedBy(job);
    await root.s3({ method: 'PUT', path: '/logs' });
  });
  after(() => tenants?.[Symbol.asyncDispose]());

  test("keeps the administrator's restrictions against a user to whom its policy allows everything", async () => {
    await tenants.apply(bucket('team', 'direct'), { policy: policyOf('direct', { Principal }) });
    for (const [setting, restriction, ...attempts] of [
      ['publicAccessBlock', block(true), '', block(false)],
      ['quota', quota(1), '', quota(2)],
      ['logging', logging('logs'), '<BucketLoggingStatus/>', logging('direct')],
      ['lifecycle', LIFECYCLE, ''],
      ['versioning', versioning('Enabled'), versioning('Suspended')],
      ['object-lock', lock(retention('GOVERNANCE')), lock('')],
      ['ownershipControls', ownership('BucketOwnerEnforced'), '', ownership('ObjectWriter')],
      ['namespace', '<BucketNamespace><Name>team</Name></BucketNamespace>', ''],
    ] as const) {
      await write(root, `direct?${setting}`, restriction);
      const stored = await read('direct', setting);
      for (const attempt of attempts) {
        for (const query of [setting, `${setting}&x-openlake-applied=${setting}&x-openlake-namespace=team`])
          await assert.rejects(write(tenant, `direct?${query}`, attempt), { code: 'AccessDenied' }, `${query} ${attempt}`);
      }
      assert.equal(await read('direct', setting), stored);
    }
    await assert.rejects(write(tenant, 'direct'), /only an administrator can delete the bucket/);
    await assert.rejects(write(tenant, 'direct?policy', JSON.stringify(policyOf('direct', { Principal: '*' }))), /BlockPublicPolicy/);
  });

  test('lets the namespace change what it has set itself, and what the administrator has removed', async () => {
    await tenants.apply(bucket('team', 'own'), { policy: policyOf('own', { Principal }), quota: { maxObjects: 1 } });
    await tenants.apply(bucket('team', 'own'), { omittedSettings: 'Keep' });
    for (const [setting, body] of [
      ['quota', quota(2)],
      ['publicAccessBlock', block(true)],
      ['publicAccessBlock', ''],
    ])
      await write(tenant, `own?${setting}`, body);
    await write(root, 'own?quota', quota(3));
    await write(root, 'own?quota');
    await write(tenant, 'own?quota', quota(4));
    await tenants.apply(bucket('team', 'own'), { quota: { maxObjects: 5 }, deletionPolicy: 'Delete' });
    assert.match(await read('own', 'quota'), />5</);
    await remove(bucket('team', 'own'));
    await assert.rejects(read('own', 'quota'), { code: 'NoSuchBucket' });
  });

  test("keeps the administrator's quota and policy against its resource, also one that is deleted and made again", async () => {
    const data = bucket('team', 'data');
    await tenants.apply(data, { quota: { maxObjects: 100 }, deletionPolicy: 'Delete' });
    const denial = JSON.stringify(policyOf('data', { Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject' }));
    await write(root, 'data?quota', quota(1));
    await write(root, 'data?policy', denial);
    for (const round of ['first', 'second']) {
      // Naming the same value does not make it the namespace's.
      await tenants.apply(data, { quota: { maxObjects: 1 }, deletionPolicy: 'Delete' });
      assert.match(
        await refusal('data', { quota: { maxObjects: 2 }, deletionPolicy: 'Delete' }),
        /^spec\.quota: .*An administrator has set/,
        round,
      );
      assert.match(await refusal('data', { quota: {}, policy: {}, deletionPolicy: 'Delete' }), /^spec\.quota: .*; spec\.policy: /, round);
      await remove(data);
      assert.match(await read('data', 'quota'), />1</);
      assert.equal(await read('data', 'policy'), denial);
    }
    assert.match(tenants.events.join('\n'), /BucketRetained: bucket data is retained: .*quota/);
  });

  test('takes a user for an administrator if their own policy allows the request', async () => {
    const admin = user(HOME, 'admin');
    await tenants.apply(admin, { policies: [policyOf('shared', {})] });
    await tenants.apply(bucket('team', 'shared'), { policy: policyOf('shared', { Principal }) });
    await write(root, 'shared?quota', quota(1));
    await write(await signedBy(admin), 'shared?quota', quota(2));
    await assert.rejects(write(tenant, 'shared?quota'), { code: 'AccessDenied' });
  });

  test("in the cluster's own namespace is kept as its resource specifies", async () => {
    await tenants.apply(bucket(HOME, 'home'), {});
    await write(root, 'home?quota', quota(1));
    await tenants.apply(bucket(HOME, 'home'), { quota: { maxObjects: 200 } });
    assert.match(await read('home', 'quota'), />200</);
  });

  test('that moves to another namespace is closed to the old one at once', async () => {
    await tenants.apply(bucket('team', 'stays'), {});
    await tenants.apply(bucket('team', 'moves'), { policy: policyOf('moves', { Principal }) });
    await tenants.apply(job, { buckets: ['stays', 'moves'].map((name) => ({ name, access: 'ReadWrite' })) });
    await write(root, 'moves?ownershipControls', ownership('ObjectWriter'));
    await write(root, 'moves?logging', logging('stays'));
    await write(root, 'moves?quota', quota(1));
    const everybody =
      '<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group"><URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee>';
    const owner = /<Owner>.*?<\/Owner>/.exec(await read('moves', 'acl'))?.[0];
    const grant = `<Grant>${everybody}<Permission>READ</Permission></Grant>`;
    await write(tenant, 'moves?acl', `<AccessControlPolicy>${owner}<AccessControlList>${grant}</AccessControlList></AccessControlPolicy>`);

    await write(root, 'moves?namespace', '<BucketNamespace><Name>other</Name></BucketNamespace>');
    const client = tenants.clientOf(job);
    assert.deepEqual([await mayList(client, 'moves'), await mayList(client, 'stays')], [false, true]);
    await assert.rejects(read('moves', 'policy'), { code: 'NoSuchBucketPolicy' });
    assert.doesNotMatch(await read('moves', 'logging'), /stays/);
    await assert.rejects(write(root, 'moves?policy&x-openlake-namespace=team'), /does not belong to the namespace team/);
    await tenants.apply(bucket('other', 'moves'), { quota: {} }, 'SettingRefused');
  });

  test("cannot have the name of the cluster's access log bucket", async () => {
    await tenants.apply(bucket('team', 'thief'), { bucketName: 'audit' }, 'NameTaken');
    await assert.rejects(read('audit', 'namespace'), { code: 'NoSuchBucket' });
    await tenants.apply(bucket(HOME, 'audit'), {});
  });

  test('gets no new COMPLIANCE lock once the cluster denies that, and keeps the one that it has', async () => {
    const kept = { omittedSettings: 'Keep' };
    const [compliance, governance] = ['COMPLIANCE', 'GOVERNANCE'].map((mode) => ({ ...kept, objectLock: { mode, days: 1 } }));
    const policy = policyOf('governed', { Principal });
    await tenants.apply(bucket('team', 'archive'), { ...compliance, policy: policyOf('archive', { Principal }) });
    await tenants.apply(bucket('team', 'governed'), { ...governance, policy });
    // The policy stays, although the resource no longer names it.
    await tenants.apply(bucket('team', 'governed'), { ...governance });
    const client = tenants.clientOf(job);
    const upload = (Bucket: string, more: object = {}): Promise<unknown> =>
      client.send(new PutObjectCommand({ Bucket, Key: 'k', Body: 'x', ...more }));
    const locked = { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: new Date(Date.now() + 3_600_000) };
    await upload('governed', locked);

    tenants.allow('All', { complianceLock: 'Deny' });
    await tenants.apply(bucket('team', 'archive'), { ...compliance, tags: {} });
    assert.match(await refusal('governed', { ...compliance }), /^spec\.objectLock: COMPLIANCE is denied/);
    assert.match(await refusal('archive', { ...kept, objectLock: { mode: 'COMPLIANCE', years: 100 } }), /COMPLIANCE is denied/);
    for (const spec of [governance, { ...governance, policy }]) {
      await tenants.apply(bucket('team', 'governed'), { ...spec });
      await assert.rejects(upload('governed', locked), { name: 'AccessDenied' });
      await assert.rejects(write(tenant, 'governed?object-lock', lock(retention('COMPLIANCE'))), { code: 'AccessDenied' });
      await assert.rejects(write(tenant, 'governed?policy', JSON.stringify(policy)), { code: 'AccessDenied' });
      for (const name of ['governed', 'archive']) await upload(name);
    }
    await tenants.apply(bucket(HOME, 'legal'), { ...compliance });

    tenants.allow('All');
    await tenants.apply(bucket('team', 'governed'), { ...compliance });
    await upload('governed', locked);
  });
});
