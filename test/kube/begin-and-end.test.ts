/**
 * A cluster starts without one of its nodes. Later its namespace is deleted together with the operator, and a new resource adopts its
 * drives.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import type { ClusterStatus } from '../../operator/api/status.ts';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { condition, type KubeCluster, operatorRights } from './kube-cluster.ts';
import type { Service } from './service.ts';

const KEYS = { accessKey: 'AKIABEGINBEGINBEGIN1', secretKey: 'begin-secret-begin-secret-begin-secret-1' };

const spec = (change: object = {}): object => ({
  version: '0.6.0',
  tls: PLAINTEXT,
  pools: FOUR_NODE_POOLS,
  io: { memory: '128Mi', cores: 1 },
  credentials: { root: [{ secretRef: { name: 'root-keys' } }] },
  update: { minReadySeconds: 0, progressDeadlineSeconds: 10 },
  ...change,
});

const isWhole = (status: ClusterStatus): boolean =>
  condition(status, 'Ready').status === 'True' && condition(status, 'Degraded').reason === 'AllHealthy' && status.membersReady === '4/4';

describe('begin and end', () => {
  let cluster: KubeCluster;
  let operator: Service;
  let clusterId = '';
  const body = randomBytes(100_000);

  before(async () => {
    cluster = await startFourNodes();
    operator = await cluster.startOperator();
    await writeKeys();
  });
  after(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  const writeKeys = async (): Promise<void> => {
    const metadata = { name: 'root-keys', namespace: cluster.namespace };
    await cluster.plane.apply({ apiVersion: 'v1', kind: 'Secret', metadata, stringData: KEYS });
  };
  const client = (node: number): S3Client =>
    new S3Client({
      endpoint: `http://${cluster.nodes[node]?.address}:9000`,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials: { accessKeyId: KEYS.accessKey, secretAccessKey: KEYS.secretKey },
    });
  const read = async (node: number): Promise<void> => {
    const reader = client(node);
    const reply = await reader.send(new GetObjectCommand({ Bucket: 'bucket', Key: 'object' }));
    assert.ok(body.equals((await reply.Body?.transformToByteArray()) ?? Buffer.alloc(0)));
    reader.destroy();
  };

  test('a node that never starts: the cluster bootstraps without it, and reports that', async () => {
    await cluster.apply(spec());
    const missing = cluster.nodes[1]?.name ?? '';
    const storagePods = () => cluster.runner.pods().filter(({ labels }) => labels['app.kubernetes.io/name'] === 'openlake');
    await cluster.waitUntil('its storage pod', () => storagePods().some((pod) => pod.nodeName === missing && pod.pid !== undefined));
    await cluster.runner.podOn(missing).hold();
    const status = await cluster.waitFor('the cluster to begin', (seen) => condition(seen, 'Ready').status === 'True');
    clusterId = status.clusterId ?? '';
    const degraded = await cluster.waitFor('the missing node to be named', (seen) => condition(seen, 'Degraded').status === 'True');
    assert.equal(degraded.setsHealthy, '0/1');
    const writer = client(0);
    await writer.send(new CreateBucketCommand({ Bucket: 'bucket' }));
    await writer.send(new PutObjectCommand({ Bucket: 'bucket', Key: 'object', Body: body }));
    writer.destroy();
    cluster.runner.podOn(missing).start();
    await cluster.waitFor('the late node to be whole', isWhole);
    await read(1);
  });

  test('the namespace is deleted although its operator was removed first', async () => {
    await operator.stop('SIGKILL');
    const { plane, namespace } = cluster;
    await plane.kubectlMust('delete', 'namespace', namespace, '--timeout=120s');
    await cluster.waitUntil('its pods to be gone', () => cluster.runner.pods().length === 0);
  });

  test('applied again, the resource names the cluster that its drives hold, and adopts it on request', async () => {
    const { plane, namespace } = cluster;
    const labels = { 'pod-security.kubernetes.io/enforce': 'privileged' };
    await plane.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace, labels } }, ...operatorRights(namespace));
    await writeKeys();
    await cluster.startOperator();
    await cluster.apply(spec());
    const status = await cluster.waitFor('the old cluster to be named', (seen) => condition(seen, 'SpecValid').reason === 'DrivesHoldData');
    assert.match(condition(status, 'SpecValid').message, new RegExp(`set spec.adopt to ${clusterId} to serve it`));
    assert.notEqual(condition(status, 'Ready').status, 'True');
    assert.notEqual(condition(status, 'Degraded').status, 'False');
    await cluster.apply(spec({ adopt: clusterId }));
    await cluster.waitFor('the old cluster to serve', isWhole);
    await read(2);
  });

  test('with its nodes in another order and another weight, a resource gets members and sets from the drives', async () => {
    const { plane, namespace } = cluster;
    const original = await cluster.waitFor('the cluster to serve', isWhole);
    await cluster.remove();
    await cluster.waitUntil('its pods to be gone', () => cluster.runner.pods().length === 0);
    await plane.kubectlMust('--namespace', namespace, 'delete', 'secrets', '--selector', 'openlake.dev/cluster-id');
    const names = cluster.nodes.map(({ name }) => name).toReversed();
    const pools = FOUR_NODE_POOLS.map((pool) => ({ ...pool, nodes: { count: 4, names }, weight: 7 }));
    await cluster.apply(spec({ adopt: clusterId, pools }));
    const status = await cluster.waitFor('the old cluster to serve', isWhole);
    assert.deepEqual(placed(status), placed(original));
    await read(3);
  });
});

function placed({ members, layout }: ClusterStatus): unknown {
  return [members?.map(({ id, nodeName }) => [id, nodeName]), layout];
}
