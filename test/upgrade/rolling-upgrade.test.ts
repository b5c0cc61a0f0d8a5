/** Rolling upgrades from the recent releases. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PREVIOUS_RELEASE, RECENT_RELEASES } from '../provision/previous-release.mjs';
import { startLinkedLoad } from './linked-load.ts';
import { upgradeFrom } from './rolling-upgrade.ts';

for (const commit of RECENT_RELEASES) {
  test(`nodes of ${commit} serve alongside upgraded nodes, also linked buckets`, async () => {
    await using links = await startLinkedLoad(undefined, commit === PREVIOUS_RELEASE ? 'All' : 'Uploads');
    assert.ok((await upgradeFrom(commit, links)) > 0);
  });
}
