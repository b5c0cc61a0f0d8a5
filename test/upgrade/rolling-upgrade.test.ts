/** Rolling upgrades from the recent releases. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RECENT_RELEASES, RELEASE_0_4 } from '../provision/previous-release.mjs';
import { startLinkedLoad } from './linked-load.ts';
import { upgradeFrom } from './rolling-upgrade.ts';

for (const commit of RECENT_RELEASES) {
  test(`nodes of ${commit} serve alongside upgraded nodes, also linked buckets`, async () => {
    await using links = await startLinkedLoad(undefined, commit === RELEASE_0_4 ? 'All' : 'Uploads');
    assert.ok((await upgradeFrom(commit, links)) > 0);
  });
}
