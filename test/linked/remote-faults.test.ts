/** A remote that is down, slow, throttling, rejecting or redirecting, and requests and responses that are cut, lost or late. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseResponse } from '../../node/client/aws-client.ts';
import { eventually, waitUntil } from '../support/wait.ts';
import { type Bucket, digest, LARGE_BYTES, MIB, randomObjects } from './bucket.ts';
import { type Exchange, type Fault, first, gate, pass, refuse, type Selector, startProxy } from './faulty-proxy.ts';
import {
  HASTY_TIMEOUT_SECONDS,
  isAny,
  isListing,
  isRead,
  isUpload,
  Pair,
  PREFIX,
  remoteAt,
  sideBySide,
  startLinkedCluster,
} from './linked-cluster.ts';
import { startOpenLakeRemote } from './remotes.ts';

await using store = await startOpenLakeRemote();
const target = store.env['AWS_ENDPOINT_URL'] ?? '';
using closing = await startProxy(target);
using elsewhere = await startProxy(target);
await using linked = await startLinkedCluster(store, {
  remotes: [remoteAt('closing', closing.endpoint), remoteAt('narrow', elsewhere.endpoint, { maxRequests: 4 })],
});

const isLaterPage: Selector = ({ query }) => ['start-after', 'marker', 'continuation-token'].some((name) => query.get(name));
const isCompletion: Selector = ({ method, query }) => method === 'POST' && query.has('uploadId');
const silence: Fault = () => {};
const cutBody: Fault = async ({ forward, cut }) => cut(await forward());
const dropResponse: Fault = async ({ forward, reset }) => {
  await forward();
  reset();
};

async function hastyPair(name: string, objects: Parameters<typeof Pair.create>[2] = {}): Promise<Pair> {
  const pair = await Pair.create(linked, name, objects);
  await pair.run('link', ...pair.target('WriteBack', 'hasty'));
  return pair;
}

/** Runs the steps of an operation until one fails. The command would repeat that one for a minute. */
async function lastStatusOf(bucket: Bucket, operation: string, next = ''): Promise<number> {
  const { status, body } = await bucket.send('POST', '', { query: `${operation}${next}` });
  const [token] = parseResponse(body.toString()).texts('NextContinuationToken');
  return token === undefined ? status : await lastStatusOf(bucket, operation, `&continuation-token=${token}`);
}

/** Checks a link during an outage, which `begin` starts and its result ends. */
async function survives(name: string, outage: { remote?: string; state: string; begin: (pair: Pair) => Disposable | AsyncDisposable }) {
  const objects = { hit: 'here', stub: 'there' };
  const pair = await Pair.create(linked, name, objects);
  const { local } = pair;
  await pair.run('link', ...pair.target('WriteBack', outage.remote));
  await pair.run('warm', '/hit');
  {
    await using _ = outage.begin(pair);
    await local.put({ written: 'meanwhile' });
    assert.deepEqual(await Promise.all(['stub', 'unknown'].map((key) => local.statusOf('GET', key))), [503, 503]);
    const { Reason = '' } = await pair.waitForStatus({ State: outage.state, PendingObjects: '1' });
    assert.notEqual(Reason, '');
    const [synced] = await Promise.all([lastStatusOf(local, 'remote-sync'), lastStatusOf(local, 'remote-evict')]);
    assert.equal(synced, 503);
    assert.deepEqual(await local.keys(), ['hit', 'stub', 'written']);
    await local.assertServes({ hit: 'here', written: 'meanwhile' });
  }
  await pair.waitForStatus({ State: 'Synced', PendingObjects: '0' });
  for (const bucket of [pair.remote, local]) await bucket.assertHolds({ ...objects, written: 'meanwhile' });
}

/** Breaks the connection of the next upload, and returns that request for a later delivery. */
async function interceptUpload(pair: Pair, body: string): Promise<Exchange> {
  let held: Exchange | undefined;
  const hold: Fault = (exchange) => {
    held = exchange;
    exchange.reset();
  };
  using _ = pair.inject(isUpload, first(1, hold));
  await pair.local.put({ key: body });
  return await waitUntil('the upload', () => held);
}

await sideBySide('a faulty remote', () => {
  test('refused connections fail only misses', () =>
    survives('down', {
      remote: 'closing',
      state: 'Unavailable',
      begin: () => {
        closing.close();
        return { [Symbol.asyncDispose]: closing.listen };
      },
    }));

  test('so does a remote that never responds', () =>
    survives('silent', { remote: 'hasty', state: 'Unavailable', begin: (pair) => pair.inject(isAny, silence) }));

  test('so do rejected credentials', () =>
    survives('denied', { state: 'Denied', begin: (pair) => pair.inject(isAny, refuse(403, 'InvalidAccessKeyId')) }));

  test('so does a missing bucket, whose 404 removes no key', () =>
    survives('missing', { state: 'Denied', begin: (pair) => pair.inject(isAny, refuse(404, 'NoSuchBucket')) }));

  test('so does a redirect, which no node follows', async () => {
    const redirect: Fault = (exchange) =>
      refuse(307, 'TemporaryRedirect', { location: `${elsewhere.endpoint}/redirected/${exchange.request.key}` })(exchange);
    await survives('moved', { state: 'Denied', begin: (pair) => pair.inject(isAny, redirect) });
    assert.ok(!elsewhere.arrived.some(({ bucket }) => bucket === 'redirected'));
  });

  test('a listing is 503 until the first import has seen every page', async () => {
    const objects = randomObjects('key-', 1010, 1);
    const pair = await Pair.create(linked, 'importing', objects);
    {
      using _ = pair.inject((request) => isListing(request) && isLaterPage(request), refuse(500, 'InternalError'));
      await pair.link('ReadOnly', '--no-wait');
      await assert.rejects(pair.local.keys(), /503/);
      await pair.local.assertServes({ 'key-999': objects['key-999'] ?? '' });
    }
    await pair.waitForStatus({ Imported: 'true' });
    assert.equal((await pair.local.keys()).length, 1010);
  });

  test('throttled uploads and fetches are repeated', async () => {
    const [theirs, ours] = [randomObjects('theirs-', 20, 100), randomObjects('ours-', 20, 100)];
    const pair = await Pair.create(linked, 'throttled', theirs);
    await pair.link('WriteBack');
    pair.inject(isRead, first(10, refuse(429, 'TooManyRequests')));
    pair.inject(isUpload, first(10, refuse(503, 'SlowDown')));
    await pair.local.put(ours);
    await Promise.all([pair.run('flush'), pair.run('warm')]);
    await pair.remote.assertHolds({ ...theirs, ...ours });
    assert.deepEqual(await pair.fetchedFor(theirs), []);
  });

  test('a slow remote gets at most maxRequests uploads at a time, on connections that are reused', async () => {
    const pair = await Pair.create(linked, 'slow');
    await pair.run('link', ...pair.target('Backup', 'narrow'));
    let [open, most, mostKept] = [0, 0, 0];
    const lastUseMs = new Map<number, number>();
    using _ = elsewhere.inject(isUpload, async (exchange) => {
      most = Math.max(most, ++open);
      // A node closes a connection that has been idle for three seconds, as happens on a busy machine.
      lastUseMs.set(exchange.request.port, performance.now());
      mostKept = Math.max(mostKept, [...lastUseMs.values()].filter((ms) => ms > performance.now() - 3000).length);
      await sleep(50);
      const response = await exchange.forward();
      open -= 1;
      exchange.respond(response);
    });
    const objects = randomObjects('key-', 100, 100);
    await pair.local.put(objects);
    await pair.run('flush');
    await pair.remote.assertHolds(objects);
    assert.ok(most > 1 && most <= 4, `${most} at a time`);
    assert.equal(elsewhere.arrived.filter(isUpload).length, 100);
    assert.ok(mostKept <= 4 * linked.clients.length && lastUseMs.size < 100, `${mostKept} of ${lastUseMs.size} connections at a time`);
  });

  test('a rejected shard is named, lets other keys pass, and holds back its checkpoint and the deletion of the previous one', async () => {
    const old = { '1/shard': 'old', '1/.metadata': 'old' };
    const pair = await Pair.create(linked, 'rejected', old);
    const { local, remote } = pair;
    await pair.link('WriteBack');
    {
      using _ = pair.inject((request) => isUpload(request) && request.key === `${PREFIX}2/shard`, refuse(400, 'InvalidRequest'));
      await local.put({ '2/shard': 'new' });
      await local.put({ '2/.metadata': 'new' });
      for (const key of Object.keys(old)) await local.must('DELETE', key);
      await local.put({ other: 'passes' });
      assert.match(await pair.refused('flush'), /InvalidRequest/);
      await pair.waitForStatus({ State: 'Stuck', StuckKey: '2/shard', PendingObjects: '2', PendingDeletes: '2' });
      assert.match(await pair.run('status'), /2\/shard.*InvalidRequest/s);
      await remote.assertHolds({ ...old, other: 'passes' });
    }
    await pair.waitForStatus({ State: 'Synced' });
    await remote.assertHolds({ '2/shard': 'new', '2/.metadata': 'new', other: 'passes' });
    const changes = pair.requests(({ method }) => method === 'PUT' || method === 'DELETE', 'succeeded');
    assert.deepEqual(
      changes.map(({ method, key }) => `${method} ${key.slice(PREFIX.length)}`),
      ['PUT other', 'PUT 2/shard', 'PUT 2/.metadata', 'DELETE 1/.metadata', 'DELETE 1/shard'],
    );
  });

  test('deleting a rejected key ends the state Stuck', async () => {
    const pair = await Pair.create(linked, 'abandoned');
    await pair.link('WriteBack');
    pair.inject(isUpload, refuse(400, 'InvalidRequest'));
    await pair.local.put({ key: 'unwanted' });
    await pair.waitForStatus({ State: 'Stuck' });
    await pair.local.must('DELETE', 'key');
    await pair.waitForStatus({ State: 'Synced', StuckCount: '0' });
  });

  test('a delete that was to stay local does not reach the remote when deletes begin to be mirrored', async () => {
    const pair = await Pair.create(linked, 'kept');
    await pair.link('Backup');
    await pair.local.put({ deleted: 'kept' });
    await pair.run('flush');
    {
      using _ = pair.inject(isUpload, refuse(400, 'InvalidRequest'));
      await pair.local.put({ _SUCCESS: 'holds up deletes' });
      await pair.waitForStatus({ State: 'Stuck' });
      await pair.local.must('DELETE', 'deleted');
      assert.match(await pair.refused('link', ...pair.target('Backup'), '--deletes', 'Mirror'), /delete of deleted is pending/);
    }
    await pair.waitForStatus({ State: 'Synced' });
    await pair.link('Backup', '--deletes', 'Mirror');
    await pair.run('flush');
    await pair.remote.assertHolds({ deleted: 'kept', _SUCCESS: 'holds up deletes' });
  });

  test('writes slow down at the pending limit, and none is dropped', async () => {
    const pair = await Pair.create(linked, 'backlog');
    await pair.link('Backup', '--max-pending', '1MiB');
    const objects = { ...randomObjects('key-', 1, 2 * MIB) };
    {
      using _ = pair.inject(isUpload, refuse(503, 'SlowDown'));
      await pair.local.put(objects);
      await waitUntil('SlowDown', async () => {
        const [key, body] = [`key-${Object.keys(objects).length}`, randomBytes(10)];
        const { status, code } = await pair.local.send('PUT', key, { body });
        if (status === 200) objects[key] = body;
        return code === 'SlowDown';
      });
    }
    await pair.run('flush');
    await pair.remote.assertHolds(objects);
    await eventually(async () => (await pair.local.statusOf('PUT', 'again')) === 200);
  });

  test('a cut body is neither served nor stored', async () => {
    const objects = { small: randomBytes(1000), large: randomBytes(LARGE_BYTES) };
    const pair = await Pair.create(linked, 'cut', objects);
    await pair.link('ReadOnly');
    {
      using _ = pair.inject(isRead, cutBody);
      for (const [key, body] of Object.entries(objects)) {
        const reply = await pair.local.send('GET', key).catch(() => undefined);
        // A node may continue a body where it was cut.
        if (reply?.status === 200) assert.equal(digest(reply.body), digest(body));
        else assert.equal(reply?.status ?? 503, 503);
      }
    }
    await pair.run('warm');
    assert.deepEqual(await pair.fetchedFor(objects), []);
  });

  test('a cut listing removes no key', async () => {
    const objects = randomObjects('key-', 20, 1);
    const pair = await Pair.create(linked, 'cut-listing', objects);
    await pair.link('ReadOnly');
    using _ = pair.inject(isListing, first(2, cutBody));
    await pair.attempt('sync');
    await pair.local.assertHolds(objects);
  });

  test('lost responses, and an error inside a 200, leave the right objects', async () => {
    const pair = await hastyPair('lost', { deleted: 'theirs' });
    const completions = [refuse(200, 'InternalError'), dropResponse];
    pair.inject(isCompletion, (exchange) => (completions.shift() ?? pass)(exchange));
    pair.inject(({ query }) => query.has('partNumber'), first(1, dropResponse));
    pair.inject(({ key }) => key.endsWith('small'), first(1, dropResponse));
    pair.inject(({ method, key }) => method === 'DELETE' && key.endsWith('deleted'), first(1, dropResponse));
    const objects = { small: 'ours', large: randomBytes(17 * MIB) };
    await pair.local.put(objects);
    await pair.local.must('DELETE', 'deleted');
    await pair.run('flush');
    assert.deepEqual(completions, []);
    await pair.remote.assertHolds(objects);
    await eventually(async () => (await pair.remote.openUploads('large')).length === 0);
  });

  for (const [name, method, left] of [
    ['delete', 'DELETE', {}],
    ['overwrite', 'PUT', { key: 'second' }],
  ] as const) {
    test(`a late upload does not undo the next ${name}`, async () => {
      const pair = await hastyPair(`late-${name}`);
      const late = await interceptUpload(pair, 'first');
      await pair.local.must(method, 'key', method === 'PUT' ? { body: 'second' } : {});
      const flushed = pair.run('flush');
      // As late as the signature allows. A node that does not wait has sent the change by then.
      await sleep((HASTY_TIMEOUT_SECONDS * 1000) / 2);
      await late.forward();
      await flushed;
      assert.equal((await late.forward()).status, 403, 'after the flush, the request has expired');
      await pair.run('sync');
      for (const bucket of [pair.remote, pair.local]) await bucket.assertHolds(left);
    });
  }

  test('an overwrite during an upload is uploaded after it', async () => {
    const pair = await Pair.create(linked, 'overtaken');
    await pair.link('Backup');
    const { fault, held, release } = gate();
    using _ = pair.inject(isUpload, first(1, fault));
    await pair.local.put({ key: 'first' });
    await eventually(() => held.length > 0);
    await pair.local.put({ key: 'second' });
    await pair.refused('flush', '--timeout', '1s');
    release();
    await pair.run('flush');
    await pair.remote.assertHolds({ key: 'second' });
  });

  test('a slow fetch undoes neither a delete nor an overwrite', async () => {
    const pair = await Pair.create(linked, 'slow-fetch', { deleted: 'theirs', overwritten: 'theirs' });
    await pair.link('WriteBack');
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    using _ = pair.inject(isRead, async ({ forward, respond }) => {
      const [response] = await Promise.all([forward(), released]);
      respond(response);
    });
    const reads = ['deleted', 'overwritten'].map((key) => pair.local.send('GET', key));
    await eventually(() => pair.requests(isRead, 'succeeded').length === 2);
    await pair.local.must('DELETE', 'deleted');
    await pair.local.put({ overwritten: 'ours' });
    await pair.run('flush');
    release();
    await Promise.all(reads);
    await pair.local.assertHolds({ overwritten: 'ours' });
  });
});

await test("no log has the remote's secret key or a signature", async () => {
  for (const { name } of (await linked.cluster.status()).nodes) {
    const log = linked.cluster.log(name);
    assert.ok(!log.includes(store.env['AWS_SECRET_ACCESS_KEY'] ?? ''), name);
    assert.doesNotMatch(log, /X-Amz-Signature/i);
  }
});
