/** GetClusterStatus on real nodes: health, traffic, and nodes that fail and return. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { CLUSTER_API_VERSION, type ClusterStatus } from '../../../node/cluster-api/contract.ts';
import { CertificateAuthority, placeCertificate } from '../../certificates.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../../node/engine/node-process.ts';
import { rawClient } from '../signed-request.ts';

const OBJECT_BYTES = 2 ** 20;

const isSafe = ({ headline, problems }: ClusterStatus): boolean => headline === 'Your data is safe' && problems.length === 0;

const written = ({ traffic }: ClusterStatus): number => traffic.reduce((bytes, point) => bytes + 2 * point.writeBytesPerSecond, 0);

test('the status follows traffic, failures and recovery, also without a quorum', async () => {
  using folder = temporaryFolder();
  const authority = new CertificateAuthority(folder.path, 'ca');
  const { certificate_file, key_file } = placeCertificate(folder.path, {
    ...authority.issue({ names: 'DNS:s3.example' }),
    ca: authority.pem,
  });
  // As while TLS is being enabled, so that reports are collected over both schemes.
  const modes = ['accept', undefined, 'require', 'require'] as const;
  const configs = (await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 })).map((config, id) => {
    const mode = modes[id];
    return mode === undefined ? config : { ...config, s3_tls: { mode, certificate_file, key_file } };
  });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const connect = (id: number) => {
    const { access_key: AWS_ACCESS_KEY_ID = '', secret_key: AWS_SECRET_ACCESS_KEY = '' } = configs[id]?.credentials[0] ?? {};
    return stack.use(rawClient({ AWS_ENDPOINT_URL: `http://${configs[id]?.listen.s3}`, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY }));
  };
  const viewer = connect(0);
  const awaitStatus = async (what: string, holds: (status: ClusterStatus) => boolean): Promise<ClusterStatus> => {
    const body = new URLSearchParams({ Action: 'GetClusterStatus', Version: CLUSTER_API_VERSION }).toString();
    const payload = createHash('sha256').update(body).digest('hex');
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    let status: ClusterStatus | undefined;
    await until(async () => {
      const reply = await viewer.send('POST', '/', { body, headers, payload, service: 'iam' });
      assert.equal(reply.status, 200, reply.body.toString());
      status = JSON.parse(reply.body.toString()) as ClusterStatus;
      return holds(status);
    }, what);
    assert.ok(status);
    return status;
  };

  const idle = await awaitStatus('the cluster is healthy', (status) => isSafe(status) && status.traffic.length >= 2);
  assert.deepEqual([idle.tolerance.writes?.nodes, idle.tolerance.reads?.nodes, idle.activities], [1, 2, []]);
  assert.ok(
    idle.traffic.every(({ requestsPerSecond }) => requestsPerSecond === 0),
    'watching is no traffic',
  );
  assert.deepEqual(
    idle.nodes.map(({ details }) => details?.s3Tls),
    ['offered', 'off', 'required', 'required'],
  );
  assert.equal((await fetch(`http://${configs[1]?.listen.admin}/report`)).status, 401);

  const writer = connect(1);
  assert.equal((await writer.send('PUT', '/models')).status, 200);
  assert.equal((await writer.send('PUT', '/models/weights', { body: 'x'.repeat(OBJECT_BYTES) })).status, 200);
  await awaitStatus("another node's write is counted once", (status) => Math.abs(written(status) - OBJECT_BYTES) < 10);

  await nodes[3]?.end('SIGKILL');
  const degraded = await awaitStatus('the node is missed', ({ state }) => state === 'Degraded');
  assert.deepEqual(
    degraded.problems.map(({ title }) => title),
    [`${configs[3]?.node.name} is unreachable`],
  );
  assert.deepEqual([degraded.tolerance.writes?.nodes, degraded.capacity.rawBytes], [0, idle.capacity.rawBytes]);

  await nodes[2]?.end('SIGKILL');
  await awaitStatus('writes are unavailable', ({ state, tolerance }) => state === 'ReadOnly' && tolerance.writes === null);

  for (const config of configs.slice(2)) stack.use(new NodeProcess(folder.path, config));
  await awaitStatus('the cluster has recovered', isSafe);
});
