/** Nodes refuse what the operator would undo, and nothing else. What it removes unasked is reported. On a real node with a remote. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import { putLinkRequest } from '../../../node/client/link-requests.ts';
import { releaseRequest } from '../../../node/client/managed-settings.ts';
import type { LinkOptions } from '../../../node/text/link-options.ts';
import { wantedSettings } from '../../../operator/tenants/bucket/wanted-settings.ts';
import { createStorageClient } from '../../../operator/tenants/storage-client.ts';
import { eventually } from '../../support/wait.ts';
import { startOrigin } from './origin.ts';
import { bucket, HOME, type RunningTenants, runTenants, user } from './running-tenants.ts';

const stack = new AsyncDisposableStack();
let tenants: RunningTenants;

before(async () => {
  const { endpoint, keys } = stack.use(await startOrigin());
  const allow = [HOME, 'team'].map((namespace) => ({ namespace, bucket: 'corp' }));
  tenants = stack.use(await runTenants(['team'], [{ name: 'origin', endpoint, ...keys, allow }]));
});
after(() => stack.disposeAsync());

const REMOVE = { omittedSettings: 'Remove' };
const policyOf = (name: string, statement: object = {}): object => ({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject', Resource: `arn:aws:s3:::${name}/*`, ...statement }],
});
const settingsOf = (name: string): Record<string, unknown> => ({
  encryption: { algorithm: 'AES256' },
  quota: { maxObjects: 5 },
  etag: 'crc64',
  lifecycle: [{ status: 'Enabled', filter: { allKeys: true }, expiration: { days: 1 } }],
  cors: [{ allowedOrigins: ['*'], allowedMethods: ['GET'] }],
  tags: { team: 'vision' },
  policy: policyOf(name),
});
const FIELDS = Object.keys(settingsOf(''));

/** `done`, or the field that the refusal names. */
const outcomeOf = (request: Promise<unknown>): Promise<string> =>
  request.then(
    () => 'done',
    (error: unknown) => {
      if (!(error instanceof AwsError)) throw error;
      return (error.reason === 'ManagedByResource' && /Change spec\.([\w.]+) instead/.exec(error.message)?.[1]) || error.code;
    },
  );

/** Writes the settings of a spec through S3. */
async function write(name: string, spec: object, client = tenants.storage): Promise<string[]> {
  const outcomes: string[] = [];
  for (const { parameter, document } of wantedSettings({ clusterRef: { name: 'lake' }, deletionPolicy: 'Retain', ...spec }))
    outcomes.push(await outcomeOf(client.s3({ method: document ? 'PUT' : 'DELETE', path: `/${name}`, query: parameter, body: document })));
  return outcomes;
}
const link = (name: string, more: Partial<LinkOptions> = {}, isForced = false): Promise<string> =>
  outcomeOf(
    tenants.storage.s3(putLinkRequest(name, { remote: 'origin', bucket: 'corp', prefix: name, mode: 'Backup', ...more }, { isForced })),
  );
const unlink = (name: string): Promise<string> => outcomeOf(tenants.storage.s3({ method: 'DELETE', path: `/${name}`, query: 'remote' }));
const isFree = async (name: string): Promise<boolean> => (await write(name, { tags: { a: 'b' } }))[0] === 'done';
const done = (count: number): string[] => Array.from({ length: count }, () => 'done');
/** The fields in the warnings since the last call. */
let seen = 0;
function warned(): string[] {
  const events = tenants.events.slice(seen);
  seen += events.length;
  return events.flatMap((event) => /^SettingRemoved: .* spec\.(\w+)/.exec(event)?.[1] ?? []);
}

test("Remove refuses every setting and a link in the cluster's namespace, also to root, and the other modes none", async () => {
  await tenants.apply(bucket(HOME, 'strict'), REMOVE);
  assert.deepEqual(await write('strict', settingsOf('strict')), FIELDS);
  assert.equal(await link('strict'), 'remote');
  assert.deepEqual(await write('strict', { quota: {}, etag: 'md5' }), done(2));
  assert.deepEqual(await write('strict', { objectLock: {} }), done(2));
  assert.deepEqual(await write('strict', { objectLock: { mode: 'GOVERNANCE', days: 1 } }), ['done', 'objectLock']);
  for (const omittedSettings of ['Revert', 'Warn', 'Keep']) {
    await tenants.apply(bucket(HOME, 'strict'), { omittedSettings });
    assert.deepEqual(await write('strict', { quota: { maxObjects: omittedSettings.charCodeAt(0) } }), done(1));
  }
});

test('a declared setting can be repeated but not changed, and the resource still changes it', async () => {
  const spec = { ...settingsOf('declared'), versioning: 'Enabled' };
  await tenants.apply(bucket(HOME, 'declared'), spec);
  assert.deepEqual(await write('declared', spec), done(8));
  const empty = { versioning: 'Suspended', encryption: {}, quota: {}, etag: 'none', lifecycle: [], cors: [], tags: {}, policy: {} };
  assert.deepEqual(await write('declared', empty), Object.keys(empty));
  await tenants.apply(bucket(HOME, 'declared'), { ...REMOVE, versioning: 'Suspended' });
  await tenants.apply(bucket('team', 'cache'), { cache: { maxBytes: '1Gi' } });
  assert.deepEqual(
    [...(await write('cache', { cache: { maxBytes: '1Gi' } })), ...(await write('cache', { cache: { maxBytes: '2Gi' } }))],
    ['done', 'cache'],
  );
  assert.deepEqual(warned(), []);
});

test('a declared link accepts the remedies that the operator leaves alone', async () => {
  const remote = { name: 'origin', bucket: 'corp', prefix: 'linked', mode: 'WriteBack' };
  const mode = 'WriteBack';
  await tenants.apply(bucket(HOME, 'linked'), { remote });
  assert.deepEqual([await unlink('linked'), await link('linked')], ['remote', 'remote']);
  assert.deepEqual([await link('linked', { mode }, true), await link('linked', { mode, guard: 'All' })], done(2));
  await tenants.apply(bucket(HOME, 'linked'), { remote: { ...remote, guard: 'Uploads' } });
  assert.equal(await link('linked', { mode, guard: 'All' }), 'remote.guard');
  await tenants.apply(bucket(HOME, 'linked'), REMOVE);
  assert.deepEqual(warned(), []);
});

test("on a tenant's bucket an administrator sets and lifts restrictions, but nothing that the operator would undo", async () => {
  const job = user('team', 'job');
  const Principal = { AWS: (await tenants.apply(job, {})).arn };
  const policy = policyOf('teams', { Effect: 'Allow', Principal, Action: 's3:*', Resource: 'arn:aws:s3:::teams' });
  await tenants.apply(bucket('team', 'teams'), { ...REMOVE, policy, quota: { maxObjects: 9 } });
  const { accessKeyId: accessKey, secretAccessKey: secretKey } = await tenants.clientOf(job).config.credentials();
  const signer = { accessKey, secretKey, region: tenants.region };
  const member = createStorageClient({ nodes: ['127.0.0.1'], port: tenants.port, signer, tls: undefined, nowMs: Date.now });
  assert.deepEqual(await write('teams', { quota: { maxObjects: 1 } }, member), ['quota']);
  assert.equal(await outcomeOf(member.s3(releaseRequest('teams'))), 'AccessDenied');
  assert.equal(await outcomeOf(member.s3({ method: 'DELETE', path: '/teams', query: 'quota&x-openlake-applied=quota' })), 'quota');

  assert.deepEqual(await write('teams', { quota: {} }), ['quota']);
  assert.equal(await link('teams'), 'done');
  assert.deepEqual(await write('teams', settingsOf('teams')), ['done', 'done', 'etag', 'done', 'cors', 'tags', 'done']);
  await tenants.apply(bucket('team', 'teams'), { ...REMOVE, quota: { maxObjects: 8 } }, 'SettingRefused');
  assert.deepEqual(warned(), []);
  assert.deepEqual([...(await write('teams', { quota: {}, policy: {} })), await unlink('teams')], done(3));
});

test('Remove warns once of each setting and link that the resource never applied', async () => {
  await tenants.storage.s3({ method: 'PUT', path: '/adopted' });
  await write('adopted', { ...settingsOf('adopted'), objectLock: { mode: 'GOVERNANCE', days: 1 } });
  await tenants.apply(bucket(HOME, 'adopted'), REMOVE);
  assert.deepEqual(warned(), ['objectLock', ...FIELDS]);

  await tenants.apply(bucket(HOME, 'replaced'), { tags: { a: 'b' }, quota: { maxObjects: 1 } });
  await tenants.apply(bucket(HOME, 'replaced'), { omittedSettings: 'Warn' }, 'SettingRetained');
  assert.deepEqual([...(await write('replaced', { quota: { maxObjects: 2 } })), await link('replaced')], done(2));
  await tenants.apply(bucket(HOME, 'replaced'), REMOVE);
  assert.deepEqual(warned(), ['remote', 'quota']);
});

test('a bucket is free once its resource is gone or has lost it, or root releases it', async () => {
  for (const name of ['pruned', 'moved', 'released']) await tenants.apply(bucket('team', name), REMOVE);
  await tenants.apply(bucket('team', 'rival'), { bucketName: 'released' }, 'NameTaken');
  for (const name of ['rival', 'pruned']) tenants.kube.store.remove(bucket('team', name));
  await eventually(() => isFree('pruned'));
  await tenants.storage.s3({ method: 'DELETE', path: '/moved', query: 'namespace' });
  assert.deepEqual([await isFree('moved'), await isFree('released')], [true, false]);
  await tenants.storage.s3(releaseRequest('released'));
  assert.equal(await isFree('released'), true);
});
