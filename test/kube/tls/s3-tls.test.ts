/**
 * TLS with S3 clients on Kubernetes: a new cluster takes its certificate from a Secret, and a renewed one while clients are connected. The
 * tests build on each other, in this order.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import tls from 'node:tls';
import type { ClusterStatus } from '../../../operator/api/status.ts';
import { CertificateAuthority, type CertificateWish } from '../../certificates.ts';
import { FOUR_NODE_POOLS, startFourNodes } from '../four-nodes.ts';
import { allMembersServe, condition, type KubeCluster, storagePodUids } from '../kube-cluster.ts';
import type { ServiceProxy } from '../kubelet/service-proxy.ts';
import { createLoad, type VerifiedLoad } from '../verified-load.ts';

let cluster: KubeCluster;
let folder: string;
let ca: CertificateAuthority;
let service: ServiceProxy;
let load: VerifiedLoad;
let uids: string[];

/** Writes the Secret as cert-manager does when it issues or renews a certificate. Returns the certificate. */
async function certify(wish: Partial<CertificateWish> = {}, key?: string): Promise<string> {
  // Clients reach the Service by its name, and here by a port of this machine.
  const issued = ca.issue({ names: `DNS:minimal.${cluster.namespace}.svc,IP:127.0.0.1`, ...wish });
  await cluster.plane.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    type: 'kubernetes.io/tls',
    metadata: { name: 'lake-s3', namespace: cluster.namespace },
    stringData: { 'tls.crt': issued.certificate, 'tls.key': key ?? issued.key, 'ca.crt': ca.pem },
  });
  return issued.certificate;
}

/** Connects to a node as clients of the Service do, and returns the certificate that it shows. */
async function shownBy(address: string): Promise<string> {
  const servername = `minimal.${cluster.namespace}.svc`;
  const socket = tls.connect({ host: address, port: 9000, servername, ca: ca.pem });
  try {
    await once(socket, 'secureConnect');
    return socket.getPeerX509Certificate()?.toString() ?? '';
  } finally {
    socket.destroy();
  }
}

async function isShown(certificate: string): Promise<boolean> {
  const shown = await Promise.all(cluster.nodes.map(({ address }) => shownBy(address)));
  return shown.every((each) => each === certificate);
}

const isValid = (status: ClusterStatus): boolean => condition(status, 'CertificatesValid').status === 'True';

describe('TLS with S3 clients', () => {
  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'openlake-kube-s3-'));
    ca = new CertificateAuthority(folder, 'ours');
    cluster = await startFourNodes();
    await cluster.startOperator();
  });
  after(async () => {
    await load?.pause();
    await service?.[Symbol.asyncDispose]();
    await cluster?.[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true, force: true });
  });

  test('a new cluster waits for its certificate, and never serves without TLS', async () => {
    await cluster.apply({
      version: '0.6.0',
      pools: FOUR_NODE_POOLS,
      io: { memory: '128Mi', cores: 2 },
      tls: { peer: { mode: 'Disabled' }, s3: { mode: 'Require', secretRef: { name: 'lake-s3' } } },
    });
    const waiting = await cluster.waitFor(
      'the missing Secret to be reported',
      (seen) => condition(seen, 'CertificatesValid').status === 'False',
    );
    assert.equal(condition(waiting, 'CertificatesValid').message, `Secret ${cluster.namespace}/lake-s3 does not exist`);
    assert.deepEqual(storagePodUids(cluster), []);
    const certificate = await certify();
    const status = await cluster.waitFor('all members to serve', allMembersServe);
    await cluster.waitUntil('the certificate to be shown', () => isShown(certificate));
    assert.deepEqual(status.certificates, [{ name: 'lake-s3', notAfter: '2099-01-01T00:00:00Z' }]);
    uids = storagePodUids(cluster);
  });

  test('clients reach the Service over TLS', async () => {
    await cluster.waitFor('TLS to be required', (seen) => seen.endpoints?.s3 === `https://minimal.${cluster.namespace}.svc:9000`);
    const { accessKey = '', secretKey = '' } = await cluster.secret('minimal-root');
    const credentials = { accessKey, secretKey };
    service = await cluster.proxy('minimal');
    await cluster.waitUntil('four ready endpoints', () => service.endpoints().length === 4);
    const endpoint = service.url.replace('http:', 'https:');
    const made = await cluster.aws({ endpoint, credentials, ca: ca.file }, 's3', 'mb', 's3://bucket');
    assert.equal(made.code, 0, made.stderr);
    await cluster.waitUntil('requests without TLS to be refused', async () => (await fetch(`${service.url}/bucket`)).status === 400);
    // One attempt: a connection that breaks is a failure.
    load = createLoad('bucket', credentials, { attempts: 1, ca: ca.pem });
    load.start(endpoint);
  });

  test('all nodes present a renewed certificate, and connections stay open', async () => {
    for (let round = 0; round < 2; round += 1) {
      const renewed = await certify();
      await cluster.waitUntil('the renewed certificate to be shown', () => isShown(renewed));
      const served = load.requests();
      await cluster.waitUntil('requests to continue', () => load.requests() > served + 20 || load.failures.length > 0);
    }
    await cluster.waitFor('the operator to reach its nodes', (seen) => condition(seen, 'ConfigApplied').status === 'True');
  });

  test('an unusable certificate is reported, and the last valid one stays', async () => {
    const good = await shownBy(cluster.nodes[0]?.address ?? '');
    const { key } = ca.issue({ names: 'DNS:a' });
    const cases = [
      [() => certify({}, key), /lake-s3: key tls\.key: expected the key of the first certificate in tls\.crt/],
      [() => certify({ extension: 'extendedKeyUsage=clientAuth' }), /lake-s3: key tls\.crt: expected .*serverAuth/],
    ] as const;
    for (const [spoil, message] of cases) {
      await spoil();
      const status = await cluster.waitFor('the mistake to be reported', (seen) =>
        message.test(condition(seen, 'CertificatesValid').message),
      );
      assert.equal(condition(status, 'CertificatesValid').status, 'False');
      assert.equal(condition(status, 'Ready').status, 'True');
      assert.ok(await isShown(good));
    }
    const repaired = await certify();
    await cluster.waitFor('the repaired Secret to be used', isValid);
    await cluster.waitUntil('the repaired certificate to be shown', () => isShown(repaired));
  });

  test('in all of this no request failed, and no pod was restarted', async () => {
    await cluster.waitUntil('over 100 requests', () => load.requests() > 100 || load.failures.length > 0);
    await load.pause();
    assert.deepEqual(load.failures, []);
    assert.ok(load.requests() > 100, `${load.requests()} requests`);
    assert.deepEqual(await load.verify(service.url.replace('http:', 'https:')), []);
    assert.deepEqual(storagePodUids(cluster), uids);
  });
});
