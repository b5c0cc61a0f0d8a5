/**
 * mTLS between nodes on Kubernetes, with cert-manager as in docs/operating/tls.md: it is enabled under load, certificates are renewed, the
 * CA is rotated, and it is disabled. No pod restarts, and no request fails. The tests build on each other, in this order.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3';
import { loadAllYaml } from '@kubernetes/client-node';
import type { SetsView } from '../../../node/admin/schemas.ts';
import type { ClusterStatus } from '../../../operator/api/status.ts';
import { PLAINTEXT } from '../../operator/sample-cluster.ts';
import { defineCertificates, forgetCertificates, renewCertificate, startCertManager } from '../cert-manager.ts';
import { FOUR_NODE_POOLS, startFourNodes } from '../four-nodes.ts';
import { allMembersServe, type Credentials, condition, type KubeCluster, storagePodUids } from '../kube-cluster.ts';
import type { Service } from '../service.ts';
import { root } from '../shared.ts';
import { createLoad, type VerifiedLoad } from '../verified-load.ts';

const SECRET = 'lake-peer-tls';
/** The resources for cert-manager on the page. */
const [, PAGE = ''] = /```yaml\n(apiVersion: cert-manager.*?)```/s.exec(readFileSync(join(root, 'docs/operating/tls.md'), 'utf8')) ?? [];

type Mode = 'Disabled' | 'Accept' | 'Require';

let cluster: KubeCluster;
let certManager: Service | undefined;
let load: VerifiedLoad;
let token = '';
let uids: string[];

const endpoint = (index: number): string => `http://${cluster.nodes[index]?.address}:9000`;

function spec(mode: Mode): object {
  return {
    version: '0.6.0',
    pools: FOUR_NODE_POOLS,
    io: { memory: '128Mi', cores: 2 },
    tls: { ...PLAINTEXT, peer: { mode, secretRef: { name: SECRET } } },
  };
}

/** Asks cert-manager for what the page shows, from a CA of this name. */
async function request(ca: string): Promise<void> {
  const names = [
    ['lake-nodes.openlake.svc', `minimal-nodes.${cluster.namespace}.svc`],
    ['namespace: openlake', `namespace: ${cluster.namespace}`],
    ['lake-peer-ca', ca],
  ] as const;
  const asked = names.reduce((text, [from, to]) => text.replaceAll(from, to), PAGE);
  await cluster.plane.apply(...(loadAllYaml(asked) as object[]));
}

/** The links between nodes, as the nodes report them. */
async function links(): Promise<boolean[]> {
  const views = cluster.nodes.map(async ({ address }) => {
    const reply = await fetch(`http://${address}:9002/v1/sets`, { headers: { authorization: `Bearer ${token}` } });
    return ((await reply.json()) as SetsView).peers ?? [];
  });
  return (await Promise.all(views)).flatMap((peers) => peers.map(({ encrypted }) => encrypted));
}

const isSteady = (status: ClusterStatus): boolean =>
  condition(status, 'Ready').status === 'True' &&
  condition(status, 'Reconciling').status === 'False' &&
  condition(status, 'ConfigApplied').status === 'True';
const requires = (status: ClusterStatus): boolean =>
  isSteady(status) &&
  condition(status, 'PeersEncrypted').status === 'True' &&
  condition(status, 'PeersEncrypted').message === 'nodes require TLS';

/** How many CAs the nodes trust, and the mode, by their configuration. */
async function applied(): Promise<{ readonly cas: number; readonly mode: string | undefined }> {
  const files = await cluster.secret('minimal-config');
  const [, ca = ''] = Object.entries(files).find(([name]) => name.endsWith('-ca.crt')) ?? [];
  const mode = /\[peer_tls\][^[]*?^mode = "(\w+)"/ms.exec(files['_cluster.toml'] ?? '')?.[1];
  return { cas: ca.split('BEGIN CERTIFICATE').length - 1, mode };
}

describe('TLS between nodes', () => {
  before(async () => {
    cluster = await startFourNodes();
    await cluster.startOperator();
    await cluster.apply(spec('Disabled'));
    const status = await cluster.waitFor('all members to serve', (seen) => isSteady(seen) && allMembersServe(seen));
    assert.equal(condition(status, 'PeersEncrypted').reason, 'TlsDisabled');
    token = (await cluster.secret('minimal-identity'))['adminToken'] ?? '';
    const { accessKey = '', secretKey = '' } = await cluster.secret('minimal-root');
    const keys: Credentials = { accessKey, secretKey };
    const client = new S3Client({
      endpoint: endpoint(0),
      region: 'us-east-1',
      forcePathStyle: true,
      credentials: { accessKeyId: accessKey, secretAccessKey: secretKey },
    });
    await client.send(new CreateBucketCommand({ Bucket: 'bucket' }));
    client.destroy();
    uids = storagePodUids(cluster);
    load = createLoad('bucket', keys, { attempts: 1 });
    load.start(endpoint(1));
    await defineCertificates(cluster.plane);
    certManager = startCertManager(cluster.plane, cluster.namespace);
  });
  after(async () => {
    await load?.pause();
    await certManager?.stop();
    await cluster?.[Symbol.asyncDispose]();
    if (cluster !== undefined) await forgetCertificates(cluster.plane);
  });

  test('without its Secret nothing changes, and the condition reports what is missing', async () => {
    await cluster.apply(spec('Require'));
    const status = await cluster.waitFor(
      'the missing Secret to be reported',
      (seen) => condition(seen, 'CertificatesValid').status === 'False',
    );
    assert.equal(condition(status, 'CertificatesValid').message, `Secret ${cluster.namespace}/${SECRET} does not exist`);
    assert.ok((await links()).every((encrypted) => !encrypted));
  });

  test('with the Secret nodes accept TLS, then require it, and every link is encrypted', async () => {
    await request('lake-peer-ca');
    await cluster.waitUntil('accept', async () => (await applied()).mode === 'accept');
    const status = await cluster.waitFor('TLS to be required', requires);
    assert.deepEqual(await applied(), { cas: 1, mode: 'require' });
    assert.deepEqual(new Set(await links()), new Set([true]));
    const { validToDate } = new X509Certificate((await cluster.secret(SECRET))['tls.crt'] ?? '');
    assert.deepEqual(status.certificates, [{ name: SECRET, notAfter: validToDate.toISOString().replace('.000Z', 'Z') }]);
  });

  test('a renewed certificate comes to the nodes', async () => {
    const endsOf = async (): Promise<readonly number[]> => {
      const pages = cluster.nodes.map(async ({ address }) => (await fetch(`http://${address}:9002/metrics`)).text());
      return (await Promise.all(pages)).map((page) => Number(/^openlake_peer_certificate_not_after_seconds (\d+)/m.exec(page)?.[1]));
    };
    const [old] = await endsOf();
    await renewCertificate(cluster.plane, { namespace: cluster.namespace, name: 'lake-peer' });
    const { validToDate } = new X509Certificate((await cluster.secret(SECRET))['tls.crt'] ?? '');
    const renewed = validToDate.getTime() / 1000;
    assert.notEqual(renewed, old);
    await cluster.waitUntil('all nodes to have it', async () => (await endsOf()).every((end) => end === renewed));
    assert.deepEqual(new Set(await links()), new Set([true]));
  });

  test('a certificate from another CA replaces the old one in steps', async () => {
    await request('lake-other-ca');
    await cluster.waitUntil('both CAs to be trusted', async () => (await applied()).cas === 2);
    await cluster.waitUntil('the old CA to be removed', async () => (await applied()).cas === 1);
    await cluster.waitFor('all nodes to use the new one', requires);
    assert.deepEqual(new Set(await links()), new Set([true]));
  });

  test('an unusable Secret is reported and not distributed; a restarted node uses the last valid one', async () => {
    const good = await cluster.secret('minimal-config');
    // It would repair the Secret immediately.
    await certManager?.stop();
    const { privateKey } = generateKeyPairSync('ed25519');
    await cluster.plane.admin.must('PATCH', `/api/v1/namespaces/${cluster.namespace}/secrets/${SECRET}`, {
      type: 'merge-patch',
      body: { stringData: { 'tls.key': privateKey.export({ format: 'pem', type: 'pkcs8' }) } },
    });
    const status = await cluster.waitFor('the wrong key to be reported', (seen) => condition(seen, 'CertificatesValid').status === 'False');
    assert.match(
      condition(status, 'CertificatesValid').message,
      /lake-peer-tls: key tls\.key: expected the key of the first certificate in tls\.crt/,
    );
    assert.equal(condition(status, 'Ready').status, 'True');
    assert.deepEqual(await cluster.secret('minimal-config'), good);
    const node = cluster.nodes[3]?.name ?? '';
    await load.pause();
    const { pid } = cluster.runner.podOn(node);
    cluster.runner.podOn(node).kill('SIGKILL');
    await cluster.waitUntil('the node to be back', () => {
      const pod = cluster.runner.podOn(node);
      return pod.pid !== pid && pod.ready;
    });
    load.start(endpoint(1));
    certManager = startCertManager(cluster.plane, cluster.namespace);
    await cluster.waitFor(
      'the repaired Secret to be used',
      (seen) => condition(seen, 'CertificatesValid').status === 'True' && requires(seen),
    );
    assert.notDeepEqual(await cluster.secret('minimal-config'), good);
  });

  test('off again: nodes accept links without TLS first; no pod was restarted, and no request failed', async () => {
    await cluster.apply(spec('Disabled'));
    await cluster.waitUntil('accept', async () => (await applied()).mode === 'accept');
    await cluster.waitFor('TLS to be gone', (seen) => isSteady(seen) && condition(seen, 'PeersEncrypted').reason === 'TlsDisabled');
    await cluster.waitUntil('links without TLS', async () => (await links()).every((encrypted) => !encrypted));
    await load.pause();
    assert.deepEqual(storagePodUids(cluster), uids);
    assert.deepEqual(load.failures, []);
    assert.ok(load.requests() > 100, `${load.requests()} requests`);
    assert.deepEqual(await load.verify(endpoint(2)), []);
  });
});
