/**
 * A cluster whose resource says nothing about TLS, without cert-manager: it requires TLS, and its certificates are renewed under load. The
 * tests build on each other, in this order.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import tls from 'node:tls';
import type { ClusterStatus } from '../../../operator/api/status.ts';
import { FOUR_NODE_POOLS, startFourNodes } from '../four-nodes.ts';
import { allMembersServe, condition, type KubeCluster, storagePodUids } from '../kube-cluster.ts';
import { createLoad, type VerifiedLoad } from '../verified-load.ts';

const SPEC = { version: '0.6.0', pools: FOUR_NODE_POOLS, io: { memory: '128Mi', cores: 1 } };

let cluster: KubeCluster;
let load: VerifiedLoad;
let ca: string;
let uids: string[];

const kubectl = (...words: readonly string[]): Promise<string> => cluster.plane.kubectlMust('-n', cluster.namespace, ...words);
const endpoint = (index: number): string => `https://${cluster.nodes[index]?.address}:9000`;
const isSettled = (status: ClusterStatus): boolean => allMembersServe(status) && condition(status, 'Reconciling').status === 'False';

/** The serial number that a node presents to a new connection, which trusts the first CA. */
async function shownBy(host: string): Promise<string | undefined> {
  const socket = tls.connect({ host, port: 9000, servername: `minimal.${cluster.namespace}.svc`, ca });
  try {
    await once(socket, 'secureConnect');
    return socket.getPeerX509Certificate()?.serialNumber;
  } finally {
    socket.destroy();
  }
}

/** Deletes a Secret, and returns the new one once the configuration of the nodes has this key of it. */
async function reissue(name: string, key: string): Promise<Readonly<Record<string, string>>> {
  await kubectl('delete', 'secret', name);
  await cluster.waitUntil(`${name} to be distributed`, async () => {
    const text = (await cluster.secret(name).catch(() => undefined))?.[key];
    return text !== undefined && Object.values(await cluster.secret('minimal-config')).some((file) => file.includes(text));
  });
  await cluster.waitFor('all nodes to have it', isSettled);
  const served = load.requests();
  await cluster.waitUntil('requests to continue', () => load.requests() > served + 40 || load.failures.length > 0);
  return await cluster.secret(name);
}

describe('TLS by default', () => {
  before(async () => {
    cluster = await startFourNodes();
    await cluster.startOperator();
  });
  after(async () => {
    await load?.pause();
    await cluster?.[Symbol.asyncDispose]();
  });

  test('a new cluster requires TLS for clients and between nodes', async () => {
    await cluster.apply(SPEC);
    const status = await cluster.waitFor('all members to serve', isSettled);
    assert.deepEqual(
      [status.endpoints?.s3, condition(status, 'PeersEncrypted').message],
      [`https://minimal.${cluster.namespace}.svc:9000`, 'nodes require TLS'],
    );
    assert.match(status.rdmaClients ?? '', /spec\.network\.rdmaClientNetworksTrusted/);
    assert.equal((await fetch(endpoint(0).replace('https:', 'http:'))).status, 400);
    assert.equal((await fetch(`http://${cluster.nodes[0]?.address}:9002/metrics`)).status, 200);

    ({ 'ca.crt': ca = '' } = await cluster.secret('minimal-s3-tls'));
    const file = join(cluster.plane.folder, 'default-ca.crt');
    writeFileSync(file, ca);
    const { accessKey = '', secretKey = '' } = await cluster.secret('minimal-root');
    const credentials = { accessKey, secretKey };
    const made = await cluster.aws({ endpoint: endpoint(0), credentials, ca: file }, 's3', 'mb', 's3://bucket');
    assert.equal(made.code, 0, made.stderr);
    uids = storagePodUids(cluster);
    // One attempt: a connection that breaks is a failure.
    load = createLoad('bucket', credentials, { attempts: 1, ca });
    load.start(endpoint(0));
  });

  test('both certificates are renewed, and the CA of the nodes is replaced', async () => {
    const { serialNumber } = new X509Certificate((await reissue('minimal-s3-tls', 'tls.crt'))['tls.crt'] ?? '');
    for (const { address } of cluster.nodes)
      await cluster.waitUntil('the new certificate', async () => (await shownBy(address)) === serialNumber);
    await reissue('minimal-nodes-tls', 'tls.crt');
    await reissue('minimal-nodes-ca', 'tls.crt');
  });

  test('clients keep working while the S3 CA is lost, and it can be restored', async () => {
    const saved = await cluster.secret('minimal-s3-ca');
    await reissue('minimal-s3-ca', 'tls.crt');
    await cluster.waitFor('the loss to be reported', (seen) => condition(seen, 'CertificatesValid').reason === 'CertificateExpiresSoon');
    for (const { address } of cluster.nodes) assert.ok(await shownBy(address));
    await kubectl('patch', 'secret', 'minimal-s3-ca', '--type=merge', '-p', JSON.stringify({ stringData: saved }));
    await cluster.waitUntil('the first CA alone', async () => (await cluster.secret('minimal-s3-tls'))['ca.crt'] === ca);
  });

  test('in all of this no request failed, and no pod was restarted', async (context) => {
    await load.pause();
    context.diagnostic(`${load.requests()} requests`);
    assert.deepEqual([load.failures, await load.verify(endpoint(1)), storagePodUids(cluster)], [[], [], uids]);
  });

  test('a resource that adopts the drives requires TLS under the same CA', async () => {
    const { status } = await cluster.get();
    await cluster.remove();
    await cluster.waitUntil('the pods to end', () => storagePodUids(cluster).length === 0);
    await cluster.apply({ ...SPEC, adopt: status?.clusterId });
    const adopted = await cluster.waitFor('all members to serve', isSettled);
    assert.deepEqual([condition(adopted, 'PeersEncrypted').message, await load.verify(endpoint(2))], ['nodes require TLS', []]);
  });
});
