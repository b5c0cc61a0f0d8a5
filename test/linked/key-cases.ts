/** Faults that do not pass: keys that the remote rejects, archives or damages, listings that fail, and a quota that is full. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { gunzipSync, gzipSync } from 'node:zlib';
import { eventually } from '../support/wait.ts';
import { MIB, randomObjects } from './bucket.ts';
import { type Fault, first, flipBit, refuse, type Selector } from './faulty-proxy.ts';
import { isListing, isRead, type LinkedCluster, Pair, PREFIX } from './linked-cluster.ts';

function readsOf(prefix: string): Selector {
  return ({ method, key }) => (method === 'GET' || method === 'HEAD') && key.startsWith(PREFIX + prefix);
}

/** As S3 after a lifecycle transition: HEAD succeeds, and GET fails until a restore. */
const archived: Fault = async (exchange) => {
  if (exchange.request.method === 'GET') return await refuse(403, 'InvalidObjectState')(exchange);
  const response = await exchange.forward();
  exchange.respond({ ...response, headers: { ...response.headers, 'x-amz-storage-class': 'DEEP_ARCHIVE' } });
};

/** As R2 for an object with `Content-Encoding: gzip`. */
const decompressed: Fault = async ({ forward, respond }) => {
  const { status, headers = {}, body } = await forward();
  const { 'content-length': _, 'content-encoding': __, ...others } = headers;
  respond({ status, headers: others, body: status < 300 && body.length > 0 ? gunzipSync(body) : body });
};

/** Exchanges the last two keys of a page. */
const unsorted: Fault = async ({ forward, respond }) => {
  const response = await forward();
  const entry = '<Contents>(?:(?!<Contents>).)*</Contents>';
  respond({ ...response, body: response.body.toString().replace(new RegExp(`(${entry})(${entry})(?!<Contents>)`, 's'), '$2$1') });
};

async function assertNotRetried({ local }: Pair, key: string): Promise<void> {
  const { status, body } = await local.send('GET', key);
  assert.deepEqual([status, /<Code>(\w+)</.exec(body.toString())?.[1]], [403, 'InvalidObjectState']);
}

export function keyCases(linked: LinkedCluster): void {
  test('link fails with the reason if only the import cannot list the remote, and the import ends once it can', async () => {
    const pair = await Pair.create(linked, 'unlistable', { key: 'x' });
    {
      using _ = pair.inject((request) => isListing(request) && request.query.get('max-keys') !== '1', refuse(500, 'InternalError'));
      assert.match(
        await pair.refused('link', ...pair.target('ReadOnly')),
        /import is not complete: the link is Unavailable: .*InternalError/,
      );
    }
    await pair.run('sync');
    await pair.local.assertHolds({ key: 'x' });
  });

  test('a listing that is out of order is imported completely, or link fails and says why', async () => {
    const objects = { a: '1', 'e\u0301': '2', f: '3' };
    const pair = await Pair.create(linked, 'unsorted', objects);
    using _ = pair.inject(isListing, unsorted);
    const { code, stderr } = await pair.attempt('link', ...pair.target('ReadOnly'));
    if (code === 0) await pair.local.assertHolds(objects);
    else assert.match(stderr, /order|sorted/);
  });

  test('keys that MinIO cannot name hold up no other key, and deleting them ends the fault', async () => {
    const pair = await Pair.create(linked, 'unnameable');
    const { local } = pair;
    const rejected = { 'run//log.txt': 'x', ['n'.repeat(300)]: 'x' };
    await pair.link('WriteBack');
    await local.must('DELETE', 'never//there');
    await pair.run('flush');
    assert.equal(await local.statusOf('GET', 'never//read'), 404);
    await local.put({ ...rejected, other: 'uploaded' });
    await pair.waitForStatus({ State: 'Stuck', StuckCount: '2', PendingObjects: '2' });
    for (const key of Object.keys(rejected)) await local.must('DELETE', key);
    for (const command of ['flush', 'verify', 'unlink']) await pair.run(command);
    for (const bucket of [local, pair.remote]) await bucket.assertHolds({ other: 'uploaded' });
  });

  test('a write that the quota has no room for evicts clean objects, and gets SlowDown meanwhile', async () => {
    const pair = await Pair.create(linked, 'crowded');
    const { local } = pair;
    const [old, added] = [randomObjects('old/', 8, MIB), randomObjects('new/', 3, 3 * MIB)];
    await pair.link('WriteBack');
    await local.configure('quota', `<QuotaConfiguration><MaxBytes>${10 * MIB}</MaxBytes></QuotaConfiguration>`);
    const write = (key: string, body: Buffer): Promise<void> =>
      eventually(async () => {
        const reply = await local.send('PUT', key, { body });
        if (reply.status !== 200) assert.match(`${reply.status} ${reply.body.toString()}`, /^503 .*<Code>SlowDown</s);
        return reply.status === 200;
      });
    for (const objects of [old, added]) {
      for (const [key, body] of Object.entries(objects)) await write(key, body);
      await pair.run('flush');
    }
    await eventually(async () => (await pair.status())['Evictions'] !== '0');
    for (const bucket of [local, pair.remote]) await bucket.assertHolds({ ...old, ...added });
  });

  test('bytes that are damaged on their way are not stored', async () => {
    const [imported, evicted] = [randomBytes(100_000), randomBytes(100_000)];
    const pair = await Pair.create(linked, 'flipped', { imported });
    await pair.link('WriteBack');
    await pair.local.put({ evicted });
    for (const command of ['flush', 'evict']) await pair.run(command);
    {
      using faults = new DisposableStack();
      for (const key of ['imported', 'evicted'])
        faults.use(pair.inject((request) => isRead(request) && readsOf(key)(request), first(1, flipBit)));
      await pair.attempt('warm');
    }
    for (const command of ['warm', 'unlink']) await pair.run(command);
    await pair.local.assertHolds({ imported, evicted });
  });

  test('an object that the remote returns decompressed fails alone, and its local copy is kept', async () => {
    const [zipped, encoding] = [gzipSync('text '.repeat(100)), { 'content-encoding': 'gzip' }];
    const plain = { a: 'before', z: 'after' };
    const pair = await Pair.create(linked, 'zipped', plain);
    await pair.remote.put({ 'gzip/theirs': zipped }, encoding);
    await pair.link('WriteBack');
    await pair.local.put({ 'gzip/ours': zipped }, encoding);
    await pair.run('flush');
    using _ = pair.inject(readsOf('gzip/'), decompressed);
    await assertNotRetried(pair, 'gzip/theirs');
    assert.match(await pair.refused('warm'), /InvalidBucketState.*gzip\/theirs/);
    assert.deepEqual(await pair.fetchedFor(plain), []);
    assert.match((await pair.attempt('evict')).stderr, /^Kept gzip\/ours: /m);
    assert.deepEqual(await pair.fetchedFor(plain), ['a', 'z']);
    // The remote cannot serve it. Its requests prove nothing, as the leader keeps trying the key.
    await pair.local.assertServes({ 'gzip/ours': zipped });
  });

  test('an archived object is not evicted, and a stub of one is Degraded until it is restored or written again', async () => {
    const pair = await Pair.create(linked, 'archived', { 'cold/restored': 'one', 'cold/rewritten': 'two' });
    const ours = { 'cold/ours': 'three', warm: 'four' };
    await pair.link('WriteBack');
    await pair.local.put(ours);
    await pair.run('flush');
    {
      using _ = pair.inject(readsOf('cold/'), archived);
      await pair.attempt('evict');
      assert.deepEqual(await pair.fetchedFor({ warm: ours.warm }), ['warm']);
      await pair.local.assertServes(ours);
      await assertNotRetried(pair, 'cold/restored');
      assert.match(await pair.refused('warm'), /InvalidBucketState.*cold\/re/);
      await pair.waitForStatus({ State: 'Degraded' });
      assert.match(await pair.run('status'), /^Unreadable: .*cold\/restored/ms);
      await pair.local.put({ 'cold/rewritten': 'again' });
      await pair.run('flush');
    }
    for (const command of ['warm', 'verify']) await pair.run(command);
    await pair.waitForStatus({ State: 'Synced', UnreadableCount: '0' });
    await pair.local.assertHolds({ ...ours, 'cold/restored': 'one', 'cold/rewritten': 'again' });
  });

  test('verify fails for an object that the remote refuses, until it is readable again', async () => {
    const pair = await Pair.create(linked, 'refused');
    await pair.link('Backup');
    await pair.local.put({ secret: 'x', public: 'y' });
    await pair.run('flush');
    {
      using _ = pair.inject(readsOf('secret'), refuse(403, 'AccessDenied'));
      const { code, stdout, stderr } = await pair.attempt('verify', '--download');
      assert.equal(code, 1);
      assert.match(stdout, /^Unreadable +secret/);
      assert.match(stderr, /1 difference remains\. Make the unreadable objects readable/);
    }
    await pair.run('verify', '--download');
    await pair.waitForStatus({ State: 'Synced' });
  });
}
