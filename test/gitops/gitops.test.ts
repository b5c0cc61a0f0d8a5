/** The life of a cluster that is managed from Git, under the real Argo CD and Flux. The tests build on each other, in this order. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { GetBucketLifecycleConfigurationCommand, ListObjectsV2Command, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import type { V1Secret } from '@kubernetes/client-node';
import type { OpenLakeCluster } from '../../operator/api/cluster.ts';
import { decodeData } from '../../operator/kube/secret-data.ts';
import { condition, storagePodUids } from '../kube/kube-cluster.ts';
import { proxyService, type ServiceProxy } from '../kube/kubelet/service-proxy.ts';
import { createLoad, type VerifiedLoad } from '../kube/verified-load.ts';
import { waitUntil } from '../support/wait.ts';
import { type Installation, install } from './installation.ts';
import { argoCd, flux, PARTS, type Report } from './tools.ts';

const [CLUSTER, TEAM, Bucket] = ['cluster/lake.yaml', 'teams/vision.yaml', 'checkpoints'];
const PUBLIC = {
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${Bucket}/*` }],
};

type Keys = { readonly accessKeyId: string; readonly secretAccessKey: string };

const failures = (reports: readonly Report[]): readonly Report[] => reports.filter(({ health }) => health === 'Failed');

for (const tool of [argoCd, flux]) {
  let site: Installation;
  let proxy: ServiceProxy;
  let client: S3Client;
  let load: VerifiedLoad;

  const commit = (message: string): Promise<void> => site.push('commit', '--all', '--message', message);
  const editCluster = (path: string, value: unknown): void => site.edit(CLUSTER, ([lake]) => lake?.setIn(path.split('.'), value));
  const lake = (): Promise<OpenLakeCluster> =>
    site.machines.plane.admin.must('GET', '/apis/openlake.dev/v1alpha1/namespaces/openlake/openlakeclusters/lake');
  const readAnonymously = async (): Promise<number> => (await fetch(`${proxy.url}/${Bucket}/page`)).status;
  const keysOf = async (team: string): Promise<Keys> => {
    const keys = decodeData((await site.machines.plane.admin.must<V1Secret>('GET', `/api/v1/namespaces/${team}/secrets/trainer`)).data);
    return { accessKeyId: keys['AWS_ACCESS_KEY_ID'] ?? '', secretAccessKey: keys['AWS_SECRET_ACCESS_KEY'] ?? '' };
  };
  const clientWith = (credentials: Keys): S3Client =>
    new S3Client({ endpoint: proxy.url, region: 'us-east-1', forcePathStyle: true, credentials });

  describe(tool.name, () => {
    before(async () => {
      site = await install(tool);
    });
    after(async () => {
      await load?.pause();
      client?.destroy();
      await proxy?.[Symbol.asyncDispose]();
      await site?.[Symbol.asyncDispose]();
    });

    test('installs the operator, the cluster, a bucket and a user, whose keys work once it says so', async () => {
      for (const part of PARTS) await site.waitFor(part, 'Healthy');
      const { plane } = site.machines;
      await plane.kubectlMust('-n', 'openlake', 'get', 'deployment/openlake-operator');
      const { accessKeyId, secretAccessKey } = await keysOf('vision');
      proxy = await proxyService(plane, { namespace: 'openlake', name: 'lake', port: 's3', nodeName: undefined });
      client = clientWith({ accessKeyId, secretAccessKey });
      await client.send(new PutObjectCommand({ Bucket, Key: 'page', Body: 'text' }));
      load = createLoad(Bucket, { accessKey: accessKeyId, secretKey: secretAccessKey });
    });

    test('a team arrives with one commit and leaves with another, which restart no operator', async (context) => {
      const { plane, runner } = site.machines;
      const operators = (): readonly string[] =>
        runner.pods().flatMap(({ labels, uid }) => (labels['app.kubernetes.io/name'] === 'openlake-operator' ? [uid] : []));
      const running = operators();
      for (const file of ['namespaces/vision.yaml', TEAM]) site.copy(file, { vision: 'speech', [Bucket]: 'recordings' });
      site.git('add', '--all');
      await commit('Add a team');
      await site.waitFor('teams', 'Healthy');
      const speech = clientWith(await keysOf('speech'));
      context.after(() => speech.destroy());
      await speech.send(new PutObjectCommand({ Bucket: 'recordings', Key: 'first', Body: 'sound' }));
      await assert.rejects(speech.send(new ListObjectsV2Command({ Bucket })), { name: 'AccessDenied' });

      await site.push('revert', '--no-edit', 'HEAD');
      await waitUntil(
        'the namespace to be gone',
        async () => (await plane.admin.request('GET', '/api/v1/namespaces/speech')).status === 404,
      );
      await assert.rejects(speech.send(new ListObjectsV2Command({ Bucket: 'recordings' })), { name: 'InvalidAccessKeyId' });
      for (const part of PARTS) await site.waitFor(part, 'Healthy');
      await client.send(new ListObjectsV2Command({ Bucket }));
      assert.deepEqual(operators(), running);
    });

    test('a rolling restart under load is in progress until it is complete, and never fails', async () => {
      const earlier = storagePodUids(site.machines);
      load.start(proxy.url);
      editCluster('spec.pod', { annotations: { restart: 'once' } });
      editCluster('spec.update', { minReadySeconds: 3 });
      await commit('Restart the storage pods');
      assert.deepEqual(failures(await site.waitFor('cluster', 'Healthy')), []);
      const kept = storagePodUids(site.machines).filter((uid) => earlier.includes(uid));
      assert.deepEqual([kept, (await lake()).status?.setsHealthy], [[], '1/1']);
      await load.pause();
      assert.deepEqual(load.failures, []);
    });

    test('with the defaults, a revert takes a public policy and an expiration away', async () => {
      site.edit(TEAM, ([bucket]) => {
        bucket?.setIn(['spec', 'policy'], PUBLIC);
        bucket?.setIn(['spec', 'lifecycle'], [{ filter: { allKeys: true }, expiration: { days: 1 } }]);
      });
      await commit('Publish the bucket');
      await site.waitFor('teams', 'Healthy');
      assert.equal(await readAnonymously(), 200);
      await site.push('revert', '--no-edit', 'HEAD');
      assert.deepEqual(failures(await site.waitFor('teams', 'Healthy')), []);
      assert.equal(await readAnonymously(), 403);
      await assert.rejects(client.send(new GetBucketLifecycleConfigurationCommand({ Bucket })), { name: 'NoSuchLifecycleConfiguration' });
    });

    test('with omittedSettings: Warn, a setting that stays is a failure, until the field returns', async () => {
      site.edit(TEAM, ([bucket]) => {
        bucket?.setIn(['spec', 'omittedSettings'], 'Warn');
        bucket?.deleteIn(['spec', 'quota']);
      });
      await commit('Remove the quota');
      await site.waitFor('teams', 'Failed');
      await site.push('revert', '--no-edit', 'HEAD');
      await site.waitFor('teams', 'Healthy');
    });

    test('a pool is added and the first one decommissioned and removed, under load', async () => {
      load.start(proxy.url);
      const drives = { directories: { parent: '/mnt/openlake', names: ['d0'], mountCheck: 'Directory' } };
      editCluster('spec.pools.1', { name: 'p1', nodes: { count: 3 }, drives, erasure: { setSize: 3, parity: 1 } });
      await commit('Add a pool');
      assert.deepEqual(failures(await site.waitFor('cluster', 'Healthy')), []);
      assert.equal((await lake()).status?.membersReady, '7/7');
      editCluster('spec.pools.0.decommission', true);
      await commit('Decommission a pool');
      await waitUntil('the pool to be drained', async () => (await lake()).status?.pools?.[0]?.state === 'Decommissioned');
      site.edit(CLUSTER, ([document]) => document?.deleteIn(['spec', 'pools', 0]));
      await commit('Remove a pool');
      assert.deepEqual(failures(await site.waitFor('cluster', 'Healthy')), []);
      await load.pause();
      assert.deepEqual([load.failures, await load.verify(proxy.url), (await lake()).status?.membersReady], [[], [], '3/3']);
    });

    test('pruning revokes a user, and spares the cluster', async () => {
      site.edit(TEAM, (documents) => documents.pop());
      // Git has no empty directories.
      site.edit(CLUSTER, (documents) => documents.pop());
      await commit('Remove the user and the cluster');
      await waitUntil('the keys to be revoked', async () => {
        const outcome = await client.send(new ListObjectsV2Command({ Bucket })).catch((error: Error) => error.name);
        return outcome === 'InvalidAccessKeyId';
      });
      for (const part of PARTS) await site.waitFor(part, 'Healthy');
      const { metadata, status = { observedGeneration: -1 } } = await lake();
      assert.deepEqual(['deletionTimestamp' in metadata, condition(status, 'Ready').status], [false, 'True']);
    });
  });
}
