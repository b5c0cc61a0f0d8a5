/** The three modes of a link, with a second OpenLake cluster as the remote. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cacheTags } from '../cluster/cache/cache-bucket.ts';
import { fetchCases } from './fetch-cases.ts';
import { Pair, PREFIX, sideBySide, startLinkedCluster } from './linked-cluster.ts';
import { startOpenLakeRemote } from './remotes.ts';
import { uploadCases } from './upload-cases.ts';

await using store = await startOpenLakeRemote();
await using linked = await startLinkedCluster(store);

await sideBySide('a link to OpenLake', () => {
  uploadCases(linked);
  fetchCases(linked);

  void test('a cache bucket is no target for uploads, also if it becomes one after the link', async () => {
    const pair = await Pair.create(linked, 'to-cache');
    const { local, remote } = pair;
    await pair.link('Backup');
    await remote.must('DELETE', '');
    await remote.must('PUT', '', cacheTags('64MiB'));
    await local.put({ key: 'ours' });
    const { Reason } = await pair.waitForStatus({ State: 'Denied', PendingObjects: '1' });
    assert.match(Reason ?? '', /is a cache bucket/);

    await pair.run('unlink', '--force');
    await local.must('DELETE', 'key');
    assert.match(await pair.refused('link', ...pair.target('Backup')), /origin\/to-cache-remote is a cache bucket/);
    await pair.link('ReadOnly');
    assert.match(await pair.refused('link', ...pair.target('WriteBack')), /expected a durable one for the mode WriteBack/);
  });
});

await test('no request named a key outside the prefix of its link', () => {
  assert.ok(linked.proxy.arrived.length > 0);
  assert.deepEqual(
    linked.proxy.arrived.filter(({ key }) => key !== '' && !key.startsWith(PREFIX)),
    [],
  );
});
