/** Links while nodes are killed, and while the cluster restarts with other remotes. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { openlake } from '../cluster/cluster.ts';
import { eventually, waitUntil } from '../support/wait.ts';
import { Bucket, LARGE_BYTES, randomObjects, succeeded } from './bucket.ts';
import { gate, refuse } from './faulty-proxy.ts';
import { isAny, isUpload, Pair, startLinkedCluster, writeResource } from './linked-cluster.ts';
import { startOpenLakeRemote } from './remotes.ts';

await using store = await startOpenLakeRemote();
await using linked = await startLinkedCluster(store);
const { cluster } = linked;
const { nodes } = await cluster.status();

/** Only the leader of a link exports its state. */
function leaderOf({ local }: Pair): Promise<(typeof nodes)[number]> {
  return waitUntil('a leader', async () => {
    const pages = await Promise.all(nodes.map(async ({ endpoints }) => await (await fetch(`${endpoints.admin}/metrics`)).text()));
    return nodes[pages.findIndex((page) => new RegExp(`^openlake_remote_state{.*bucket="${local.name}"`, 'm').test(page))];
  });
}

await test('when the leader is killed during uploads, another node finishes them, and the rest serve misses', async () => {
  const theirs = { ...randomObjects('theirs-', 16, 1000), 'theirs-large': randomBytes(LARGE_BYTES) };
  const pair = await Pair.create(linked, 'takeover', { ...theirs, deleted: 'theirs' });
  await pair.run('link', ...pair.target('WriteBack', 'hasty'));
  const leader = await leaderOf(pair);
  const others = linked.clients.filter((_, index) => nodes[index] !== leader);
  const local = new Bucket(others, pair.local.name);
  const ours = { ...randomObjects('ours-', 16, 1000), 'ours-large': randomBytes(LARGE_BYTES) };
  const { fault, held, release } = gate();
  {
    using _ = pair.inject((request) => request.query.has('partNumber') || (isUpload(request) && request.key.endsWith('-0')), fault);
    await local.put({ 'ours-large': ours['ours-large'] });
    await eventually(() => held.length > 0);
    assert.notDeepEqual(await pair.remote.openUploads('ours-large'), []);
    await local.put(ours);
    await cluster.stopNode(leader.name);
  }
  await local.put({ 'ours-0': 'newer' });
  await local.must('DELETE', 'deleted');
  release();
  await local.assertServes(theirs);
  const endpoint = nodes.find((node) => node !== leader)?.endpoints.s3 ?? '';
  const flushed = await openlake(['remote', 'flush', local.name], { ...cluster.env, AWS_ENDPOINT_URL: endpoint });
  assert.equal(flushed.code, 0, flushed.stderr);
  const objects = { ...theirs, ...ours, 'ours-0': 'newer' };
  await pair.remote.assertHolds(objects);
  await eventually(async () => (await pair.remote.openUploads('ours-large')).length === 0);
  await cluster.startNode(leader.name);
  await cluster.waitRedundant();
  await pair.local.assertHolds(objects);
});

await test('pending writes and deletes outlast the death of all nodes, and a restart without their remote', async () => {
  const pair = await Pair.create(linked, 'restarted', { hit: 'theirs', stub: 'theirs', deleted: 'theirs' });
  const { local } = pair;
  await pair.run('link', ...pair.target('WriteBack', 'hasty'));
  await pair.run('warm', '/hit');
  const ours = randomObjects('ours-', 50, 1000);
  const file = join(linked.folder, 'cluster.yaml');
  const declared = readFileSync(file);
  {
    using _ = pair.inject(isAny, refuse(503, 'SlowDown'));
    await local.put(ours);
    await local.must('DELETE', 'deleted');
    await Promise.all(nodes.map(({ name }) => cluster.stopNode(name)));
    await cluster.down();
  }
  writeResource(linked.folder, { remotes: [], secrets: [] });
  await cluster.up();
  await cluster.waitHealthy();
  await pair.waitForStatus({ State: 'Suspended', PendingObjects: '50', PendingDeletes: '1' });
  await local.assertServes({ ...ours, hit: 'theirs' });
  assert.deepEqual([await local.statusOf('GET', 'stub'), await local.statusOf('GET', 'deleted')], [503, 404]);

  await cluster.down();
  writeFileSync(file, declared);
  await cluster.up();
  await cluster.waitHealthy();
  await pair.waitForStatus({ State: 'Synced' });
  await pair.remote.assertHolds({ ...ours, hit: 'theirs', stub: 'theirs' });
  assert.deepEqual(await pair.fetchedFor({ ...ours, hit: 'theirs', stub: 'theirs' }), ['stub']);
});

await test('eviction does not break a slow reader', async () => {
  const body = randomBytes(3 * LARGE_BYTES);
  const pair = await Pair.create(linked, 'reader');
  await pair.link('WriteBack');
  await pair.local.put({ key: body });
  await pair.run('flush');
  const policy = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::reader/*' };
  succeeded(await pair.local.send('PUT', '', { query: 'policy', body: JSON.stringify({ Version: '2012-10-17', Statement: [policy] }) }));
  const response = await fetch(`${cluster.env['AWS_ENDPOINT_URL']}/reader/key`);
  await pair.run('evict');
  await pair.waitForStatus({ Evictions: '1' });
  assert.ok(body.equals(await response.bytes()));
});
