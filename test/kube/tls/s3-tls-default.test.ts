/**
 * Where cert-manager is installed, a new cluster has TLS with S3 clients without any set-up, and clusters from before stay as they are. The
 * tests build on each other, in this order.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import tls from 'node:tls';
import type { ClusterStatus } from '../../../operator/api/status.ts';
import { defineCertificates, forgetCertificates, listCertificates, renewCertificate, startCertManager } from '../cert-manager.ts';
import { allMembersServe, type Credentials, condition, type KubeCluster, startKubeCluster } from '../kube-cluster.ts';
import type { ServiceProxy } from '../kubelet/service-proxy.ts';
import type { Service } from '../service.ts';
import { sharedControlPlane } from '../shared.ts';

let cluster: KubeCluster;
let folder: string;
let certManager: Service | undefined;
let earlier: ClusterStatus;
let service: ServiceProxy;
/** What a client of the new cluster needs over TLS. */
let secured: { readonly endpoint: string; readonly credentials: Credentials; readonly ca: string };
let uid: string;

/** A cluster on one node. */
function spec(index: number, change: object = {}): object {
  const drives = { directories: { parent: '/mnt/openlake', names: ['d0', 'd1'], mountCheck: 'Directory' } };
  const nodes = { count: 1, names: [cluster.nodes[index]?.name], gpu: 'Ignore', rdma: 'Ignore' };
  return {
    version: '0.6.0',
    pools: [{ name: 'p0', nodes, drives, erasure: { setSize: 2, parity: 1 } }],
    io: { memory: '128Mi', cores: 1 },
    ...change,
  };
}

const isReady = (status: ClusterStatus): boolean =>
  condition(status, 'Ready').status === 'True' && condition(status, 'Reconciling').status === 'False';

async function keysOf(name: string): Promise<Credentials> {
  const { accessKey = '', secretKey = '' } = await cluster.secret(`${name}-root`);
  return { accessKey, secretKey };
}

/** The certificate that a node presents to a client that trusts the CA, and reaches it by the name of the cluster's Service. */
async function shown(name = 'later', index = 1): Promise<Buffer> {
  const { 'ca.crt': ca = '' } = await cluster.secret(`${name}-s3-tls`);
  const socket = tls.connect({ host: cluster.nodes[index]?.address, port: 9000, servername: `${name}.${cluster.namespace}.svc`, ca });
  try {
    await once(socket, 'secureConnect');
    return socket.getPeerX509Certificate()?.raw ?? Buffer.alloc(0);
  } finally {
    socket.destroy();
  }
}

describe('TLS with S3 clients by default', () => {
  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'openlake-kube-default-'));
    cluster = await startKubeCluster(await sharedControlPlane(), { nodes: [{}, {}, {}], drives: ['/mnt/openlake/d0', '/mnt/openlake/d1'] });
    await cluster.startOperator();
    await cluster.apply(spec(0), 'earlier');
    earlier = await cluster.waitFor('the first cluster to be Ready', (seen) => isReady(seen) && allMembersServe(seen), 'earlier');
    await defineCertificates(cluster.plane);
  });
  after(async () => {
    await service?.[Symbol.asyncDispose]();
    await certManager?.stop();
    await cluster?.[Symbol.asyncDispose]();
    if (cluster !== undefined) await forgetCertificates(cluster.plane);
    rmSync(folder, { recursive: true, force: true });
  });

  test('a new cluster serves before cert-manager answers', async () => {
    await cluster.apply(spec(1), 'later');
    const status = await cluster.waitFor('the new cluster to serve', allMembersServe, 'later');
    assert.equal(condition(status, 'Reconciling').status, 'True');
    assert.equal(status.s3Certificate, 'CertManager');
    assert.equal(condition(status, 'CertificatesValid').reason, 'CertificateRequested');
    assert.equal(condition(status, 'Stalled').status, 'False');
    const asked = await listCertificates(cluster.plane, cluster.namespace);
    assert.deepEqual(new Set(asked.map(({ metadata }) => metadata?.name)), new Set(['later-s3', 'later-s3-ca']));
    assert.ok(asked.every(({ metadata }) => metadata?.ownerReferences?.[0]?.name === 'later'));
  });

  test('then clients connect over TLS with the CA in its Secret, or without TLS as before', async () => {
    ({ uid } = cluster.runner.podOn(cluster.nodes[1]?.name ?? ''));
    certManager = startCertManager(cluster.plane, cluster.namespace);
    await cluster.waitFor('the certificate', (seen) => condition(seen, 'CertificatesValid').reason === 'CertificatesFound', 'later');
    const status = await cluster.waitFor('all nodes to have it', isReady, 'later');
    const made = await cluster.secret('later-s3-tls');
    const notAfter = new X509Certificate(made['tls.crt'] ?? '').validToDate.toISOString().replace('.000Z', 'Z');
    assert.deepEqual(status.certificates, [{ name: 'later-s3-tls', notAfter }]);
    const ca = join(folder, 'ca.crt');
    writeFileSync(ca, made['ca.crt'] ?? '');
    const credentials = await keysOf('later');
    service = await cluster.proxy('later');
    await cluster.waitUntil('a ready endpoint', () => service.endpoints().length === 1);
    secured = { endpoint: service.url.replace('http:', 'https:'), credentials, ca };
    const created = await cluster.aws(secured, 's3', 'mb', 's3://bucket');
    assert.equal(created.code, 0, created.stderr);
    const listed = await cluster.aws({ endpoint: service.url, credentials }, 's3', 'ls');
    assert.match(listed.stdout, /bucket/, listed.stderr);

    await cluster.apply(spec(1, { tls: { s3: { mode: 'Require' } } }), 'later');
    await cluster.waitUntil('requests without TLS to be refused', async () => (await fetch(`${service.url}/bucket`)).status === 400);
    assert.match((await cluster.aws(secured, 's3', 'ls')).stdout, /bucket/);
  });

  test('the node reloads renewed certificates, and clients verify them with the same CA', async () => {
    for (const name of ['later-s3', 'later-s3-ca', 'later-s3']) {
      await renewCertificate(cluster.plane, { namespace: cluster.namespace, name });
      const { 'tls.crt': renewed = '' } = await cluster.secret('later-s3-tls');
      await cluster.waitUntil(`the certificate after ${name}`, async () => (await shown()).equals(new X509Certificate(renewed).raw));
      const listed = await cluster.aws(secured, 's3', 'ls');
      assert.match(listed.stdout, /bucket/, `${name}: ${listed.stderr}`);
    }
  });

  test('a name that the resource gets later comes into the certificate', async () => {
    await cluster.apply(spec(1, { tls: { s3: { mode: 'Require' } }, service: { domains: ['s3.example.com'] } }), 'later');
    await cluster.waitUntil('the name', async () => new X509Certificate(await shown()).checkHost('bucket.s3.example.com') !== undefined);
    await cluster.waitFor('the cluster to be as asked for', isReady, 'later');
    assert.match((await cluster.aws(secured, 's3', 'ls')).stdout, /bucket/);
    assert.equal(cluster.runner.podOn(cluster.nodes[1]?.name ?? '').uid, uid, 'the pod was restarted');
  });

  test('a custom issuer replaces the CA of the cluster', async () => {
    const make = (kind: string, name: string, content: object): object => ({
      apiVersion: 'cert-manager.io/v1',
      kind,
      metadata: { name, namespace: cluster.namespace },
      spec: content,
    });
    const ca = { isCA: true, commonName: 'company', secretName: 'company', issuerRef: { name: 'company-root' } };
    await cluster.plane.apply(
      make('Issuer', 'company-root', { selfSigned: {} }),
      make('Certificate', 'company', ca),
      make('Issuer', 'company', { ca: { secretName: 'company' } }),
    );
    await cluster.apply(spec(1, { tls: { s3: { mode: 'Require', issuerRef: { kind: 'Issuer', name: 'company' } } } }), 'later');
    // While the Secret is new and the node's certificate is not, the client trusts another CA.
    await cluster.waitUntil('its certificate', () =>
      shown().then(
        (certificate) => new X509Certificate(certificate).issuer === 'CN=company',
        () => false,
      ),
    );
    await cluster.waitFor('the cluster to be as asked for', isReady, 'later');
  });

  test('a new cluster that requires TLS waits for its certificate, and has all names in it', async () => {
    await cluster.apply(spec(2, { tls: { s3: { mode: 'Require' } } }), 'strict');
    const address = cluster.nodes[2]?.address ?? '';
    await cluster.waitFor('TLS to be required', (seen) => isReady(seen) && seen.endpoints?.s3?.startsWith('https:') === true, 'strict');
    await cluster.waitUntil('its address', async () => new X509Certificate(await shown('strict', 2)).checkIP(address) !== undefined);
    assert.equal((await fetch(`http://${address}:9000/`)).status, 400);
  });

  test('the cluster from before is as it was', async () => {
    const status = (await cluster.get('earlier')).status;
    assert.equal(status?.s3Certificate, undefined);
    assert.deepEqual(status?.config, earlier.config);
    assert.deepEqual(status?.conditions, earlier.conditions);
    const all = await listCertificates(cluster.plane, cluster.namespace);
    assert.ok(all.every(({ metadata }) => !metadata?.name?.startsWith('earlier')));
  });
});
