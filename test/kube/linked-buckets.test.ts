/** A tenant's linked bucket on a real control plane: the administrator's `allow` decides, and no change of `spec.remotes` restarts a pod. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sendStep } from '../../node/client/link-requests.ts';
import type { BucketStatus } from '../../operator/api/bucket.ts';
import { createStorageClient } from '../../operator/tenants/storage-client.ts';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { startOrigin } from '../operator/tenants/origin.ts';
import { waitForValue, waitUntil } from '../support/wait.ts';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { allMembersServe, condition, storagePodUids } from './kube-cluster.ts';

test('a tenant links within allow, is refused outside it, and a withdrawn rule suspends the link', async () => {
  await using cluster = await startFourNodes();
  const nodes = cluster.nodes.map(({ address }) => address);
  // The test's own address on the network of the pods.
  await using origin = await startOrigin(`${cluster.network.block}.254`);
  const namespace = await cluster.addNamespace();
  const declare = (allow: readonly object[]): Promise<void> => {
    const remotes = [{ name: 'origin', endpoint: origin.endpoint, credentials: { secretRef: { name: 'origin' } }, allow }];
    const io = { memory: '128Mi', cores: 1 };
    return cluster.apply({ version: '0.6.0', tls: PLAINTEXT, pools: FOUR_NODE_POOLS, io, allowedNamespaces: { from: 'All' }, remotes });
  };
  const apply = async (kind: string, name: string, spec: object): Promise<void> => {
    const clusterRef = { name: 'minimal', namespace: cluster.namespace };
    await cluster.plane.apply({ apiVersion: 'openlake.dev/v1alpha2', kind, metadata: { name, namespace }, spec: { clusterRef, ...spec } });
  };
  const read = <Found>(path: string): Promise<Found> =>
    cluster.plane.admin.must<Found>('GET', path.replace('*', `namespaces/${namespace}`));
  const waitFor = async (resource: string, reason: string): Promise<BucketStatus> => {
    const status = async (): Promise<BucketStatus> =>
      (await read<{ status?: BucketStatus }>(`/apis/openlake.dev/v1alpha2/*/${resource}`)).status ?? {};
    return await waitForValue(`${resource} to be ${reason}`, status, ({ conditions }) => conditions?.[0]?.reason === reason);
  };

  const rule = { namespace, bucket: 'corp', prefix: 'vision/', modes: ['WriteBack'] };
  await cluster.startOperator();
  await declare([rule]);
  const first = await cluster.waitFor('a cluster without the Secret to serve', allMembersServe);
  assert.equal(condition(first, 'RemotesValid').message, 'remote origin is not available: Secret origin does not exist');
  const pods = storagePodUids(cluster);
  const stringData = { AWS_ACCESS_KEY_ID: `${origin.keys.access_key}\n`, AWS_SECRET_ACCESS_KEY: `${origin.keys.secret_key}\n` };
  await cluster.plane.apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name: 'origin', namespace: cluster.namespace }, stringData });

  const remote = { name: 'origin', bucket: 'corp', prefix: 'vision/runs', mode: 'WriteBack' };
  await assert.rejects(apply('OpenLakeBucket', 'runs', { remote, versioning: 'Enabled' }), /only in the mode Backup/);
  await assert.rejects(apply('OpenLakeBucket', 'runs', { remote, cache: { maxBytes: '1Gi' } }), /expected no remote/);
  await apply('OpenLakeBucket', 'runs', { remote });
  await apply('OpenLakeUser', 'trainer', { buckets: [{ name: 'runs', access: 'ReadWrite' }] });
  assert.equal((await waitFor('openlakebuckets/runs', 'InForce')).remote?.target, 'origin/corp/vision/runs/');
  await waitFor('openlakeusers/trainer', 'InForce');

  await apply('OpenLakeBucket', 'outside', { remote: { ...remote, prefix: 'vision-other/' } });
  const refused = await waitFor('openlakebuckets/outside', 'SettingRefused');
  assert.match(refused.conditions?.[0]?.message ?? '', /^spec.remote: .*it allows corp\/vision\/ \(WriteBack\)/);

  const { data } = await read<{ data: Record<string, string> }>('/api/v1/*/secrets/trainer');
  const signer = {
    accessKey: atob(data['AWS_ACCESS_KEY_ID'] ?? ''),
    secretKey: atob(data['AWS_SECRET_ACCESS_KEY'] ?? ''),
    region: 'us-east-1',
  };
  const trainer = createStorageClient({ nodes, port: 9000, signer, tls: undefined, nowMs: Date.now });
  const step = (operation: 'flush' | 'warm' | 'unlink'): Promise<unknown> =>
    sendStep(async (request) => ({ body: await trainer.s3(request) }), { bucket: 'runs', operation });
  const isUploaded = async (key: string): Promise<boolean> =>
    (await origin.storage.s3({ method: 'GET', path: '/corp' })).includes(`runs/${key}<`);
  await trainer.s3({ method: 'PUT', path: '/runs/first', body: '1' });
  await Promise.all([step('flush'), step('warm')]);
  await assert.rejects(step('unlink'), { code: 'AccessDenied' });
  await waitUntil('the upload', () => isUploaded('first'));

  await declare([]);
  await cluster.waitFor(
    'all nodes to drop the rule',
    (status, { metadata }) => status.observedGeneration === metadata.generation && condition(status, 'ConfigApplied').status === 'True',
  );
  await waitFor('openlakebuckets/runs', 'LinkSuspended');
  await trainer.s3({ method: 'PUT', path: '/runs/second', body: '2' });
  await step('flush');
  assert.equal(await isUploaded('second'), false);
  await declare([rule]);
  await waitFor('openlakebuckets/runs', 'InForce');
  await waitUntil('the retained write to be uploaded', () => isUploaded('second'));
  assert.deepEqual(storagePodUids(cluster), pods);
});
