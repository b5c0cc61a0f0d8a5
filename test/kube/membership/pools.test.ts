/**
 * The commands of docs/operating/pools.md on a real control plane, under a load that checks every byte, and then those of
 * docs/operating/recovery.md. The tests build on each other, in this order.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { parse, stringify } from 'yaml';
import type { OpenLakeCluster } from '../../../operator/api/cluster.ts';
import { identitySecretName } from '../../../operator/desired/names.ts';
import type { Finished } from '../../cluster/cluster.ts';
import { blocksOf, commandsOf, inlineCommand } from '../../cluster/users-page.ts';
import { PLAINTEXT } from '../../operator/sample-cluster.ts';
import { GPU_AND_RDMA } from '../fake-node.ts';
import { FOUR_NODE_POOLS } from '../four-nodes.ts';
import { allMembersServe, condition, type KubeCluster, startKubeCluster } from '../kube-cluster.ts';
import { runScript, startLoad } from '../page-commands.ts';
import { root, sharedControlPlane } from '../shared.ts';
import type { VerifiedLoad } from '../verified-load.ts';

const PAGE = 'docs/operating/pools.md';
const RECOVERY_PAGE = 'docs/operating/recovery.md';
const SPEC = { version: '0.6.1', tls: PLAINTEXT, io: { memory: '128Mi', cores: 1 }, update: { minReadySeconds: 0 } };
const [OLD = {}] = FOUR_NODE_POOLS;
const NEW = { ...OLD, name: 'p1', nodes: { count: 3 }, erasure: { setSize: 3, parity: 1 } };
const LEAVING = { ...OLD, decommission: true };

let cluster: KubeCluster;
let load: VerifiedLoad;

const endpointOf = (index: number): string => `http://${cluster.nodes[index]?.address}:9000`;
const processes = (from: number, to: number): unknown =>
  cluster.nodes.slice(from, to).map(({ name }) => [cluster.runner.podOn(name).uid, cluster.runner.podOn(name).pid]);

/** Writes the manifest with these pools, and runs commands with the variables of the page. */
function shell(script: string, pools: readonly object[]): Promise<Finished> {
  const { plane, namespace } = cluster;
  const file = join(plane.folder, `${namespace}.yaml`);
  const manifest = {
    apiVersion: 'openlake.dev/v1alpha1',
    kind: 'OpenLakeCluster',
    metadata: { name: 'minimal' },
    spec: { ...SPEC, pools },
  };
  writeFileSync(file, stringify(manifest, { aliasDuplicateObjects: false }));
  return runScript(cluster, script.replaceAll('72h', '4m'), { FILE: file, OLD: 'p0', NEW: 'p1' });
}

async function must(script: string, pools: readonly object[]): Promise<string> {
  const { code, stdout, stderr } = await shell(script, pools);
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  return stdout;
}

const APPLY = 'kubectl -n "$NAMESPACE" apply -f "$FILE"';

describe('pools', () => {
  before(async () => {
    const nodes = Array.from({ length: 7 }, () => ({ labels: GPU_AND_RDMA }));
    cluster = await startKubeCluster(await sharedControlPlane(), { nodes, drives: ['/mnt/openlake/d0'] });
    await cluster.startOperator();
    await must(APPLY, [OLD]);
    await cluster.waitFor('the cluster to serve', allMembersServe);
    load = await startLoad(cluster, endpointOf(1));
    await cluster.waitUntil('some objects', () => load.requests() > 100);
  });
  after(async () => {
    await load?.pause();
    await cluster?.[Symbol.asyncDispose]();
  });

  test("the page's pool, for which there are too few nodes, waits, harms nothing, and can be removed", async () => {
    const [large] = parse(blocksOf('Add a pool', PAGE, 'yaml').join('')) as [object];
    await must(APPLY, [OLD, { ...large, name: 'large' }]);
    const status = await cluster.waitFor('the shortage', (seen) => condition(seen, 'Rebalancing').reason === 'NodesNotEligible');
    assert.deepEqual([status.pools?.[1]?.state, condition(status, 'Ready').status], ['Pending', 'True']);
    await must(APPLY, [OLD]);
  });

  test('a pool is added, and no pod restarts', async () => {
    const earlier = processes(0, 4);
    const output = await must(commandsOf('Add a pool', PAGE), [OLD, NEW]);
    assert.match(output, /no pod is restarted\nmembers of pool p1 would be 4: .*Fill pool p1: moves about/s);
    assert.match(await must(commandsOf('Watch progress', PAGE), [OLD, NEW]), /p1 +Active/);
    assert.deepEqual(processes(0, 4), earlier);
    await load.pause();
    load.start(endpointOf(4));
  });

  test('the rate is limited without a restart', async () => {
    const earlier = processes(0, 7);
    await must(commandsOf('Pause or limit the move', PAGE), [OLD, NEW]);
    await cluster.waitFor(
      'the configuration',
      (seen, { metadata }) => seen.observedGeneration === metadata.generation && condition(seen, 'ConfigApplied').status === 'True',
    );
    assert.deepEqual(processes(0, 7), earlier);
  });

  test('the first pool is decommissioned for good, and only then removed', async () => {
    const earlier = processes(4, 7);
    assert.match((await shell(APPLY, [NEW])).stderr, /expected every pool that is in use/);
    assert.match(
      await must(commandsOf('Decommission a pool', PAGE), [LEAVING, NEW]),
      /Decommission pool p0: moves about.*drives-wiped=0-0/s,
    );
    assert.match((await shell(APPLY, [OLD, NEW])).stderr, /a decommission that has begun cannot be canceled/);
    await must(APPLY, [NEW]);
    const status = await cluster.waitFor(
      'one pool',
      (seen) => seen.pools?.length === 1 && condition(seen, 'Rebalancing').status === 'False',
    );
    assert.deepEqual(
      status.members?.map(({ id }) => id),
      [4, 5, 6],
    );
    assert.deepEqual(processes(4, 7), earlier);
    assert.match(await must('kubectl -n "$NAMESPACE" get events', [NEW]), /PoolChanged .* pool p0 is Decommissioned/);
  });

  test('no request failed, and the new pool holds every object', async () => {
    await load.pause();
    assert.deepEqual(load.failures, []);
    assert.deepEqual(await load.verify(endpointOf(5)), []);
  });

  test('without resource and identity Secret, the cluster is recovered from the drives of all former and current members', async () => {
    const { plane, namespace, nodes, runner } = cluster;
    const original = await cluster.waitFor('the cluster to serve', allMembersServe);
    await cluster.remove();
    await cluster.waitUntil('its pods to be gone', () => runner.pods().length === 0);
    await plane.kubectlMust('-n', namespace, 'delete', 'secret', identitySecretName({ name: 'minimal' }), '--ignore-not-found');

    const folder = join(plane.folder, `${namespace}-recovery`);
    mkdirSync(folder);
    const run = (script: string): Promise<string> =>
      must(`cd '${folder}'\nopenlake() { node '${root}/node/cli/openlake.ts' "$@"; }\n${script}`, [NEW]);
    const [survey = '', ...recover] = commandsOf('Read the layout from the drives', RECOVERY_PAGE).split('\n');
    for (const { name } of nodes)
      await run(`hostname() { echo ${name}; }\n${survey.replace('/mnt/openlake', runner.hostFolder(name, '/mnt/openlake'))}`);
    assert.match(await run(recover.join('\n')), /not needed, because their pool was decommissioned/);

    // The settings that the drives do not store.
    const file = join(folder, 'cluster.json');
    const resource = JSON.parse(readFileSync(file, 'utf8')) as OpenLakeCluster;
    const pools = resource.spec.pools.map((pool) => ({ ...NEW, nodes: pool.nodes, name: pool.name, erasure: pool.erasure }));
    writeFileSync(file, JSON.stringify({ ...resource, spec: { ...resource.spec, ...SPEC, pools } }));
    const create = inlineCommand('kubectl -n openlake apply', RECOVERY_PAGE);
    await run(create.replace('-n openlake', '-n "$NAMESPACE"'));

    const status = await cluster.waitFor('the recovered cluster to serve', allMembersServe);
    const [recovered, expected] = [status, original].map(({ clusterId, layout, members }) => [
      clusterId,
      layout?.hash,
      members?.map(({ id, nodeName }) => [id, nodeName]),
    ]);
    assert.deepEqual(recovered, expected);
    const { accessKey = '', secretKey = '' } = await cluster.secret('minimal-root');
    load.use({ accessKey, secretKey });
    assert.deepEqual(await load.verify(endpointOf(5)), []);
  });
});
