/** The machines of one set are lost for good, and `spec.writeOff` gives it up, with the commands of docs/operating/recovery.md. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { stringify } from 'yaml';
import type { ClusterStatus } from '../../../operator/api/status.ts';
import type { Finished } from '../../cluster/cluster.ts';
import { rawClient } from '../../cluster/signed-request.ts';
import { blocksOf } from '../../cluster/users-page.ts';
import { PLAINTEXT } from '../../operator/sample-cluster.ts';
import { waitUntil } from '../../support/wait.ts';
import { GPU_AND_RDMA } from '../fake-node.ts';
import { FOUR_NODE_POOLS } from '../four-nodes.ts';
import { allMembersServe, condition, startKubeCluster } from '../kube-cluster.ts';
import type { RunningPod } from '../kubelet/pod-runner.ts';
import { runScript } from '../page-commands.ts';
import { root, sharedControlPlane } from '../shared.ts';

const KEYS = Array.from({ length: 30 }, (_, number) => `key-${number}`);
/** Set 0 is on members 0 to 2, and set 1 on members 3 to 5. */
const POOLS = ['p0', 'p1'].map((name) => ({ ...FOUR_NODE_POOLS[0], name, nodes: { count: 3 }, erasure: { setSize: 3, parity: 1 } }));
const SPEC = { version: '0.6.1', tls: PLAINTEXT, pools: POOLS, io: { memory: '128Mi', cores: 1 }, update: { minReadySeconds: 0 } };
const isRedundant = (status: ClusterStatus): boolean => allMembersServe(status) && status.setsHealthy === '2/2';
const [nameObjects = '', apply = ''] = blocksOf('Write off a lost set', 'docs/operating/recovery.md');

/** No kubelet serves `kubectl exec` here, so this runs the image's `openlake` in the namespaces of the pod's process. */
function execIn({ nodeName, pid }: RunningPod): string {
  return `NODE_NAME=${nodeName} nsenter --target ${pid} --mount --net -- '${process.execPath}' '${root}/node/cli/openlake.ts'`;
}

test('a lost set is written off, and exactly the named objects are gone', async () => {
  const nodes = Array.from({ length: 6 }, () => ({ labels: GPU_AND_RDMA }));
  await using cluster = await startKubeCluster(await sharedControlPlane(), { nodes, drives: ['/mnt/openlake/d0'] });
  const folder = join(cluster.plane.folder, `${cluster.namespace}-write-off`);
  mkdirSync(folder);
  const shell = (script: string): Promise<Finished> =>
    runScript(cluster, `cd '${folder}'\n${script.replace('-n openlake', '-n "$NAMESPACE"')}`, {});
  const applyWith = async (spec: object): Promise<void> => {
    const manifest = { apiVersion: 'openlake.dev/v1alpha1', kind: 'OpenLakeCluster', metadata: { name: 'minimal' } };
    writeFileSync(join(folder, 'cluster.yaml'), stringify({ ...manifest, spec: { ...SPEC, ...spec } }, { aliasDuplicateObjects: false }));
    const { code, stderr } = await shell(apply);
    assert.equal(code, 0, stderr);
  };
  await cluster.startOperator();
  await applyWith({});
  const { members = [], layout } = await cluster.waitFor('the cluster to serve', isRedundant);
  const podOf = (id: number): RunningPod => cluster.runner.podOn(members[id]?.nodeName ?? '');
  const { accessKey = '', secretKey = '' } = await cluster.secret('minimal-root');
  const env = { AWS_ENDPOINT_URL: `http://${members[0]?.address}:9000`, AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey };
  using before = rawClient(env);
  assert.equal((await before.send('PUT', '/bucket')).status, 200);
  for (const key of KEYS) assert.equal((await before.send('PUT', `/bucket/${key}`, { body: key })).status, 200);

  // The records get their copies some time after the first start, and the command refuses until they have them.
  const { stderr } = await waitUntil('a write-off to be offered', async () => {
    await Promise.all([4, 5].map((id) => podOf(id).hold()));
    await cluster.waitFor('the loss', ({ setsHealthy }) => setsHealthy === '1/2');
    const result = await shell(nameObjects.replace('kubectl -n openlake exec "$POD" -- openlake', execIn(podOf(0))));
    if (result.code === 0) return result;
    assert.match(result.stderr, /cannot be restored from their copies/);
    for (const id of [4, 5]) podOf(id).start();
    await cluster.waitFor('the set to return', isRedundant);
    return undefined;
  });
  const lines = readFileSync(join(folder, 'lost-objects.jsonl'), 'utf8').split('\n').filter(Boolean);
  const lost = lines.map((line) => (JSON.parse(line) as { key: string }).key);
  assert.ok(lost.length > 0 && lost.length < KEYS.length, stderr);

  await applyWith({ writeOff: { sets: [1], confirmation: '0123456789abcdef' } });
  const refused = await cluster.waitFor('the refusal', (seen) => condition(seen, 'SpecValid').reason === 'WriteOffNotConfirmed');
  assert.equal(refused.layout?.hash, layout?.hash);

  const pids = [0, 1, 2].map((id) => podOf(id).pid);
  await applyWith((JSON.parse(stderr.slice(stderr.indexOf('{"spec"'))) as { spec: object }).spec);
  await cluster.waitUntil('the nodes of set 0 to restart', () => pids.every((pid, id) => podOf(id).pid !== pid && podOf(id).ready));
  const status = await cluster.waitFor(
    'the remaining set to serve',
    (seen) => seen.setsHealthy === '1/1' && condition(seen, 'Ready').status === 'True',
  );
  assert.deepEqual([condition(status, 'SpecValid').status, status.layout?.writeOffs?.map(({ sets }) => sets)], ['True', [[1]]]);

  using after = rawClient(env);
  await cluster.waitUntil('listings', async () => {
    const reply = await after.send('GET', '/bucket', { query: 'list-type=2' }).catch(() => undefined);
    return reply?.status === 200;
  });
  for (const key of KEYS) {
    const reply = await after.send('GET', `/bucket/${key}`);
    assert.equal(reply.status === 200 ? reply.body.toString() : reply.status, lost.includes(key) ? 404 : key);
    assert.equal((await after.send('PUT', `/bucket/${key}`, { body: 'restored' })).status, 200);
  }
});
