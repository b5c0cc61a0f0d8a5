/** What `openlake status`, the admin API and the console say of a set is what GET and PUT answer, and `openlake replace` loses nothing unasked. */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { HealView, SetsView } from '../../../node/admin/schemas.ts';
import { CLUSTER_API_VERSION, type ClusterStatus } from '../../../node/cluster-api/contract.ts';
import { layoutOf } from '../../../node/config/layout-record.ts';
import { encodeLayout } from '../../../operator/desired/layout.ts';
import { dataPaths } from '../../../operator/local/directory/paths.ts';
import { readSecrets } from '../../../operator/local/directory/secrets.ts';
import { readState } from '../../../operator/local/directory/state-file.ts';
import { localStatus } from '../../../operator/local/status.ts';
import { fetchSetHealth } from '../../../operator/observe/admin-client.ts';
import { waitForValue, waitUntil } from '../../support/wait.ts';
import { openlake, startCluster } from '../cluster.ts';
import { fourNodes } from '../four-nodes.ts';
import { type RawClient, rawClient } from '../signed-request.ts';

/** Large enough to be erasure-coded. */
const BODY = randomBytes(2 ** 20);

async function overview(client: RawClient): Promise<ClusterStatus> {
  const body = new URLSearchParams({ Action: 'GetClusterStatus', Version: CLUSTER_API_VERSION }).toString();
  const payload = createHash('sha256').update(body).digest('hex');
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  return JSON.parse((await client.send('POST', '/', { body, headers, payload, service: 'iam' })).body.toString()) as ClusterStatus;
}

/** Waits until all three interfaces show this state. */
async function agreeOn(state: string, read: () => Promise<readonly (string | undefined)[]>): Promise<void> {
  await waitForValue(`the set to be ${state}`, read, (states) => isDeepStrictEqual(states, [state, state, state]));
}

test('the state of a set is what clients get', async (context) => {
  await using cluster = await startCluster();
  const paths = dataPaths(cluster.dataFolder);
  const run = (...words: string[]) => openlake([...words, '--data', paths.root]);
  const { nodes } = await cluster.waitRedundant();
  await waitUntil('the cluster to be in service', () => readState(paths)?.bootstrapped);
  // The first node never fails, and knows the other drives only from their reports.
  using client = rawClient({ ...cluster.env, AWS_ENDPOINT_URL: nodes[0]?.endpoints.s3 ?? '' });
  const headers = { authorization: `Bearer ${readSecrets(paths)?.adminToken}` };
  const isShownAs = (state: string): Promise<void> =>
    agreeOn(state, async () => [
      (await localStatus(paths)).sets[0]?.state,
      ((await (await fetch(`${nodes[0]?.endpoints.admin}/v1/sets`, { headers })).json()) as SetsView).sets[0]?.state,
      (await overview(client)).state,
    ]);
  const put = async (key: string, body = BODY): Promise<number> => (await client.send('PUT', `/bucket/${key}`, { body })).status;
  const get = async (key: string): Promise<number> => (await client.send('GET', `/bucket/${key}`)).status;
  assert.equal((await client.send('PUT', '/bucket')).status, 200);
  assert.equal(await put('early'), 200);
  await isShownAs('Healthy');

  await context.test('a node that was suspended is not Healthy before it has the writes whose hints were lost', async () => {
    const pid = nodes[1]?.pid;
    assert.ok(pid);
    process.kill(pid, 'SIGSTOP');
    try {
      await cluster.waitFor('the node to be missed', ({ sets }) => sets[0]?.voting === 3 && sets[0].agreeing.length === 3);
      using other = rawClient({ ...cluster.env, AWS_ENDPOINT_URL: nodes[2]?.endpoints.s3 ?? '' });
      assert.equal((await other.send('PUT', '/bucket/unhinted', { body: BODY })).status, 200);
      await cluster.stopNode('p0-2');
      // Longer than the outages that hints alone have to heal.
      await sleep(4_000);
    } finally {
      process.kill(pid, 'SIGCONT');
    }
    await cluster.startNode('p0-2');
    await isShownAs('Healthy');
    const { drives } = (await (await fetch(`${nodes[1]?.endpoints.admin}/v1/heal`, { headers })).json()) as HealView;
    assert.ok((drives[0]?.bytesTotal ?? 0) >= BODY.length / 2);
  });

  await context.test('with a node down, reads and writes work, and no other node is replaced', async () => {
    await cluster.stopNode('p0-1');
    await isShownAs('Degraded');
    assert.deepEqual([await put('missed'), await get('missed')], [200, 200]);
    for (const flags of [[], ['--powered-off']]) {
      const { code, stderr } = await run('replace', 'p0-2', 'new-2', ...flags);
      assert.match(`${code} ${stderr}`, /^1 .*set 0: without p0-2, 2 of 4 slots remain and 3 are required/);
    }
    assert.equal(await put('missed'), 200);
  });

  await context.test('a write that a serving drive missed is unreadable without the others, which are not replaced', async () => {
    for (const name of ['p0-2', 'p0-3']) await cluster.stopNode(name);
    await cluster.startNode('p0-1');
    await isShownAs('ReadOnly');
    // A drive that starts without a quorum waits some seconds before it serves.
    await waitUntil('a read of the object that no drive missed', async () => (await get('early')) === 200);
    assert.deepEqual([await get('missed'), await put('late', Buffer.from('x'))], [503, 503]);
    assert.match((await run('status')).stdout, /ReadOnly .* 1\/4 +objects that the serving drives missed may be unreadable/);
    assert.match((await overview(client)).summary, /Reads work, except for objects that the serving drives missed/);
    assert.match((await run('replace', 'p0-2', 'new-2')).stderr, /would keep [01] fully redundant slots, and needs 2.*--powered-off/);
  });

  await context.test('once those are given up, the object is reported as unrecoverable until it is deleted', async () => {
    for (const id of [2, 3]) {
      const { code, stderr } = await run('replace', `p0-${id}`, `new-${id}`, '--powered-off');
      assert.equal(code, 0, stderr);
    }
    await cluster.waitRedundant();
    await isShownAs('Degraded');
    assert.match((await run('status')).stdout, /0\/1 sets healthy.*unrecoverable: at least \d+ objects? cannot be read/s);
    assert.deepEqual([await get('early'), await get('missed'), await put('late')], [200, 503, 200]);
    assert.equal((await client.send('DELETE', '/bucket/missed')).status, 204);
    await isShownAs('Healthy');
  });

  await context.test('with three blank drives, nothing works although all nodes are connected', async () => {
    const names = ['p0-1', 'new-2', 'new-3'];
    for (const name of names) await cluster.stopNode(name);
    await isShownAs('Offline');
    for (const name of names) {
      const drive = join(paths.node(name).drives, 'd0');
      for (const entry of readdirSync(drive)) rmSync(join(drive, entry), { recursive: true });
      await cluster.startNode(name);
    }
    const { phase } = await cluster.waitFor('the blank drives', ({ sets }) => sets[0]?.reason.match(/is Blank/g)?.length === 3);
    await isShownAs('Offline');
    assert.deepEqual([phase, await get('early'), await put('late', Buffer.from('x'))], ['Failed', 503, 503]);
  });
});

test('a full set is ReadOnly', async () => {
  await using cluster = await fourNodes({}, { capacityBytes: 128 * 2 ** 20 });
  using client = rawClient(cluster.envOf(cluster.root));
  const { config, configs, nodes } = cluster;
  const members = configs.map(({ node }) => ({ id: node.id, pool: 'p0', nodeName: node.name, address: '127.0.0.1', zone: '' }));
  const portOffsets = Object.fromEntries(members.map(({ id, nodeName }) => [nodeName, config.nodes[id]?.admin_port ?? 0]));
  const access = { adminPort: 0, portOffsets, token: config.secrets.admin_token, timeoutMs: 60_000, nowMs: () => 0 };
  const layout = { ...encodeLayout(layoutOf(config)), pools: [] };
  assert.equal((await client.send('PUT', '/bucket')).status, 200);
  let written = 0;
  const put = async (): Promise<number> => (await client.send('PUT', `/bucket/${written++}`, { body: BODY })).status;
  await agreeOn('ReadOnly', async () => {
    while ((await put()) === 200);
    return [
      (await fetchSetHealth({ members, layout }, access))[0]?.state,
      ((await nodes[0]?.admin('/v1/sets')) as SetsView | undefined)?.sets[0]?.state,
      (await overview(client)).state,
    ];
  });
  assert.deepEqual([await put(), (await client.send('GET', '/bucket/0')).status], [507, 200]);
});
