/** This version reads all data on drives that released versions wrote. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { releasedFormats } from '../../architecture/format-page.ts';
import { editPools } from '../availability/pool-changes.ts';
import {
  checkRecords,
  clientOf,
  commits,
  finishUploads,
  hasCache,
  hasLinks,
  hasRateLimits,
  isAsItWas,
  isCounted,
  startOldCluster,
  WIDE_SAMPLE,
  wantedOf,
} from './old-data.ts';

test('there are drives of every release', () => {
  const missing = releasedFormats.filter(({ commit }) => !commits.includes(commit));
  assert.deepEqual(missing, []);
});

for (const commit of commits) {
  test(`drives that ${commit} wrote are fully readable, also after a restart`, async () => {
    const wanted = wantedOf(commit);
    await using cluster = await startOldCluster(commit);
    const client = clientOf(cluster);
    const hasSettings = (): Promise<unknown> => Promise.all([hasLinks, hasCache, hasRateLimits].map((check) => check(cluster, wanted)));
    try {
      await isAsItWas(client, wanted);
      // Objects that a paused move has copied count twice. old-drives-move.test.ts counts them once it has ended.
      if (editPools(cluster).second === undefined) await isCounted(client, cluster, wanted);
      await checkRecords(cluster, commit, 'read');
      await hasSettings();
      await cluster.down();
      await cluster.up();
      await hasSettings();
      await isAsItWas(client, wanted);
      await finishUploads(client, wanted);
      await checkRecords(cluster, commit, 'change');
    } finally {
      client.destroy();
    }
  });
}

test(`the objects of ${WIDE_SAMPLE} are readable without as many drives as they have parity`, async () => {
  await using cluster = await startOldCluster(WIDE_SAMPLE);
  await cluster.waitHealthy();
  for (const name of ['p0-3', 'p0-6']) await cluster.stopNode(name, 'TERM');
  await checkRecords(cluster, WIDE_SAMPLE, 'read');
});
