/** Passes over an OpenLakeBucket with `spec.remote`, against a real node whose remote is another one. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type AwsRequest } from '../../../node/client/aws-client.ts';
import { putLinkRequest, readLink, sendStep } from '../../../node/client/link-requests.ts';
import type { BucketSpec, LinkSpec } from '../../../operator/api/bucket.ts';
import type { OpenLakeCluster } from '../../../operator/api/cluster.ts';
import { createStorageClient, type StorageClient } from '../../../operator/tenants/storage-client.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { waitForValue, waitUntil } from '../../support/wait.ts';
import { bucketPasses } from './bucket-passes.ts';
import { type Origin, startOrigin } from './origin.ts';

const stack = new AsyncDisposableStack();
let origin: Origin;
let storage: StorageClient;

before(async () => {
  origin = stack.use(await startOrigin());
  const folder = stack.use(temporaryFolder());
  const [config = assert.fail()] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  const remotes = [
    { name: 'origin', endpoint: origin.endpoint, ...origin.keys, timeout_ms: 2000, allow: [{ namespace: 'team', bucket: 'corp' }] },
  ];
  await stack.use(new NodeProcess(folder.path, { ...config, remotes })).ready();
  const [root = assert.fail()] = config.credentials;
  const signer = { accessKey: root.access_key, secretKey: root.secret_key, region: config.cluster.region };
  storage = createStorageClient({
    nodes: ['127.0.0.1'],
    port: Number(config.listen.s3.split(':')[1]),
    signer,
    tls: undefined,
    nowMs: Date.now,
  });
});
after(() => stack.disposeAsync());

const send: Parameters<typeof readLink>[0] = async (request) => ({ body: await storage.s3(request) });
const put = (client: StorageClient, path: string): Promise<string> => client.s3({ method: 'PUT', path, body: 'content' });
const isLinking = ({ method, query }: AwsRequest): boolean => method === 'PUT' && new URLSearchParams(query).has('remote');
const has = async (key: string): Promise<boolean> => (await origin.storage.s3({ method: 'GET', path: '/corp' })).includes(`<Key>${key}<`);

function resource(name: string, { isHome = false, client = storage } = {}) {
  const cluster = { metadata: { namespace: isHome ? 'team' : 'home' }, spec: {} } as OpenLakeCluster;
  const { pass, remove: removeOnce } = bucketPasses(name, client, { isHome, cluster });
  const remove = async (): Promise<string> => {
    const waitsFor = await removeOnce();
    return waitsFor === undefined ? 'gone' : `${waitsFor.reason}: ${waitsFor.message}`;
  };
  return {
    pass,
    link: (mode: LinkSpec['mode'], more: Partial<LinkSpec> = {}) => ({
      remote: { name: 'origin', bucket: 'corp', prefix: name, mode, ...more },
    }),
    until: (spec: Partial<BucketSpec>, wanted: string) =>
      waitForValue(
        `${name} to be ${wanted}`,
        () => pass(spec),
        ({ reason, link }) => wanted === reason || (reason === 'InForce' && wanted === link?.state),
      ),
    removeUntil: (wanted: RegExp) => waitForValue(`the deletion of ${name} to be ${wanted.source}`, remove, (found) => wanted.test(found)),
  };
}

test('a link is made once, changed, and ended only when nothing would be left behind', async () => {
  await put(origin.storage, '/corp/sets/one');
  const { pass, link, until } = resource('sets');
  assert.deepEqual((await pass(link('ReadOnly'))).events, ['BucketCreated', 'BucketLinked']);
  await until(link('ReadOnly'), 'InForce');
  assert.match(await storage.s3({ method: 'GET', path: '/sets' }), /<Key>one</);

  const changed = link('WriteBack', { maxBytes: '1Gi', syncInterval: 0, uploadLast: [], pins: ['a&b/'] });
  assert.deepEqual((await pass(changed)).events, ['BucketLinked']);
  const settled = await waitForValue(
    'a recovery point',
    () => pass(changed),
    (one) => one.link?.state === 'Synced' && one.link.syncedThrough !== undefined,
  );
  await waitUntil('it to advance', async () => {
    await sendStep(send, { bucket: 'sets', operation: 'flush' });
    return (await readLink(send, 'sets'))?.status.syncedThrough !== settled.link?.syncedThrough;
  });
  assert.deepEqual(await pass(changed), settled, 'an idle link changes no status');
  assert.match((await pass(link('WriteBack', { prefix: 'other' }))).message, /linked to origin\/corp\/sets\/: remove spec.remote first/);

  assert.equal((await until({}, 'UnlinkRefused')).link?.target, 'origin/corp/sets/');
  await waitUntil('the warm-up', async () => {
    await storage.s3({ method: 'GET', path: '/sets/one' });
    return (await pass({})).reason === 'InForce';
  });
  assert.equal(await readLink(send, 'sets'), undefined);
});

test('a link keeps the default suffixes of release 0.3.0 until its resource names others', async () => {
  const { pass, link } = resource('former');
  await pass(link('Backup', { uploadLast: ['.metadata', '_SUCCESS'] }));
  assert.deepEqual((await pass(link('Backup'))).events, []);
  assert.deepEqual((await pass(link('Backup', { deletes: 'Mirror' }))).events, ['BucketLinked']);
  assert.deepEqual((await readLink(send, 'former'))?.link.uploadLast, ['.metadata', '_SUCCESS']);
  await pass(link('Backup', { uploadLast: ['.done'] }));
  await pass(link('Backup'));
  assert.deepEqual((await readLink(send, 'former'))?.link.uploadLast, ['.metadata', '_SUCCESS', '.index.json', '/config.json']);
  assert.deepEqual((await pass(link('Backup'))).events, []);
});

test('restoring spec.remote cancels an unlink that has begun', async () => {
  // Only a large bucket takes more than one step, so the state is simulated.
  let isUnlinking = false;
  const s3: StorageClient['s3'] = async (request) => {
    isUnlinking &&= !isLinking(request);
    const body = await storage.s3(request);
    return isUnlinking ? body.replace(/<State>\w+/, '<State>Unlinking') : body;
  };
  const { pass, link, until } = resource('back', { client: { ...storage, s3 } });
  await until(link('ReadOnly'), 'InForce');
  isUnlinking = true;
  await pass(link('ReadOnly'));
  assert.equal(isUnlinking, false);
});

test("an administrator's link is neither ended nor emptied through", async () => {
  const { pass, link } = resource('theirs');
  await pass({});
  await storage.s3(putLinkRequest('theirs', { remote: 'origin', bucket: 'corp', prefix: 'theirs', mode: 'Backup' }));
  await put(storage, '/theirs/one');
  assert.equal((await pass({})).reason, 'InForce');
  await pass(link('Backup'));
  assert.equal((await pass({})).reason, 'InForce');
  await resource('theirs', { isHome: true }).removeUntil(/^BucketStillLinked: .*Ask an administrator/);
  assert.notEqual(await readLink(send, 'theirs'), undefined);
});

test('during an outage other settings are applied, and a deletion waits for the pending writes and spares the remote', async () => {
  await put(origin.storage, '/corp/runs/old');
  const [runs, late] = [resource('runs'), resource('late')];
  await runs.until(runs.link('WriteBack'), 'InForce');
  await origin.stop();
  assert.equal((await late.pass({ ...late.link('Backup'), tags: { team: 'ml' } })).reason, 'RemoteUnavailable');
  assert.match(await storage.s3({ method: 'GET', path: '/late', query: 'tagging' }), />ml</);
  await put(storage, '/runs/new');
  const failing = await runs.until(runs.link('WriteBack'), 'Unavailable');
  assert.deepEqual([failing.events, failing.link?.pendingObjects], [['RemoteFailing'], 1]);
  await runs.removeUntil(/^BucketStillLinked: .*once all writes have reached the remote/);

  await origin.start();
  await runs.removeUntil(/^BucketNotEmpty/);
  await storage.s3({ method: 'DELETE', path: '/runs/new' });
  await runs.removeUntil(/^gone/);
  assert.deepEqual([await has('runs/old'), await has('runs/new')], [true, true]);
});
