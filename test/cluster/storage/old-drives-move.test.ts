/** The data of each released version outlives its hardware: four nodes become eight, one is replaced, and the first four go. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { DeleteBucketCommand } from '@aws-sdk/client-s3';
import type { StatusReport } from '../../../operator/local/status.ts';
import { editPools, reachedAt } from '../availability/pool-changes.ts';
import { openlake } from '../cluster.ts';
import { assertRight, startLoad } from '../steady-load.ts';
import {
  checkRecords,
  clientOf,
  commits,
  finishUploads,
  isAsItWas,
  isCounted,
  startOldCluster,
  WIDE_SAMPLE,
  wantedOf,
} from './old-data.ts';

const OBJECTS = 40;
const BUCKET = 'during-the-move';
const LOAD = `mixed --verify --bucket ${BUCKET} --objects ${OBJECTS} --count 300 --size 96KiB --concurrency 2`.split(' ');
const PAUSE_MS = 5_000;

const nodesOf = ({ nodes }: StatusReport, pool: string): StatusReport['nodes'] => nodes.filter((node) => node.pool === pool);
const endpointsOf = (status: StatusReport, pool: string): string[] => nodesOf(status, pool).map(({ endpoints }) => endpoints.s3);
const pidsOf = (status: StatusReport, pool: string): unknown => nodesOf(status, pool).map(({ pid }) => pid);

for (const commit of commits.filter((name) => name !== WIDE_SAMPLE)) {
  test(`everything that ${commit} wrote moves to another pool under load`, async () => {
    const wanted = wantedOf(commit);
    await using cluster = await startOldCluster(commit);
    const { first, second: filling, waitFor, ...editor } = editPools(cluster);
    const apply = (spec: object): Promise<string> => editor.apply({ ...spec, rebalance: { paused: false } });
    // A move that the release has begun continues. Otherwise another erasure code, so that every object is encoded again.
    const second = filling ?? { ...first, name: 'p1', erasure: { setSize: 4, parity: 1 } };
    const started = await cluster.waitHealthy();

    let load = startLoad(cluster, endpointsOf(started, 'p0'), LOAD, PAUSE_MS);
    try {
      const plan = await apply({ pools: [first, second] });
      assert.match(plan, filling === undefined ? /Fill pool p1: moves about .*, 60% of all objects/ : /No new move would begin/);
      const grown = await waitFor('p1', 'Active');
      assert.deepEqual(pidsOf(grown, 'p0'), pidsOf(started, 'p0'));
      assertRight(await load.end(), OBJECTS);

      load = startLoad(cluster, endpointsOf(grown, 'p1'), LOAD, PAUSE_MS);
      await cluster.waitRedundant();
      const replaced = await openlake(['replace', 'p0-3', 'fresh', '--data', cluster.dataFolder]);
      assert.equal(replaced.code, 0, replaced.stderr);
      await cluster.waitRedundant();

      assert.match(await apply({ pools: [{ ...first, decommission: true }, second] }), /Decommission pool p0: moves about/);
      const shrunk = await waitFor('p0', 'Decommissioned');
      for (const name of ['p0-0', 'p0-1', 'p0-2', 'p0-3', 'fresh']) rmSync(join(cluster.dataFolder, name), { recursive: true });
      assert.deepEqual([shrunk.nodes.length, pidsOf(shrunk, 'p1')], [4, pidsOf(grown, 'p1')]);
      reachedAt(cluster, shrunk);
      await load.oneRun();
      assertRight(await load.end(), OBJECTS);
    } finally {
      await load.end().catch(() => undefined);
    }

    // After a restart, so that nothing is answered from memory.
    await cluster.down();
    await apply({ pools: [second] });
    const client = clientOf(reachedAt(cluster, await cluster.waitHealthy()));
    try {
      await client.send(new DeleteBucketCommand({ Bucket: BUCKET }));
      await isAsItWas(client, wanted);
      await isCounted(client, cluster, wanted);
      await checkRecords(cluster, commit, 'read');
      await finishUploads(client, wanted);
      await checkRecords(cluster, commit, 'change');
    } finally {
      client.destroy();
    }
  });
}
