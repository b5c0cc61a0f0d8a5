/** What writes to a linked bucket do, whichever store the remote is. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { Bucket, LARGE_BYTES, MIB, randomObjects } from './bucket.ts';
import { gate, refuse } from './faulty-proxy.ts';
import { isUpload, type LinkedCluster, Pair, PREFIX } from './linked-cluster.ts';

/** MinIO refuses keys with `//` or a line feed. */
const ODD_KEYS = ['a b+c', 'what?x=1&y#z', '100%', '%2F', `<&>"'`, 'ключ/日本語', "~!*()'", 'tab\there', '...', 'é'.repeat(100)];

export const ODD_OBJECTS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(ODD_KEYS.map((key) => [key, `in ${key}`])),
  empty: '',
  'folder/': '',
};

export const HEADERS = {
  'content-type': 'application/x-weights',
  'content-encoding': 'gzip',
  'content-disposition': 'attachment; filename="a b.bin"',
  'content-language': 'de',
  'cache-control': 'max-age=60',
  'x-amz-meta-step': '7 of 9',
} as const;

export async function assertHeaders(bucket: Bucket, method: string, key: string): Promise<void> {
  const { headers } = await bucket.must(method, key);
  assert.deepEqual(Object.fromEntries(Object.keys(HEADERS).map((name) => [name, headers[name]])), HEADERS, `${method} ${key}`);
}

const VERSIONING = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
const ENCRYPTION = `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>
</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`;

export function uploadCases(linked: LinkedCluster): void {
  void test('Backup uploads old and new objects of every kind below its prefix, and keeps deleted ones', async () => {
    const pair = await Pair.create(linked, 'backup', { foreign: 'stays there' });
    const { local, remote } = pair;
    const [old, large] = [{ old: 'from before the link', medium: randomBytes(MIB + 1) }, randomBytes(LARGE_BYTES)];
    await local.must('PUT', '');
    await local.put(old);
    await pair.link('Backup');
    await local.put(ODD_OBJECTS);
    await local.put({ described: 'x' }, HEADERS);
    await local.putParts('large', [{ body: large.subarray(0, 5 * MIB + 1) }, { body: large.subarray(5 * MIB + 1) }], HEADERS);
    const etag = await local.header('large', 'etag');
    await pair.run('flush');
    const all = { ...old, ...ODD_OBJECTS, described: 'x', large, foreign: 'stays there' };
    await remote.assertHolds(all);
    for (const key of ['described', 'large']) await assertHeaders(remote, 'HEAD', key);
    assert.equal(await local.header('large', 'etag'), etag);
    assert.deepEqual(await remote.openUploads('large'), []);
    assert.equal(await local.statusOf('GET', 'foreign'), 404);

    await local.must('DELETE', 'old');
    await pair.run('flush');
    assert.deepEqual((await new Bucket([linked.remoteClient], remote.name).keys()).toSorted(), prefixed(Object.keys(all)));
    assert.match(await pair.run('status'), /Synced/);
  });

  void test('a write is acknowledged and readable before its upload, and flush waits for that', async () => {
    const pair = await Pair.create(linked, 'pending');
    await pair.link('Backup');
    const { fault, release } = gate();
    using _ = pair.inject(isUpload, fault);
    await pair.local.put({ key: '12345' });
    assert.equal(await pair.local.header('key', 'x-amz-replication-status'), 'PENDING');
    await pair.waitForStatus({ PendingObjects: '1', PendingBytes: '5' });
    await pair.refused('flush', '--timeout', '1s');
    release();
    await pair.run('flush');
    await pair.remote.assertHolds({ key: '12345' });
    assert.equal(await pair.local.header('key', 'x-amz-replication-status'), 'COMPLETED');
  });

  void test('the remote of a versioned bucket follows the current version', async () => {
    const pair = await Pair.create(linked, 'versions');
    const { local, remote } = pair;
    await pair.link('Backup', '--deletes', 'Mirror');
    await local.configure('versioning', VERSIONING);
    const write = async (key: string, body: string): Promise<string> =>
      `versionId=${String((await local.must('PUT', key, { body })).headers['x-amz-version-id'])}`;
    const [older] = [await write('kept', 'first'), await write('kept', 'second'), await write('marked', 'first')];
    const [, newer] = [await write('undone', 'first'), await write('undone', 'second')];
    await pair.run('flush');
    await local.must('DELETE', 'kept', { query: older });
    await local.must('DELETE', 'undone', { query: newer });
    await local.must('DELETE', 'marked');
    await pair.run('flush');
    await remote.assertHolds({ kept: 'second', undone: 'first' });
    assert.match(await pair.refused('link', ...pair.target('WriteBack')), /version/i);
  });

  void test('encrypted objects are plain at the remote, and encrypted again when they are fetched', async () => {
    const pair = await Pair.create(linked, 'encrypted');
    const { local, remote } = pair;
    await pair.link('WriteBack');
    await local.configure('encryption', ENCRYPTION);
    const objects = { empty: '', small: 'secret', large: randomBytes(17 * MIB) };
    await local.put(objects);
    const etag = await local.header('large', 'etag');
    await pair.run('flush');
    await remote.assertHolds(objects);
    await pair.run('evict');
    assert.deepEqual(await pair.fetchedFor({ small: objects.small, large: objects.large }), ['large', 'small']);
    await pair.run('warm');
    assert.deepEqual(await pair.fetchedFor(objects), []);
    for (const key of ['small', 'large']) assert.equal(await local.header(key, 'x-amz-server-side-encryption'), 'AES256');
    assert.equal(await local.header('large', 'etag'), etag);
  });

  void test('what the remote could not store is refused at once', async () => {
    const pair = await Pair.create(linked, 'refusals');
    await pair.link('WriteBack');
    const key = randomBytes(32);
    const headers = {
      'x-amz-server-side-encryption-customer-algorithm': 'AES256',
      'x-amz-server-side-encryption-customer-key': key.toString('base64'),
      'x-amz-server-side-encryption-customer-key-md5': hash('md5', key, 'base64'),
    };
    assert.equal(await pair.local.statusOf('PUT', 'key', { body: 'x', headers }), 400);
    for (const name of ['../other/key', 'a/./b']) assert.equal(await pair.local.statusOf('PUT', name, { body: 'x' }), 400, name);
    await assert.rejects(pair.local.configure('versioning', VERSIONING), /409.*InvalidBucketState/s);
    assert.match(await pair.refused('link', '--to', `origin/${pair.remote.name}/other`, '--mode', 'WriteBack'), /unlink/i);
  });

  void test('WriteBack sends overwrites and deletes, and an import undoes neither', async () => {
    const pair = await Pair.create(linked, 'both-ways', { kept: 'theirs', overwritten: 'theirs', deleted: 'theirs' });
    const { local, remote } = pair;
    await pair.link('WriteBack');
    assert.equal(await local.statusOf('GET', 'new'), 404);
    await remote.put({ unseen: 'theirs' });
    const objects = { kept: 'theirs', overwritten: 'ours', new: 'ours' };
    {
      using _ = pair.inject(({ method }) => method === 'PUT' || method === 'DELETE', refuse(400, 'InvalidRequest'));
      await local.put({ overwritten: 'ours', new: 'ours' });
      for (const key of ['deleted', 'unseen']) await local.must('DELETE', key);
      await pair.run('sync');
      await local.assertHolds(objects);
      assert.equal(await local.statusOf('GET', 'deleted'), 404);
    }
    await pair.run('flush');
    await remote.assertHolds(objects);
    await local.assertHolds(objects);
  });

  void test('conditions see the objects at the remote, and one of many creations wins', async () => {
    const pair = await Pair.create(linked, 'conditions', { imported: 'theirs' });
    const { local, remote } = pair;
    await pair.link('WriteBack');
    await remote.put({ unseen: 'theirs' });
    const create = (key: string, body: string): Promise<number> => local.statusOf('PUT', key, { body, headers: { 'if-none-match': '*' } });
    assert.deepEqual([await create('imported', 'ours'), await create('unseen', 'ours')], [412, 412]);
    const replace = { body: 'ours', headers: { 'if-match': await remote.header('imported', 'etag') } };
    assert.deepEqual([await local.statusOf('PUT', 'imported', replace), await local.statusOf('PUT', 'imported', replace)], [200, 412]);
    const outcomes = await Promise.all(Array.from({ length: 8 }, (_, index) => create('lock', String(index))));
    assert.equal(outcomes.filter((status) => status === 200).length, 1, outcomes.join());
    await pair.run('flush');
    await remote.assertHolds({ imported: 'ours', unseen: 'theirs', lock: String(outcomes.indexOf(200)) });
  });

  void test('unlink needs every object, and then leaves an ordinary bucket', async () => {
    const objects = randomObjects('theirs-', 3, 100);
    const pair = await Pair.create(linked, 'unlinked', objects);
    const { local, remote } = pair;
    await pair.link('WriteBack');
    assert.match(await pair.refused('unlink'), /warm|force/);
    await pair.run('warm');
    await local.put({ last: 'write' });
    await pair.run('unlink');
    const before = pair.requests().length;
    await local.assertHolds({ ...objects, last: 'write' });
    for (const key of await local.keys()) await local.must('DELETE', key);
    assert.equal((await local.send('GET', '', { query: 'remote' })).code, 'NoSuchConfiguration');
    await local.must('DELETE', '');
    assert.equal(pair.requests().length, before);
    await remote.assertHolds({ ...objects, last: 'write' });
  });

  void test('a bucket that was restored with ReadOnly can be backed up again', async () => {
    const pair = await Pair.create(linked, 'restored', { restored: 'theirs' });
    await pair.link('ReadOnly');
    await pair.run('warm');
    await pair.run('unlink');
    await pair.remote.must('DELETE', 'restored');
    await pair.link('Backup');
    await pair.run('flush');
    await pair.remote.assertHolds({ restored: 'theirs' });
  });

  void test('a forced unlink drops stubs, keeps pending writes, and changes nothing at the remote', async () => {
    const pair = await Pair.create(linked, 'forced', { stub: 'theirs' });
    await pair.link('WriteBack');
    using _ = pair.inject(isUpload, refuse(400, 'InvalidRequest'));
    await pair.local.put({ pending: 'ours' });
    await pair.run('unlink', '--force');
    await pair.local.assertHolds({ pending: 'ours' });
    await pair.remote.assertHolds({ stub: 'theirs' });
  });
}

function prefixed(keys: readonly string[]): readonly string[] {
  return keys.map((key) => PREFIX + key).toSorted();
}
