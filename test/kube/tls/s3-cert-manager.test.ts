/** The S3 certificate from cert-manager, for a resource that names an issuer. The tests build on each other, in this order. */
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
import { allMembersServe, type Credentials, condition, type KubeCluster, startKubeCluster, storagePodUids } from '../kube-cluster.ts';
import type { ServiceProxy } from '../kubelet/service-proxy.ts';
import type { Service } from '../service.ts';
import { sharedControlPlane } from '../shared.ts';

let cluster: KubeCluster;
let folder: string;
let certManager: Service | undefined;
let service: ServiceProxy;
/** What a client of the new cluster needs over TLS. */
let secured: { readonly endpoint: string; readonly credentials: Credentials; readonly ca: string };
let uid: string;

/** A cluster on one node. */
function spec(change: object = {}): object {
  const drives = { directories: { parent: '/mnt/openlake', names: ['d0', 'd1'], mountCheck: 'Directory' } };
  const nodes = { count: 1, names: [cluster.nodes[0]?.name], gpu: 'Ignore', rdma: 'Ignore' };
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
async function shown(name = 'later'): Promise<Buffer> {
  const { 'ca.crt': ca = '' } = await cluster.secret(`${name}-s3-tls`);
  const socket = tls.connect({ host: cluster.nodes[0]?.address, port: 9000, servername: `${name}.${cluster.namespace}.svc`, ca });
  try {
    await once(socket, 'secureConnect');
    return socket.getPeerX509Certificate()?.raw ?? Buffer.alloc(0);
  } finally {
    socket.destroy();
  }
}

describe('an S3 certificate from cert-manager', () => {
  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'openlake-kube-default-'));
    cluster = await startKubeCluster(await sharedControlPlane(), { nodes: [{}], drives: ['/mnt/openlake/d0', '/mnt/openlake/d1'] });
    await cluster.startOperator();
    await defineCertificates(cluster.plane);
  });
  after(async () => {
    await service?.[Symbol.asyncDispose]();
    await certManager?.stop();
    await cluster?.[Symbol.asyncDispose]();
    if (cluster !== undefined) await forgetCertificates(cluster.plane);
    rmSync(folder, { recursive: true, force: true });
  });

  test('a new cluster waits for it, and then has the address of its node in it', async () => {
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
    await cluster.apply(spec({ tls: { s3: { issuerRef: { kind: 'Issuer', name: 'company' } } } }), 'later');
    await cluster.waitUntil('the request', async () => (await listCertificates(cluster.plane, cluster.namespace)).length === 2);
    assert.deepEqual(storagePodUids(cluster), []);
    certManager = startCertManager(cluster.plane, cluster.namespace);
    await cluster.waitFor('the cluster to serve', allMembersServe, 'later');
    const address = cluster.nodes[0]?.address ?? '';
    await cluster.waitUntil('its address', async () => new X509Certificate(await shown()).checkIP(address) !== undefined);
    assert.equal(new X509Certificate(await shown()).issuer, 'CN=company');
    assert.equal((await fetch(`http://${address}:9000/`)).status, 400);
    ({ uid } = cluster.runner.podOn(cluster.nodes[0]?.name ?? ''));
  });

  test('without the issuer, cert-manager continues with a CA for the cluster', async () => {
    await cluster.apply(spec(), 'later');
    // While the Secret is new and the node's certificate is not, the client trusts another CA.
    await cluster.waitUntil('its certificate', () =>
      shown().then(
        (certificate) => new X509Certificate(certificate).issuer === `CN=later.${cluster.namespace}`,
        () => false,
      ),
    );
    const status = await cluster.waitFor('all nodes to have it', isReady, 'later');
    const made = await cluster.secret('later-s3-tls');
    const notAfter = new X509Certificate(made['tls.crt'] ?? '').validToDate.toISOString().replace('.000Z', 'Z');
    assert.deepEqual(status.certificates?.at(-1), { name: 'later-s3-tls', notAfter });
    const ca = join(folder, 'ca.crt');
    writeFileSync(ca, made['ca.crt'] ?? '');
    const credentials = await keysOf('later');
    service = await cluster.proxy('later');
    await cluster.waitUntil('a ready endpoint', () => service.endpoints().length === 1);
    secured = { endpoint: service.url.replace('http:', 'https:'), credentials, ca };
    const created = await cluster.aws(secured, 's3', 'mb', 's3://bucket');
    assert.equal(created.code, 0, created.stderr);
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
    await cluster.apply(spec({ service: { domains: ['s3.example.com'] } }), 'later');
    await cluster.waitUntil('the name', async () => new X509Certificate(await shown()).checkHost('bucket.s3.example.com') !== undefined);
    await cluster.waitFor('the cluster to be as asked for', isReady, 'later');
    assert.match((await cluster.aws(secured, 's3', 'ls')).stdout, /bucket/);
    assert.equal(cluster.runner.podOn(cluster.nodes[0]?.name ?? '').uid, uid, 'the pod was restarted');
  });
});
