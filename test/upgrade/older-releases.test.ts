/** Rolling upgrades that skip releases. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OLDER_RELEASES } from '../provision/previous-release.mjs';
import { upgradeFrom } from './rolling-upgrade.ts';

for (const commit of OLDER_RELEASES) {
  test(`nodes of ${commit} serve alongside upgraded nodes`, async () => {
    assert.ok((await upgradeFrom(commit)) > 0);
  });
}
