/** What reads of a linked bucket do, whichever store the remote is. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { eventually } from '../support/wait.ts';
import { Bucket, digest, LARGE_BYTES, MIB, randomObjects } from './bucket.ts';
import { gate, type Request, refuse } from './faulty-proxy.ts';
import { isRead, isUpload, type LinkedCluster, Pair, PREFIX } from './linked-cluster.ts';
import { assertHeaders, HEADERS, ODD_OBJECTS } from './upload-cases.ts';

function startOf({ range }: Request): number {
  return Number(/\d+/.exec(range ?? '0')?.[0]);
}

export function fetchCases(linked: LinkedCluster): void {
  void test('ReadOnly shows objects of every kind below its prefix, and serves them again without the remote', async () => {
    const pair = await Pair.create(linked, 'dataset', ODD_OBJECTS);
    const { local, remote } = pair;
    const large = randomBytes(LARGE_BYTES);
    await remote.put({ headed: 'x', read: 'x' }, HEADERS);
    await remote.putParts('large', [{ body: large.subarray(0, 6 * MIB) }, { body: large.subarray(6 * MIB) }], HEADERS);
    await new Bucket([linked.remoteClient], remote.name).put({ 'team-b/key': 'outside', teams: 'outside' });
    await pair.link('ReadOnly');
    await assertHeaders(local, 'HEAD', 'headed');
    assert.deepEqual(pair.requests(isRead), []);
    for (const key of ['read', 'large']) await assertHeaders(local, 'GET', key);
    const objects = { ...ODD_OBJECTS, headed: 'x', read: 'x', large };
    await local.assertHolds(objects);
    await pair.run('warm');

    const before = pair.requests().length;
    await local.assertHolds(objects);
    await assertHeaders(local, 'HEAD', 'large');
    assert.equal(await local.header('large', 'etag'), await remote.header('large', 'etag'));
    assert.deepEqual([await local.statusOf('PUT', 'read'), await local.statusOf('DELETE', 'read')], [403, 403]);
    assert.deepEqual(pair.requests().slice(before), []);
  });

  void test('a miss sees a change at the remote at once, and a hit after sync', async () => {
    const pair = await Pair.create(linked, 'changes', { hit: 'old', stub: 'old', removed: 'old', vanished: 'old' });
    const { local, remote } = pair;
    await pair.link('ReadOnly');
    await pair.run('warm', '/hit');
    await local.assertServes({ removed: 'old' });
    await remote.put({ hit: 'newer', stub: 'newer', added: 'new', listed: 'new' });
    for (const key of ['removed', 'vanished']) await remote.must('DELETE', key);
    await local.assertServes({ hit: 'old', stub: 'newer', added: 'new' });
    assert.equal(await local.statusOf('GET', 'vanished'), 404);
    await pair.run('sync');
    await local.assertHolds({ hit: 'newer', stub: 'newer', added: 'new', listed: 'new' });
  });

  void test('a download in ranges does not join a cached part to those of a later version', async () => {
    const [older, newer] = [randomBytes(LARGE_BYTES), randomBytes(LARGE_BYTES)];
    const pair = await Pair.create(linked, 'later-parts', { large: older });
    await pair.link('ReadOnly');
    const start = async (headers = {}) => (await pair.local.must('GET', 'large', { headers: { range: 'bytes=0-99', ...headers } })).body;
    const etag = await pair.local.header('large', 'etag');
    assert.deepEqual(await start(), older.subarray(0, 100));
    await pair.remote.put({ large: newer });
    const requests = pair.requests().length;
    assert.deepEqual([await start({ 'if-match': etag }), pair.requests().length], [older.subarray(0, 100), requests]);
    assert.deepEqual(await start(), newer.subarray(0, 100));
  });

  void test('64 readers on all nodes cause one fetch', async () => {
    const body = randomBytes(MIB / 4);
    const pair = await Pair.create(linked, 'crowd', { key: body });
    await pair.link('ReadOnly');
    const { fault, held, release } = gate();
    using _ = pair.inject(isRead, fault);
    const reads = Array.from({ length: 64 }, () => pair.local.assertServes({ key: body }));
    await eventually(() => held.length > 0);
    // By the end of a command, the other readers have arrived too.
    await pair.run('status');
    release();
    await Promise.all(reads);
    assert.equal(pair.requests(isRead).length, 1);
  });

  void test('a range fetches only its part, and a whole object takes several connections', async () => {
    const body = randomBytes(LARGE_BYTES);
    const pair = await Pair.create(linked, 'ranges', { key: body });
    await pair.link('ReadOnly');
    const { fault, held, release } = gate();
    using _ = pair.inject((request) => isRead(request) && startOf(request) < 20 * MIB, fault);
    const range = async (text: string): Promise<string> =>
      digest((await pair.local.must('GET', 'key', { headers: { range: `bytes=${text}` } })).body);
    assert.equal(await range('-3'), digest(body.subarray(-3)));
    assert.equal(held.length, 0);
    const whole = pair.local.assertServes({ key: body });
    await eventually(() => new Set(held.map(({ port }) => port)).size > 1);
    release();
    await whole;
    assert.equal(await range(`${10 * MIB}-${33 * MIB}`), digest(body.subarray(10 * MIB, 33 * MIB + 1)));
    const starts = pair.requests(isRead).map(startOf);
    assert.deepEqual(starts, [...new Set(starts)], 'no part is fetched twice');
  });

  void test('copies and batches read stubs, and a copy is uploaded', async () => {
    const objects = { small: 'theirs', medium: randomBytes(6 * MIB), part: randomBytes(6 * MIB), one: '1', two: '0123456789' };
    const pair = await Pair.create(linked, 'copies', objects);
    const { local, remote } = pair;
    await pair.link('WriteBack');
    const from = (key: string): { headers: Record<string, string> } => ({ headers: { 'x-amz-copy-source': `/${local.name}/${key}` } });
    const ordinary = new Bucket(linked.clients, 'copies-ordinary');
    await ordinary.must('PUT', '');
    await ordinary.must('PUT', 'medium', from('medium'));
    await ordinary.assertHolds({ medium: objects.medium });
    await local.must('PUT', 'of-stub', from('small'));
    await local.must('PUT', 'of-clean', from('medium'));
    await local.putParts('joined', [from('part'), { body: 'end' }]);

    await remote.put({ unseen: 'new' });
    const batch = await local.must('POST', '', { query: 'batch', body: 'one\ntwo?range=2-4\nmissing\nunseen' });
    assert.match(batch.body.toString(), /^200 1 1 \S+\n1\w{16}\n206 3 10 \S+\n234\w{16}\n404 0 0 NoSuchKey\n200 3 3 \S+\nnew\w{16}\n$/);
    assert.deepEqual([...(await local.must('POST', '', { query: 'exists', body: 'small\nmissing\npart' })).body], [0b101]);
    await pair.run('flush');
    const copies = { 'of-stub': 'theirs', 'of-clean': objects.medium, joined: Buffer.concat([objects.part, Buffer.from('end')]) };
    await remote.assertHolds({ ...objects, ...copies, unseen: 'new' });
  });

  void test('warm fetches every object of a prefix, over several pages, and no other', async () => {
    const [wanted, other] = [randomObjects('train/', 1100, 10), { 'validate/0': 'cold' }];
    const pair = await Pair.create(linked, 'warmed', { ...wanted, ...other });
    await pair.link('ReadOnly');
    await pair.run('warm', '/train/');
    assert.equal(pair.requests(isRead).length, 1100);
    assert.deepEqual(await pair.fetchedFor({ ...wanted, ...other }), ['validate/0']);
  });

  void test('eviction above the size spares pins, pending writes and guarded copies that the remote has lost', async () => {
    const [pinned, others] = [randomObjects('pinned/', 2, MIB), randomObjects('other/', 8, MIB)];
    const pair = await Pair.create(linked, 'evicted', { ...pinned, ...others, lost: 'only here' });
    const { local, remote } = pair;
    await pair.link('WriteBack', '--guard', 'All');
    await pair.run('warm');
    await remote.must('DELETE', 'lost');
    const pending = randomObjects('pending/', 2, MIB);
    using _ = pair.inject(isUpload, refuse(400, 'InvalidRequest'));
    await local.put(pending);
    await pair.link('WriteBack', '--max-size', '6MiB', '--pin', 'pinned/');
    await eventually(async () => Number((await pair.status())['Evictions']) >= 6);
    await pair.run('evict', '/pending/');
    await pair.run('evict', '/lost');
    assert.deepEqual(await pair.fetchedFor({ ...pinned, ...pending, lost: 'only here' }), []);
    assert.ok((await pair.fetchedFor(others)).length >= 6);
  });

  void test('an object above the quota is served, but not stored', async () => {
    const objects = { key: randomBytes(2 * MIB) };
    const pair = await Pair.create(linked, 'limited', objects);
    await pair.link('ReadOnly');
    await pair.local.configure('quota', `<QuotaConfiguration><MaxBytes>${MIB}</MaxBytes></QuotaConfiguration>`);
    assert.deepEqual([await pair.fetchedFor(objects), await pair.fetchedFor(objects)], [['key'], ['key']]);
  });

  void test('a fetch that ends late does not land in a new bucket of the same name', async () => {
    const pair = await Pair.create(linked, 'recreated', { key: 'of the old bucket' });
    const { local } = pair;
    await pair.link('ReadOnly');
    const { fault, held, release } = gate();
    using _ = pair.inject(({ method, key }) => method === 'GET' && key === `${PREFIX}key`, fault);
    const read = local.send('GET', 'key');
    await eventually(() => held.length > 0);
    await pair.run('unlink', '--force');
    await local.must('DELETE', '');
    await local.must('PUT', '');
    release();
    await read;
    await local.assertHolds({});
  });
}
