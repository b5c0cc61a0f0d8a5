/** A rolling upgrade from the previous release. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PREVIOUS_RELEASE } from '../provision/previous-release.mjs';
import { startLinkedLoad } from './linked-load.ts';
import { upgradeFrom } from './rolling-upgrade.ts';

test(`nodes of ${PREVIOUS_RELEASE} serve alongside upgraded nodes, also linked buckets`, async () => {
  await using links = await startLinkedLoad();
  assert.ok((await upgradeFrom(PREVIOUS_RELEASE, links)) > 0);
});
