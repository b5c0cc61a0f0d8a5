/**
 * A cluster of the previous release with 12 + 4, tenants, linked buckets and RDMA is upgraded under a tenant's load without retries: first
 * the chart with its CRDs and operator, then the nodes. The control plane is real, and pods run as processes from the release that their
 * image names.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Secret } from '@kubernetes/client-node';
import type { RebalanceView } from '../../node/admin/rebalance-schema.ts';
import { LINK_MODES } from '../../node/text/link-options.ts';
import type { BucketStatus } from '../../operator/api/bucket.ts';
import { decodeData } from '../../operator/kube/secret-data.ts';
import { version } from '../architecture/version-files.ts';
import { rawClient } from '../cluster/signed-request.ts';
import { startControlPlane } from '../kube/control-plane.ts';
import { GPU_AND_RDMA } from '../kube/fake-node.ts';
import { helmMust, operatorChart } from '../kube/helm.ts';
import { allMembersServe, condition, type KubeCluster, startKubeCluster, storagePods, storagePodUids } from '../kube/kube-cluster.ts';
import type { Environment } from '../linked/remotes.ts';
import { previousFolder, previousVersion } from '../nodes/previous-images.ts';
import { PREVIOUS_RELEASE } from '../provision/previous-release.mjs';
import { sumOf } from '../rdma/transfers.ts';
import { waitForValue, waitUntil } from '../support/wait.ts';
import { goOn, loadNode, type NodeLoad, onOneConnection } from './balanced-load.ts';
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
/** Between the rounds of a client. The old data plane is not optimized, and shares the CPU with the control plane. */
const PAUSE_MS = 250;

/** Returns when no pod of another operator is left. */
async function installChart({ plane, namespace, runner }: KubeCluster, chart: string, tag: string): Promise<void> {
  const release = ['--namespace', namespace, '--kubeconfig', plane.adminKubeconfig];
  await helmMust('upgrade', '--install', 'lake', chart, ...release, '--set', `replicas=1,tenantNamespaces={${TEAM},${OTHER_TEAM}}`);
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
async function awaitNodes(cluster: KubeCluster, wanted: string, clients: readonly NodeLoad[]): Promise<void> {
  // One wait for each node. The last one ends only when the cluster is whole.
  const counts = Array.from({ length: NODE_COUNT - 1 }, (_, index) => index + 1);
  for (const done of [...counts, Number.POSITIVE_INFINITY]) {
    await cluster.waitUntil(`the nodes to run ${wanted}`, async () => {
      for (const client of clients) client.writes();
      const { status, metadata } = await cluster.get();
      if (status === undefined || status.observedGeneration !== metadata.generation) return false;
      const isWhole = allMembersServe(status) && condition(status, 'Reconciling').status === 'False';
      return (status.rollout?.done ?? 0) >= done || (isWhole && status.version?.current === wanted);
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
  await plane.apply(
    resource('OpenLakeBucket', TEAM, 'under-load', { quota: { maxBytes: `${round}Ti` } }),
    ...LINKS.map((link) => {
      const setting = link.mode === 'Backup' ? 'maxPendingBytes' : 'maxBytes';
      return resource('OpenLakeBucket', TEAM, link.bucket, { remote: { ...link, [setting]: `${round}Ti` } });
    }),
    resource('OpenLakeUser', TEAM, 'trainer', { keys, buckets: BUCKETS.map((name) => ({ name, access: 'ReadWrite' })) }),
    resource('OpenLakeUser', OTHER_TEAM, 'trainer', { keys }),
  );
  for (const plural of ['openlakebuckets', 'openlakeusers']) {
    const pending = async (): Promise<readonly object[]> => {
      const { items } = await plane.admin.must<{ items: Tenant[] }>('GET', `/apis/openlake.dev/v1alpha2/${plural}`);
      return items.flatMap((item) => (isInForce(item) ? [] : [{ [item.metadata.name]: item.status }]));
    };
    await waitForValue(`all ${plural} to be in force`, pending, ({ length }) => length === 0);
  }
}

async function accessOf({ plane }: KubeCluster, namespace: string, endpoint: string): Promise<Environment> {
  const { data } = await plane.admin.must<V1Secret>('GET', `/api/v1/namespaces/${namespace}/secrets/trainer`);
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

/** The lowest that a node reports. */
async function clusterVersionOf({ nodes, secret }: KubeCluster): Promise<number> {
  const headers = { authorization: `Bearer ${(await secret('minimal-identity'))['adminToken']}` };
  const views = nodes.map(
    async ({ address }) => (await (await fetch(`http://${address}:9002/v1/rebalance`, { headers })).json()) as RebalanceView,
  );
  return Math.min(...(await Promise.all(views)).map(({ clusterVersion }) => clusterVersion));
}

function logsOf({ runner }: KubeCluster): string {
  const running = runner.pods().filter(({ pid }) => pid !== undefined);
  return running.map(({ name, image, log }) => `${name} (${image}):\n${log().split('\n').slice(-30).join('\n')}`).join('\n');
}

test(`a cluster of ${PREVIOUS_RELEASE} with 12 + 4, tenants, linked buckets and RDMA is upgraded without a failed request`, async (context) => {
  assert.notEqual(previousVersion, version);
  await using plane = await startControlPlane();
  const nodes = Array.from({ length: NODE_COUNT }, () => ({ labels: GPU_AND_RDMA }));
  await using cluster = await startKubeCluster(plane, {
    nodes,
    drives: DRIVES.map((name) => `/mnt/openlake/${name}`),
    releases: { [previousVersion]: previousFolder },
  });
  // The test's own address on the network of the pods.
  const address = `${cluster.network.block}.254`;
  await using links = await startLinkedLoad(address);
  using rdma = startRdmaLoad('under-load', { folder: plane.folder, address });
  let clients: readonly NodeLoad[] = [];
  try {
    for (const name of [TEAM, OTHER_TEAM]) await plane.kubectlMust('create', 'namespace', name);
    await installChart(cluster, join(previousFolder, 'helm/operator'), previousVersion);
    await declareCluster(cluster, links, { version: previousVersion });
    await awaitNodes(cluster, previousVersion, clients);
    await declareTenants(cluster, 1);
    await using service = await cluster.proxy('minimal');
    await waitUntil('the endpoints of the Service', () => service.endpoints().length === nodes.length);
    const [team, otherTeam] = [await accessOf(cluster, TEAM, service.url), await accessOf(cluster, OTHER_TEAM, service.url)];
    await links.sync(team);
    clients = [links.step, links.step, rdma.step].map((step, index) => {
      const more: LinkedLoad['step'] = (client, name) => step(onOneConnection(client), name).then(() => sleep(PAUSE_MS));
      return loadNode(team, `client${index}`, { written: new Map(), more });
    });
    const check = async (stage: string): Promise<void> => {
      context.diagnostic(`${stage}, bytes by RDMA: ${await awaitRdma(cluster, clients)}`);
      assert.deepEqual(await accessOf(cluster, TEAM, service.url), team, 'the keys have changed');
      using stranger = rawClient(otherTeam);
      for (const bucket of BUCKETS) assert.equal((await stranger.send('GET', `/${bucket}`)).code, 'AccessDenied', bucket);
    };
    await check('before the upgrade');

    const pods = storagePodUids(cluster);
    await installChart(cluster, operatorChart, version);
    // Only the new operator can observe this generation.
    const update = { minReadySeconds: 5 };
    await declareCluster(cluster, links, { version: previousVersion, update });
    await awaitNodes(cluster, previousVersion, clients);
    await declareTenants(cluster, 2);
    await check('with the new operator');
    assert.deepEqual(storagePodUids(cluster), pods, 'the new operator has restarted a storage pod');

    const formerVersion = await clusterVersionOf(cluster);
    await declareCluster(cluster, links, { version, update });
    await awaitNodes(cluster, version, clients);
    assert.ok(storagePods(cluster).every(({ image }) => image.endsWith(`:${version}`)));
    await waitUntil('the cluster version to rise', async () => (await clusterVersionOf(cluster)) > formerVersion);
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
