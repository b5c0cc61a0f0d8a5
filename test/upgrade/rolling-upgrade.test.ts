/** A rolling upgrade from the previous release. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PREVIOUS_RELEASE } from '../provision/previous-release.mjs';
import { upgradeFrom } from './rolling-upgrade.ts';

test(`nodes of ${PREVIOUS_RELEASE} serve alongside upgraded nodes`, async () => {
  assert.ok((await upgradeFrom(PREVIOUS_RELEASE)) > 0);
});
