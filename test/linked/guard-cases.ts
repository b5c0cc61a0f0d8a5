/** What a link guards: its uploads always, fetched copies on request, and other writers' objects against its own repairs and deletes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Objects, randomObjects } from './bucket.ts';
import { refuse } from './faulty-proxy.ts';
import { isRead, isUpload, type LinkedCluster, Pair, remoteAt } from './linked-cluster.ts';

/** The remote `shared`, which the cluster of these cases must declare. */
export function tenantRemote(endpoint: string): object {
  const allow = [
    { namespace: 'vision', bucket: 'backup-only-remote', allKeys: true, modes: ['Backup'] },
    { namespace: 'vision', bucket: 'trusted-remote', allKeys: true, modes: ['Backup', 'WriteBack'] },
  ];
  return remoteAt('shared', endpoint, { allow });
}

export function guardCases(linked: LinkedCluster): void {
  /** A `WriteBack` link with local copies of all objects. */
  async function shared(name: string, { theirs, ours }: { theirs: Objects; ours: Objects }, ...options: readonly string[]): Promise<Pair> {
    const pair = await Pair.create(linked, name, theirs);
    await pair.link('WriteBack', ...options);
    await pair.local.put(ours);
    for (const command of ['flush', 'warm']) await pair.run(command);
    return pair;
  }

  test("a repair uploads lost shards, and neither undoes another writer's correction nor its delete", async () => {
    const ours = randomObjects('step-1/', 12, 100);
    const pair = await shared('corrected', { theirs: { 'data/labels.json': 'wrong', 'data/retracted': 'x' }, ours });
    await pair.remote.delete({ ...ours, 'data/retracted': '' });
    await pair.remote.put({ 'data/labels.json': 'corrected' });
    assert.match(await pair.refused('verify', '--repair'), /2 differences remain/);
    const expected = { ...ours, 'data/labels.json': 'corrected' };
    await pair.remote.assertHolds(expected);
    await pair.attempt('verify', '--repair', '--force');
    await pair.remote.assertHolds(expected);
    for (const command of ['sync', 'verify']) await pair.run(command);
    await pair.local.assertHolds(expected);
  });

  test('a hold keeps the lost uploads, also those that were evicted and fetched again, while other keys follow the remote', async () => {
    const ours = randomObjects('step-1/', 12, 100);
    const pair = await shared('partly-held', { theirs: { 'data/changed': 'old', 'data/deleted': 'x' }, ours });
    for (const command of ['evict', 'warm']) await pair.run(command);
    await pair.remote.delete(ours);
    await pair.refused('sync');
    await pair.remote.put({ 'data/changed': 'new' });
    await pair.remote.must('DELETE', 'data/deleted');
    await pair.run('warm', '/data/');
    await pair.waitForStatus({ State: 'Diverged' });
    await pair.local.assertHolds({ ...ours, 'data/changed': 'new' });
    await pair.run('verify', '--repair');
    await pair.remote.assertHolds({ ...ours, 'data/changed': 'new' });
  });

  test('a backup that was rolled back is found and repaired, and nothing local is lost', async () => {
    const pair = await Pair.create(linked, 'rolled-back');
    const { local, remote } = pair;
    await remote.configure('versioning', '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');
    await pair.link('WriteBack');
    const [older, newer] = [randomObjects('', 12, 100), randomObjects('', 12, 100)];
    for (const objects of [older, newer]) {
      await local.put(objects);
      await pair.run('flush');
    }
    for (const key of Object.keys(newer))
      await remote.must('DELETE', key, { query: `versionId=${await remote.header(key, 'x-amz-version-id')}` });
    await pair.refused('sync');
    await pair.attempt('evict');
    assert.match(await pair.refused('verify'), /12 differences remain/);
    await local.assertHolds(newer);
    await pair.run('verify', '--repair');
    await remote.assertHolds(newer);
  });

  test('fetched copies are evicted without a download, but not while the remote is empty', async () => {
    const theirs = randomObjects('data/', 12, 100);
    const pair = await shared('fetched', { theirs, ours: {} });
    const before = pair.requests(isRead).length;
    await pair.run('evict');
    assert.deepEqual(pair.requests(isRead).slice(before), []);
    assert.equal((await pair.fetchedFor(theirs)).length, 12);
    await pair.run('warm');
    await pair.remote.delete(theirs);
    for (const command of ['evict', 'sync']) await pair.attempt(command);
    await pair.local.assertHolds(theirs);
  });

  test('--guard All holds, keeps and repairs fetched copies, until it is switched off', async () => {
    const [theirs, readme] = [randomObjects('data/', 12, 100), { readme: 'stays' }];
    const pair = await shared('all-guarded', { theirs: { ...theirs, ...readme }, ours: {} }, '--guard', 'All');
    await pair.run('link', '--sync-interval', '2h');
    await pair.remote.delete(theirs);
    await pair.refused('sync');
    await pair.attempt('evict', '/data/');
    await pair.run('verify', '--repair');
    await pair.remote.assertHolds({ ...theirs, ...readme });

    const later = randomObjects('later/', 12, 100);
    await pair.remote.put(later);
    await pair.run('warm');
    await pair.run('link', '--guard', 'Uploads');
    await pair.remote.delete(later);
    await pair.run('sync');
    await pair.local.assertHolds({ ...theirs, ...readme });
  });

  test('a Backup that becomes WriteBack keeps what the remote has expired, until the command in its status confirms that', async () => {
    const [first, second, readme] = [randomObjects('logs/1/', 2, 100), randomObjects('logs/2/', 12, 100), { readme: 'stays' }];
    const pair = await Pair.create(linked, 'expired-backup');
    await pair.link('Backup', '--remote-expiration', 'logs/=1s');
    await pair.local.put({ ...first, ...second, ...readme });
    await pair.run('flush');
    await sleep(1000);
    await pair.remote.delete(first);
    assert.match(await pair.run('link', '--mode', 'WriteBack'), /^Unconfirmed: +logs\/=1s/m);
    assert.match(await pair.refused('sync'), /not confirmed for the mode WriteBack.*sync \S+ --force' confirms it/s);
    await pair.local.assertHolds({ ...first, ...second, ...readme });
    await pair.run('sync', '--force');
    await pair.remote.delete(second);
    await pair.run('sync');
    await pair.local.assertHolds(readme);
    assert.doesNotMatch(await pair.run('status'), /Unconfirmed/);
  });

  test("the commands of 0.4.0's manual, which name no guard, still migrate a bucket", async () => {
    const [kept, deleted] = [randomObjects('kept/', 12, 100), randomObjects('deleted/', 12, 100)];
    const pair = await shared('as-before', { theirs: { ...kept, ...deleted, ...randomObjects('changed/', 12, 100) }, ours: {} });
    const changed = randomObjects('changed/', 12, 100);
    await pair.remote.put(changed);
    await pair.remote.delete(deleted);
    await pair.run('sync', '--force');
    await pair.local.put({ written: 'after the switch' });
    for (const command of ['flush', 'warm', 'verify', 'unlink']) await pair.run(command);
    for (const bucket of [pair.local, pair.remote]) await bucket.assertHolds({ ...kept, ...changed, written: 'after the switch' });
  });

  async function linkOfTenant(name: string, objects: Objects): Promise<Pair> {
    const pair = await Pair.create(linked, name, objects);
    await pair.local.configure('namespace', '<BucketNamespace><Name>vision</Name><Create>true</Create></BucketNamespace>');
    await pair.run('link', ...pair.target('Backup', 'shared'), '--deletes', 'Mirror');
    return pair;
  }

  test('a namespace that may only back up deletes its uploads at the remote, and no other object', async () => {
    const foreign = { unseen: 'theirs', shadowed: 'theirs' };
    const pair = await linkOfTenant('backup-only', foreign);
    const { local, remote } = pair;
    await local.put({ own: 'ours', replaced: 'ours' });
    await pair.run('flush');
    await remote.put({ replaced: 'theirs' });
    {
      using _ = pair.inject(isUpload, refuse(400, 'InvalidRequest'));
      await local.put({ shadowed: 'never uploaded' });
      await local.delete({ ...foreign, own: '', replaced: '' });
    }
    await pair.run('flush');
    await remote.assertHolds({ ...foreign, replaced: 'theirs' });
    await pair.waitForStatus({ State: 'Synced', PendingDeletes: '0' });
  });

  test('a namespace that may also use WriteBack deletes any object below its prefix', async () => {
    const pair = await linkOfTenant('trusted', { unseen: 'theirs' });
    await pair.local.must('DELETE', 'unseen');
    await pair.run('flush');
    await pair.remote.assertHolds({});
  });
}
