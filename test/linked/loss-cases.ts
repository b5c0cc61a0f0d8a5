/** The remote loses objects, changes them or does not list them: what a link keeps, and what `verify` finds and repairs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Objects, randomObjects } from './bucket.ts';
import { flipBit } from './faulty-proxy.ts';
import { isRead, type LinkedCluster, Pair } from './linked-cluster.ts';

const STAMP = 'x-amz-meta-openlake-write';

/** As after the replacement of the remote's drives. */
async function recreateEmpty({ remote }: Pair): Promise<void> {
  await remote.must('DELETE', '', { headers: { 'x-minio-force-delete': 'true' } });
  await remote.must('PUT', '');
}

export function lossCases(linked: LinkedCluster): void {
  async function backedUp(name: string, objects: Objects, mode: string, ...options: readonly string[]): Promise<Pair> {
    const pair = await Pair.create(linked, name);
    await pair.link(mode, ...options);
    await pair.local.put(objects);
    await pair.run('flush');
    return pair;
  }

  async function conflict(name: string, mode: string): Promise<Pair> {
    const pair = await Pair.create(linked, name);
    await pair.local.must('PUT', '');
    await pair.local.put({ key: 'older' });
    await pair.remote.put({ key: 'newer' });
    await pair.link(mode);
    await pair.waitForStatus({ State: 'Stuck', StuckKey: 'key' });
    return pair;
  }

  test('an import that would empty the bucket is held, and verify --repair restores the remote', async () => {
    const objects = { ...randomObjects('data/', 199, 100), pinned: 'stays' };
    const pair = await backedUp('emptied', objects, 'WriteBack', '--pin', 'pinned');
    await recreateEmpty(pair);
    await pair.run('link', '--sync-interval', '1s');
    assert.match((await pair.waitForStatus({ State: 'Diverged' }))['Reason'] ?? '', /--repair/);
    for (const message of await Promise.all([pair.refused('sync'), pair.refused('warm')])) {
      assert.match(message, /InvalidBucketState/);
      assert.match(message, /verify.* --repair/);
      assert.match(message, /sync.* --force/);
    }
    await pair.attempt('evict');
    await pair.local.put({ later: 'uploads continue' });
    await pair.run('flush');
    const all = { ...objects, later: 'uploads continue' };
    await pair.local.assertHolds(all);

    assert.match(await pair.run('verify', '--repair'), /^Missing +pinned/m);
    await pair.remote.assertHolds(all);
    await pair.run('sync');
    await pair.waitForStatus({ State: 'Synced', DifferenceCount: '0' });
    await pair.local.assertHolds(all);
  });

  test('sync --force accepts what a held import found', async () => {
    const pair = await backedUp('accepted', randomObjects('', 200, 10), 'WriteBack');
    await recreateEmpty(pair);
    await pair.remote.put({ theirs: 'new' });
    await pair.refused('sync');
    await pair.run('sync', '--force');
    await pair.local.assertHolds({ theirs: 'new' });
    await pair.waitForStatus({ State: 'Synced' });
  });

  test('verify names what a backup lacks or has in another version, and the commands in its messages repair it', async () => {
    const objects = { 'a/lost': 'one', 'a/changed': 'two', 'b/intact': 'three' };
    const pair = await backedUp('verified', objects, 'Backup');
    assert.match(await pair.run('verify'), /3 objects, .*no differences/);
    await pair.remote.must('DELETE', 'a/lost');
    await pair.remote.put({ 'a/changed': 'TWO', theirs: 'x' });
    await pair.run('verify', '/b/');

    const { code, stdout, stderr } = await pair.attempt('verify', '--json');
    const { differences } = JSON.parse(stdout) as { readonly differences: readonly { readonly key: string; readonly kind: string }[] };
    const faults = differences.filter(({ kind }) => kind !== 'RemoteOnly').map(({ key, kind }) => `${key} ${kind}`);
    assert.deepEqual([code, faults.toSorted()], [1, ['a/changed Different', 'a/lost Missing']]);
    assert.match(stderr, /run: openlake remote verify verified --repair\./);
    await pair.waitForStatus({ State: 'Diverged', DifferenceCount: '2' });
    assert.match(await pair.run('status'), /^Last verified: +\d{4}-.*^Different: +2 keys$.*a\/lost/ms);

    assert.match(await pair.refused('verify', '--repair'), /1 difference remains\..*--force/);
    await pair.remote.assertHolds({ ...objects, 'a/changed': 'TWO', theirs: 'x' });
    await pair.run('verify', '--repair', '--force');
    await pair.remote.assertHolds({ ...objects, theirs: 'x' });
    await pair.run('verify');
    await pair.waitForStatus({ State: 'Synced', DifferenceCount: '0' });
  });

  test('only verify --download finds damaged bytes under the right ETag', async () => {
    const pair = await backedUp('rotten', randomObjects('', 2, 1000), 'Backup');
    using _ = pair.inject((request) => isRead(request) && request.key.endsWith('/1'), flipBit);
    await pair.run('verify');
    const { code, stdout } = await pair.attempt('verify', '--download');
    assert.equal(code, 1);
    assert.match(stdout, /^Different +1\b.*; 1 difference/s);
  });

  test('an evicted object that the remote has lost cannot be repaired, but can be restored there or deleted', async () => {
    const pair = await backedUp('beyond-repair', { restored: 'one', deleted: 'two' }, 'WriteBack');
    await pair.run('evict');
    const stamp = await pair.remote.header('restored', STAMP);
    for (const key of ['restored', 'deleted']) await pair.remote.must('DELETE', key);
    assert.match(await pair.refused('verify', '--repair'), /2 differences remain\. .*restore them at the remote, or delete them/);
    await pair.remote.put({ restored: 'one' }, { [STAMP]: stamp });
    await pair.local.must('DELETE', 'deleted');
    await pair.run('flush');
    await pair.run('verify');
    await pair.local.assertHolds({ restored: 'one' });
  });

  test('a read-only link is verified but not repaired, and sync ends its differences', async () => {
    const pair = await Pair.create(linked, 'view', randomObjects('', 20, 10));
    await pair.link('ReadOnly');
    await pair.run('warm');
    await pair.remote.put({ 0: 'corrected' });
    assert.match(await pair.refused('verify', '--repair'), /InvalidBucketState/);
    assert.match(await pair.refused('verify'), /1 difference remains\. To delete or replace .* openlake remote sync view /);
    await pair.run('sync');
    await pair.run('verify');
    assert.equal(await pair.local.text('0'), 'corrected');
  });

  test('a change at the remote that keeps the metadata is found, also over an evicted object', async () => {
    const pair = await backedUp('stamped', { ...randomObjects('other/', 20, 10), latest: 'step-100', evicted: 'step-100' }, 'WriteBack');
    await pair.run('evict', '/evicted');
    for (const key of ['latest', 'evicted'])
      await pair.remote.put({ [key]: 'step-200' }, { [STAMP]: await pair.remote.header(key, STAMP) });
    assert.match(await pair.refused('sync'), /has other versions of 2/);
    await pair.run('sync', '--force');
    for (const command of ['warm', 'unlink']) await pair.run(command);
    await pair.local.assertServes({ latest: 'step-200', evicted: 'step-200' });
    assert.equal(await pair.local.header('evicted', 'etag'), await pair.remote.header('evicted', 'etag'));
  });

  test('a version that was restored at the remote stays', async () => {
    const pair = await Pair.create(linked, 'restored', randomObjects('other/', 20, 10));
    const { local, remote } = pair;
    await remote.configure('versioning', '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');
    await pair.link('WriteBack');
    const write = async (body: string): Promise<string[]> => {
      await local.put({ copied: body, undeleted: body });
      await pair.run('flush');
      return await Promise.all(['copied', 'undeleted'].map((key) => remote.header(key, 'x-amz-version-id')));
    };
    const [[good], [, ruined]] = [await write('good'), await write('ruined')];
    await remote.must('PUT', 'copied', { headers: { 'x-amz-copy-source': `/${remote.name}/team/copied?versionId=${good}` } });
    await remote.must('DELETE', 'undeleted', { query: `versionId=${ruined}` });
    await pair.refused('sync');
    await pair.run('flush');
    await local.assertServes({ copied: 'ruined', undeleted: 'ruined' });
    await pair.run('sync', '--force');
    for (const bucket of [remote, local]) await bucket.assertServes({ copied: 'good', undeleted: 'good' });
  });

  test('a new link overwrites a newer remote object only with --force', async () => {
    const pair = await Pair.create(linked, 'relinked', { corrected: 'stale', same: 'same' });
    await pair.link('ReadOnly');
    for (const command of ['warm', 'unlink']) await pair.run(command);
    await pair.remote.put({ corrected: 'corrected' });
    await pair.local.put({ ours: 'new' });
    await pair.link('WriteBack');
    await pair.waitForStatus({ State: 'Stuck', StuckKey: 'corrected', PendingObjects: '1' });
    assert.match(await pair.run('status'), /corrected: .*--force/);
    await pair.remote.assertHolds({ corrected: 'corrected', same: 'same', ours: 'new' });
    await pair.run('link', '--force');
    await pair.run('flush');
    await pair.remote.assertHolds({ corrected: 'stale', same: 'same', ours: 'new' });
  });

  test("the remote's newer object is kept by sync --force, or with Backup by a copy into the bucket", async () => {
    const [importing, backup] = await Promise.all([conflict('taken', 'WriteBack'), conflict('copied', 'Backup')]);
    assert.match(await importing.run('status'), /openlake remote sync taken --force/);
    await importing.run('sync', '--force');
    assert.match(await backup.run('status'), /copy the remote's object into the bucket/);
    await backup.local.put({ key: await backup.remote.text('key') });
    for (const pair of [importing, backup]) {
      await pair.run('flush');
      for (const bucket of [pair.local, pair.remote]) await bucket.assertHolds({ key: 'newer' });
    }
  });

  test('a read-only link holds an import too, until the objects are back or it is unlinked with its local copies', async () => {
    const objects = randomObjects('', 200, 10);
    const pair = await Pair.create(linked, 'held-view', objects);
    await pair.link('ReadOnly');
    await pair.run('warm');
    await recreateEmpty(pair);
    assert.match(await pair.refused('sync'), /restore them at the remote, or unlink the bucket with --force/);
    await pair.remote.put(objects);
    await pair.run('sync');
    await pair.waitForStatus({ State: 'Synced' });
    await recreateEmpty(pair);
    await pair.refused('sync');
    await pair.run('unlink', '--force');
    await pair.local.assertHolds(objects);
  });

  test('verify reports keys that MinIO does not list, until the object with the name of their folder is gone', async () => {
    const hidden = { 'run/step-1/shard': 'shard', 'run/step-1/.metadata': 'metadata' };
    const pair = await backedUp('unlisted', hidden, 'Backup', '--deletes', 'Mirror');
    await pair.local.put({ run: 'hides its folder' });
    await pair.run('flush');
    const { code, stdout, stderr } = await pair.attempt('verify', '--repair');
    assert.deepEqual([code, stdout.match(/^Unlisted +run\/step-1\//gm)?.length], [1, 2], stdout);
    assert.match(stderr, /A restore would miss the unlisted keys/);
    await pair.local.must('DELETE', 'run');
    await pair.run('flush');
    await pair.run('verify');
    await pair.remote.assertHolds(hidden);
  });
}
