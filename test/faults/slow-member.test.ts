/** 12 + 4 on eight nodes under load: a starved node and a slow link are named and left out, and no request fails. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import type { ClusterStatus } from '../../node/cluster-api/contract.ts';
import type { SlowCause } from '../../node/text/slow-member.ts';
import { waitForValue } from '../support/wait.ts';
import { startLightLoad, writeAndRead } from './light-load.ts';
import { NODE_IDS, namedIn, type SlowCluster, startSlowCluster } from './slow-cluster.ts';
import { slowLink, starveNode } from './slowness.ts';

/** Both hold data shards. */
const [STARVED, OTHER] = [2, 4];
const SOUND = NODE_IDS.filter((id) => id !== STARVED && id !== OTHER);
/** One is stored in its record, and one is staged. */
const BODIES = [randomBytes(4096), randomBytes(2 ** 20)];

/** Writes new keys through every sound node, and returns their number. */
async function writeKeys(cluster: SlowCluster, prefix: string): Promise<number> {
  for (const id of SOUND) {
    for (const body of BODIES) await writeAndRead(cluster.member(id), `${prefix}/${id}/${body.length}`, body);
  }
  return SOUND.length * BODIES.length;
}

function awaitNamed(cluster: SlowCluster, node: number, cause: SlowCause): Promise<ClusterStatus> {
  const isNamed = (status: ClusterStatus): boolean =>
    namedIn(status).length === 1 && namedIn(status).every((named) => named.node === node && named.cause === cause);
  return waitForValue(`the status to name only node ${node}, with cause ${cause}`, cluster.status, isNamed);
}

test('a slow member', async (context) => {
  await using cluster = await startSlowCluster();
  await using load = startLightLoad(SOUND.map(cluster.member));
  await using starvation = new AsyncDisposableStack();
  starvation.use(starveNode(cluster.member(STARVED)));

  await context.test('a starved node is named, and its set is degraded', async () => {
    const { state, sets } = await awaitNamed(cluster, STARVED, 'Node');
    assert.deepEqual([state, ...sets.map((set) => set.state)], ['Degraded', 'Degraded']);
  });

  await context.test('writes leave it out, and record that for healing', async () => {
    const reports = (): Promise<number> => cluster.metric('openlake_member_slow', SOUND, `peer="${STARVED}"`);
    await waitForValue('every node to know of it', reports, (count) => count === SOUND.length);
    const hints = (): Promise<number> => cluster.metric('openlake_hints_held', SOUND);
    const before = await hints();
    const keys = await writeKeys(cluster, 'left-out');
    await waitForValue(`${keys} more hints than ${before}`, hints, (count) => count >= before + keys);
  });

  await context.test('writes use it again when a further node fails', async () => {
    await cluster.member(OTHER).process().end('SIGKILL');
    // The write quorum of 14 now needs both of its drives.
    await writeKeys(cluster, 'needed');
    await cluster.member(OTHER).restart();
  });

  await context.test('the cluster is healthy after it has recovered', async () => {
    await starvation.disposeAsync();
    await waitForValue('the cluster to be healthy', cluster.status, (status) => status.state === 'Healthy' && namedIn(status).length === 0);
  });

  await context.test('a slow link is named', async () => {
    using fault = new DisposableStack();
    fault.use(slowLink(cluster.member(OTHER)));
    assert.equal((await awaitNamed(cluster, OTHER, 'Link')).state, 'Degraded');
  });

  await context.test('no request has failed', async () => {
    await load[Symbol.asyncDispose]();
    assert.deepEqual(load.failures, []);
    assert.ok(load.rounds() > 0);
  });
});
