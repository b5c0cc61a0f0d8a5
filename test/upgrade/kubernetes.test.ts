/**
 * A cluster of the previous release with 12 + 4, tenants, linked buckets and RDMA is upgraded under a tenant's load without retries: first
 * the chart with its CRDs and operator, then the nodes. In both steps a node is down for a while, and drains wait for it. The control plane
 * is real, and pods run as processes from the release that their image names.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Secret } from '@kubernetes/client-node';
import { LINK_MODES } from '../../node/text/link-options.ts';
import type { BucketStatus } from '../../operator/api/bucket.ts';
import { decodeData } from '../../operator/kube/secret-data.ts';
import { version } from '../architecture/version-files.ts';
import { type RawClient, rawClient } from '../cluster/signed-request.ts';
import { startControlPlane } from '../kube/control-plane.ts';
import { GPU_AND_RDMA } from '../kube/fake-node.ts';
import { helmMust, operatorChart } from '../kube/helm.ts';
import { allMembersServe, condition, type KubeCluster, startKubeCluster, storagePods, storagePodUids } from '../kube/kube-cluster.ts';
import type { Environment } from '../linked/remotes.ts';
import { previousVersion } from '../nodes/previous-images.ts';
import { PREVIOUS_RELEASE, previousFolder } from '../provision/previous-release.mjs';
import { sumOf } from '../rdma/transfers.ts';
import { waitForValue, waitUntil } from '../support/wait.ts';
import { goOn, loadNode, type NodeLoad, onOneConnection } from './balanced-load.ts';
import { awaitAllowedDrains, awaitHeldDrains, guardUids, RegistryOutage } from './held-drain.ts';
import { type LinkedLoad, startLinkedLoad } from './linked-load.ts';
import { startRdmaLoad } from './rdma-load.ts';

const NODE_COUNT = 8;
const DRIVES = ['d0', 'd1'];
const POOL = {
  name: 'p0',
  nodes: { count: NODE_COUNT, rdma: 'Require' },
  drives: { directories: { parent: '/mnt/openlake', names: DRIVES, mountCheck: 'Directory' } },
  erasure: { setSize: 16, parity: 4 },
};
const [TEAM, OTHER_TEAM] = ['vision', 'speech'];
const LINKS = LINK_MODES.map((mode) => ({
  name: 'origin',
  bucket: mode.toLowerCase(),
  mode,
  ...(mode === 'Backup' && { deletes: 'Mirror' }),
}));
const BUCKETS = ['under-load', ...LINKS.map(({ bucket }) => bucket)];
const DENY_SECRETS = {
  Version: '2012-10-17',
  Statement: [{ Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::with-policy/secret' }],
};
/** Several times what a node admits at once under the limits of this test. */
const BURST_REQUESTS = 20;
/** Between the rounds of a client. The nodes share the CPU with the control plane. */
const PAUSE_MS = 250;

type Release = { readonly version: string; readonly tag: string };

const PREVIOUS: Release = { version: previousVersion, tag: previousVersion };
/** Until the next version is set, only the tag of their images tells the releases apart. */
const CURRENT: Release = { version, tag: `${version}-checkout` };

/** Returns when no pod of another operator is left. */
async function installChart({ plane, namespace, runner }: KubeCluster, chart: string, { tag }: Release): Promise<void> {
  const release = ['--namespace', namespace, '--kubeconfig', plane.adminKubeconfig];
  const values = `replicas=1,image.tag=${tag},tenantNamespaces={${TEAM},${OTHER_TEAM}}`;
  await helmMust('upgrade', '--install', 'lake', chart, ...release, '--set', values);
  await plane.waitForCrds();
  await waitUntil(`the operator ${tag}`, () => {
    const operators = runner.pods().filter(({ labels }) => labels['app.kubernetes.io/name'] === 'openlake-operator');
    return operators.length > 0 && operators.every(({ image, ready }) => ready && image.endsWith(`:${tag}`));
  });
}

async function declareCluster(cluster: KubeCluster, links: LinkedLoad, more: object): Promise<void> {
  const { name, endpoint, access_key, secret_key } = links.remotes[0] ?? assert.fail('no remote');
  const stringData = { AWS_ACCESS_KEY_ID: access_key, AWS_SECRET_ACCESS_KEY: secret_key };
  await cluster.plane.apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace: cluster.namespace }, stringData });
  await cluster.apply({
    pools: [POOL],
    io: { memory: '512Mi', cores: 1 },
    network: { rdmaLinks: 'Always' },
    allowedNamespaces: { from: 'All' },
    remotes: [{ name, endpoint, credentials: { secretRef: { name } }, allow: LINKS.map(({ bucket }) => ({ namespace: TEAM, bucket })) }],
    ...more,
  });
}

/** `current` is what the processes report, whatever the tag of their image says. A failed request ends the wait, while the logs show it. */
async function awaitNodes(cluster: KubeCluster, wanted: Release, clients: readonly NodeLoad[]): Promise<void> {
  // One wait for each node. The last one ends only when the cluster is whole.
  const counts = Array.from({ length: NODE_COUNT - 1 }, (_, index) => index + 1);
  for (const done of [...counts, Number.POSITIVE_INFINITY]) {
    await cluster.waitUntil(`the nodes to run ${wanted.tag}`, async () => {
      for (const client of clients) client.writes();
      const { status, metadata } = await cluster.get();
      if (status === undefined || status.observedGeneration !== metadata.generation) return false;
      const isWhole = allMembersServe(status) && condition(status, 'Reconciling').status === 'False';
      const hasImage = storagePods(cluster).every(({ image }) => image.endsWith(`:${wanted.tag}`));
      return (status.rollout?.done ?? 0) >= done || (isWhole && hasImage && status.version?.current === wanted.version);
    });
  }
  const restarts = '--output=jsonpath={.items[*].status.containerStatuses[0].restartCount}';
  assert.match(await cluster.plane.kubectlMust('get', 'pods', '--namespace', cluster.namespace, restarts), /^0( 0)*$/, 'a pod has crashed');
}

type Tenant = { readonly metadata: { readonly name: string; readonly generation: number }; readonly status?: BucketStatus };

const isInForce = ({ metadata, status }: Tenant): boolean =>
  status?.observedGeneration === metadata.generation && status.conditions?.[0]?.reason === 'InForce';

/** Each `round` changes every resource, so that the operator has to apply it to the nodes again. */
async function declareTenants({ plane, namespace: home }: KubeCluster, round: number): Promise<void> {
  const resource = (kind: string, namespace: string, name: string, spec: object): object => ({
    apiVersion: 'openlake.dev/v1alpha2',
    kind,
    metadata: { name, namespace },
    spec: { clusterRef: { name: 'minimal', namespace: home }, ...spec },
  });
  const keys = { gracePeriodSeconds: round };
  const otherBuckets = ['limited', 'with-policy'].map((name) => ({ name, access: 'ReadWrite' }));
  await plane.apply(
    resource('OpenLakeBucket', TEAM, 'under-load', { quota: { maxBytes: `${round}Ti` } }),
    ...LINKS.map((link) => {
      const setting = link.mode === 'Backup' ? 'maxPendingBytes' : 'maxBytes';
      return resource('OpenLakeBucket', TEAM, link.bucket, { remote: { ...link, [setting]: `${round}Ti` } });
    }),
    resource('OpenLakeUser', TEAM, 'trainer', { keys, buckets: BUCKETS.map((name) => ({ name, access: 'ReadWrite' })) }),
    resource('OpenLakeBucket', OTHER_TEAM, 'limited', { rateLimit: { requestsPerSecond: round } }),
    resource('OpenLakeBucket', OTHER_TEAM, 'with-policy', { policy: DENY_SECRETS, tags: { round: String(round) } }),
    resource('OpenLakeUser', OTHER_TEAM, 'trainer', { keys, buckets: otherBuckets }),
    resource('OpenLakeUser', OTHER_TEAM, 'limited', { buckets: otherBuckets, rateLimit: { requestsPerSecond: round } }),
  );
  for (const plural of ['openlakebuckets', 'openlakeusers']) {
    const pending = async (): Promise<readonly object[]> => {
      const { items } = await plane.admin.must<{ items: Tenant[] }>('GET', `/apis/openlake.dev/v1alpha2/${plural}`);
      return items.flatMap((item) => (isInForce(item) ? [] : [{ [item.metadata.name]: item.status }]));
    };
    await waitForValue(`all ${plural} to be in force`, pending, ({ length }) => length === 0);
  }
}

/** `secret` is NAMESPACE/NAME. */
async function accessOf({ plane }: KubeCluster, secret: string, endpoint: string): Promise<Environment> {
  const [namespace, name] = secret.split('/');
  const { data } = await plane.admin.must<V1Secret>('GET', `/api/v1/namespaces/${namespace}/secrets/${name}`);
  const { AWS_ACCESS_KEY_ID = '', AWS_SECRET_ACCESS_KEY = '' } = decodeData(data);
  return { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY };
}

/** Waits until the load has moved further bytes by RDMA, with the client and in each way between nodes. Returns how many. */
async function awaitRdma({ nodes }: KubeCluster, clients: readonly NodeLoad[]): Promise<string> {
  const scrape = async (): Promise<string> =>
    (await Promise.all(nodes.map(async ({ address }) => (await fetch(`http://${address}:9002/metrics`)).text()))).join('\n');
  const before = await scrape();
  await goOn(clients);
  const moved = async (): Promise<Readonly<Record<string, number>>> => {
    for (const client of clients) client.writes();
    const now = await scrape();
    const added = (name: string, label?: string): number => sumOf(now, name, label) - sumOf(before, name, label);
    const withPeers = ['sent', 'received', 'delivered'].map((way) => [way, added('openlake_peer_rdma_bytes_total', `"${way}"`)] as const);
    return { client: added('openlake_rdma_transfer_bytes_total'), ...Object.fromEntries(withPeers) };
  };
  return JSON.stringify(await waitForValue('bytes to take RDMA', moved, (bytes) => Object.values(bytes).every((count) => count > 0)));
}

/** Every node enforces the policies and rate limits of the team without load. */
async function checkOtherTeam(cluster: KubeCluster): Promise<void> {
  for (const { name, address } of cluster.nodes) {
    using trainer = rawClient(await accessOf(cluster, `${OTHER_TEAM}/trainer`, `http://${address}:9000`));
    using limited = rawClient(await accessOf(cluster, `${OTHER_TEAM}/limited`, `http://${address}:9000`));
    for (const path of [...BUCKETS, 'with-policy/secret'])
      assert.equal((await trainer.send('GET', `/${path}`)).code, 'AccessDenied', `${path} on ${name}`);
    assert.equal((await trainer.send('GET', '/with-policy/other')).code, 'NoSuchKey', name);

    const isRefused = async (client: RawClient, bucket: string, limit: string): Promise<boolean> => {
      const replies = await Promise.all(Array.from({ length: BURST_REQUESTS }, () => client.send('GET', `/${bucket}/other`)));
      return replies.some(({ headers }) => headers['x-openlake-rate-limit'] === limit);
    };
    await waitUntil(`the bucket's limit on ${name}`, () => isRefused(trainer, 'limited', 'bucket-requests'));
    await waitUntil(`the user's limit on ${name}`, () => isRefused(limited, 'with-policy', 'user-requests'));
  }
}

function logsOf({ runner }: KubeCluster): string {
  const running = runner.pods().filter(({ pid }) => pid !== undefined);
  return running.map(({ name, image, log }) => `${name} (${image}):\n${log().split('\n').slice(-30).join('\n')}`).join('\n');
}

test(`a cluster of ${PREVIOUS_RELEASE} with 12 + 4, tenants, linked buckets and RDMA is upgraded without a failed request`, async (context) => {
  const outage = new RegistryOutage();
  await using plane = await startControlPlane();
  const nodes = Array.from({ length: NODE_COUNT }, () => ({ labels: GPU_AND_RDMA }));
  await using cluster = await startKubeCluster(plane, {
    nodes,
    drives: DRIVES.map((name) => `/mnt/openlake/${name}`),
    releases: { [PREVIOUS.tag]: previousFolder },
    isImageMissing: outage.isMissing,
  });
  // The test's own address on the network of the pods.
  const address = `${cluster.network.block}.254`;
  await using links = await startLinkedLoad(address);
  using rdma = startRdmaLoad('under-load', { folder: plane.folder, address });
  let clients: readonly NodeLoad[] = [];
  try {
    for (const name of [TEAM, OTHER_TEAM]) await plane.kubectlMust('create', 'namespace', name);
    await installChart(cluster, join(previousFolder, 'helm/operator'), PREVIOUS);
    await declareCluster(cluster, links, { version: PREVIOUS.tag });
    await awaitNodes(cluster, PREVIOUS, clients);
    await declareTenants(cluster, 1);
    await using service = await cluster.proxy('minimal');
    await waitUntil('the endpoints of the Service', () => service.endpoints().length === nodes.length);
    const team = await accessOf(cluster, `${TEAM}/trainer`, service.url);
    await links.sync(team);
    clients = [links.step, links.step, rdma.step].map((step, index) => {
      const more: LinkedLoad['step'] = (client, name) => step(onOneConnection(client), name).then(() => sleep(PAUSE_MS));
      return loadNode(team, `client${index}`, { written: new Map(), more });
    });
    const check = async (stage: string): Promise<void> => {
      context.diagnostic(`${stage}, bytes by RDMA: ${await awaitRdma(cluster, clients)}`);
      assert.deepEqual(await accessOf(cluster, `${TEAM}/trainer`, service.url), team, 'the keys have changed');
      await checkOtherTeam(cluster);
      await awaitAllowedDrains(cluster);
    };
    await check('before the upgrade');

    outage.beginAfter(0);
    await plane.kubectlMust('delete', 'pod', storagePods(cluster)[0]?.name ?? '', '--namespace', cluster.namespace);
    await awaitHeldDrains(cluster, outage);
    const [pods, guards] = [storagePodUids(cluster), guardUids(cluster)];
    await installChart(cluster, operatorChart, CURRENT);
    // Only the new operator can observe this generation.
    const update = { minReadySeconds: 5 };
    await declareCluster(cluster, links, { version: PREVIOUS.tag, update });
    await cluster.waitFor('the new operator to take over', (status, { metadata }) => status.observedGeneration === metadata.generation);
    await goOn(clients);
    await awaitHeldDrains(cluster, outage);
    assert.deepEqual(guardUids(cluster), guards, 'the new operator has replaced a guard that held a drain');
    outage.end();
    await awaitNodes(cluster, PREVIOUS, clients);
    await declareTenants(cluster, 2);
    await check('with the new operator');
    assert.deepEqual(storagePodUids(cluster), pods, 'the new operator has restarted a storage pod');

    outage.beginAfter(NODE_COUNT / 2);
    await declareCluster(cluster, links, { version: CURRENT.tag, update });
    for (let count = 1; count <= NODE_COUNT / 2; count++) {
      await cluster.waitUntil(`${count} upgraded pods`, () => {
        for (const client of clients) client.writes();
        return storagePods(cluster).filter(({ image, ready }) => ready && image.endsWith(`:${CURRENT.tag}`)).length >= count;
      });
    }
    await awaitHeldDrains(cluster, outage);
    await goOn(clients);
    await awaitHeldDrains(cluster, outage);
    outage.end();
    await awaitNodes(cluster, CURRENT, clients);
    await declareTenants(cluster, 3);
    await check('with the new nodes');
    const writes = await Promise.all(clients.map((client) => client.end()));
    context.diagnostic(`${writes.join(', ')} writes to the bucket without a link`);
    await links.verify(team);
  } catch (error) {
    void Promise.allSettled(clients.map((client) => client.end()));
    context.diagnostic(logsOf(cluster));
    throw error;
  }
});
