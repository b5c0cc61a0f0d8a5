/**
 * The commands of docs/operating/replace-node.md on a real control plane, under a load that checks every byte. The tests build on each
 * other, in this order.
 */
import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { parse } from 'yaml';
import type { ClusterStatus } from '../../../operator/api/status.ts';
import type { Finished } from '../../cluster/cluster.ts';
import { blocksOf, commandsOf } from '../../cluster/users-page.ts';
import { PLAINTEXT } from '../../operator/sample-cluster.ts';
import { createNode, type FakeNode, GPU_AND_RDMA } from '../fake-node.ts';
import { FOUR_NODE_POOLS } from '../four-nodes.ts';
import { allMembersServe, condition, type KubeCluster, startKubeCluster } from '../kube-cluster.ts';
import { runScript, startLoad } from '../page-commands.ts';
import { sharedControlPlane } from '../shared.ts';
import type { VerifiedLoad } from '../verified-load.ts';

const PAGE = 'docs/operating/replace-node.md';
const DRIVE = '/mnt/openlake/d0';
const SPEC = {
  version: '0.6.1',
  tls: PLAINTEXT,
  pools: FOUR_NODE_POOLS,
  io: { memory: '128Mi', cores: 1 },
  update: { minReadySeconds: 0 },
};

let cluster: KubeCluster;
let load: VerifiedLoad;
let returned: FakeNode | undefined;
/** The pods of members 1 and 2, which are never replaced. */
let bystanders: unknown;

function node(index: number): FakeNode {
  const found = cluster.nodes[index];
  assert.ok(found !== undefined);
  return found;
}

const endpointOf = (index: number): string => `http://${node(index).address}:9000`;
const processes = (): unknown => [1, 2].map((index) => cluster.runner.podOn(node(index).name)).map(({ uid, pid }) => [uid, pid]);
const isStable = (status: ClusterStatus): boolean => allMembersServe(status) && condition(status, 'MembershipStable').status === 'True';

/** Runs commands with the variables of the page: the fourth node is the old one, and the fifth the new one. */
function shell(script: string): Promise<Finished> {
  return runScript(cluster, script, { OLD: node(3).name, NEW: node(4).name });
}

async function must(script: string): Promise<string> {
  const { code, stdout, stderr } = await shell(script);
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  return stdout;
}

describe('node replacement', () => {
  before(async () => {
    const nodes = Array.from({ length: 5 }, () => ({ labels: GPU_AND_RDMA }));
    cluster = await startKubeCluster(await sharedControlPlane(), { nodes, drives: [DRIVE] });
    await cluster.startOperator();
    await cluster.apply(SPEC);
    await cluster.waitFor('the cluster to serve', isStable);
    load = await startLoad(cluster, endpointOf(1));
    await cluster.waitUntil('some objects', () => load.requests() > 100);
    bystanders = processes();
  });
  after(async () => {
    await load?.pause();
    await returned?.[Symbol.asyncDispose]();
    await cluster?.[Symbol.asyncDispose]();
  });

  test('the plugin refuses a wrong node, and a dry run changes nothing', async () => {
    for (const [words, message] of [
      ['"$OLD" nowhere', /Cannot replace .*: node nowhere does not exist/],
      ['"$NEW" "$OLD"', /expected a member of a cluster in namespace/],
      [`"$OLD" ${node(0).name}`, /is the node of member 0 already/],
    ] as const) {
      const { code, stderr } = await shell(`kubectl openlake replace ${words} -n "$NAMESPACE"`);
      assert.deepEqual([code, message.test(stderr)], [1, true], stderr);
    }
    assert.match(await must('kubectl openlake replace "$OLD" "$NEW" -n "$NAMESPACE" --dry-run'), /- id: 3\n +incarnation: 1\n/);
    assert.equal((await cluster.get()).spec.replacement, undefined);
  });

  test('a serving node is replaced manually; the same commands and the same manifest again change nothing', async () => {
    const commands = commandsOf('Replace it manually', PAGE).replace('72h', '4m');
    assert.match(await must(commands), /Replaced nodes:\n .* \(online, fenced\): was member 3/);
    assert.match(await must(commands), /has already replaced/);
    const { spec } = parse(blocksOf('GitOps', PAGE, 'yaml').join('').replace('gpu-9', node(4).name)) as { spec: object };
    await cluster.apply({ ...SPEC, ...spec });
    const status = await cluster.waitFor(
      'the manifest',
      (seen, { metadata }) => seen.observedGeneration === metadata.generation && isStable(seen),
    );
    assert.deepEqual([status.members?.[3]?.nodeName, status.members?.[3]?.incarnation], [node(4).name, 1]);
    await cluster.waitUntil('the old node to have no pod', () =>
      cluster.runner.pods().every(({ nodeName, namespace }) => namespace !== cluster.namespace || nodeName !== node(3).name),
    );
  });

  test('a node that is lost for good is replaced automatically, by the old node once its drives are wiped', async () => {
    await must(commandsOf('Replace nodes automatically', PAGE).replace('1800', '10'));
    await cluster.runner.podOn(node(0).name).hold();
    await node(0)[Symbol.asyncDispose]();
    const waiting = await cluster.waitFor('no spare', (seen) => condition(seen, 'MembershipStable').reason === 'NoEligibleSpare');
    assert.match(condition(waiting, 'MembershipStable').message, /has the outdated drives of member 3/);
    const folder = cluster.runner.hostFolder(node(3).name, DRIVE);
    for (const file of readdirSync(folder)) rmSync(join(folder, file), { recursive: true });
    await must(commandsOf('If the old node returns', PAGE));
    const status = await cluster.waitFor('the spare', (seen) => seen.members?.[0]?.nodeName === node(3).name && isStable(seen));
    assert.equal(status.members?.[0]?.incarnation, 1);
  });

  test('the lost node returns, and is reported as replaced', async () => {
    returned = await createNode(cluster.plane, { name: node(0).name, address: node(0).address, labels: GPU_AND_RDMA });
    const status = await cluster.waitFor('its return', (seen) => seen.members?.[0]?.previousNodes?.[0]?.online === true);
    assert.equal(status.members?.[0]?.nodeName, node(3).name);
    await cluster.waitUntil('the Event', async () => /ReplacedNodeReturned/.test(await must('kubectl -n "$NAMESPACE" get events')));
  });

  test('no request failed, no other storage pod restarted, and the two new drives alone hold every object', async () => {
    await load.pause();
    assert.deepEqual(load.failures, []);
    assert.deepEqual(processes(), bystanders);
    await cluster.waitFor('full redundancy', (seen) => seen.members?.every(({ state }) => state === 'Serving') === true);
    assert.deepEqual(await load.verify(endpointOf(4)), []);
    for (const index of [1, 2]) await cluster.runner.podOn(node(index).name).hold();
    assert.deepEqual(await load.verify(endpointOf(4)), []);
  });
});
