/** The three modes of a link, with a second OpenLake cluster as the remote. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fetchCases } from './fetch-cases.ts';
import { PREFIX, sideBySide, startLinkedCluster } from './linked-cluster.ts';
import { startOpenLakeRemote } from './remotes.ts';
import { uploadCases } from './upload-cases.ts';

await using store = await startOpenLakeRemote();
await using linked = await startLinkedCluster(store);

await sideBySide('a link to OpenLake', () => {
  uploadCases(linked);
  fetchCases(linked);
});

await test('no request named a key outside the prefix of its link', () => {
  assert.ok(linked.proxy.arrived.length > 0);
  assert.deepEqual(
    linked.proxy.arrived.filter(({ key }) => key !== '' && !key.startsWith(PREFIX)),
    [],
  );
});
