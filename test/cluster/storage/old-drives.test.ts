/** This version reads all data on drives that released versions wrote. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { releasedFormats } from '../../architecture/format-page.ts';
import { editPools } from '../availability/pool-changes.ts';
import { checkRecords, clientOf, commits, finishUploads, hasLinks, isAsItWas, isCounted, startOldCluster, wantedOf } from './old-data.ts';

test('there are drives of every released format', () => {
  const missing = releasedFormats.filter(({ commit }) => !commits.includes(commit));
  assert.deepEqual(missing, []);
});

for (const commit of commits) {
  test(`drives that ${commit} wrote are fully readable, also after a restart`, async () => {
    const wanted = wantedOf(commit);
    await using cluster = await startOldCluster(commit);
    const client = clientOf(cluster);
    try {
      await isAsItWas(client, wanted);
      // Objects that a paused move has copied count twice. old-drives-move.test.ts counts them once it has ended.
      if (editPools(cluster).second === undefined) await isCounted(client, cluster, wanted);
      if (wanted.answers !== undefined) await checkRecords(cluster, commit, 'read');
      await hasLinks(cluster, wanted);
      await cluster.down();
      await cluster.up();
      await isAsItWas(client, wanted);
      await finishUploads(client, wanted);
      if (wanted.answers !== undefined) await checkRecords(cluster, commit, 'change');
    } finally {
      client.destroy();
    }
  });
}
