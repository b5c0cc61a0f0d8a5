/** `openlake remote`, as a process, against the control plane's router over memory. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import type { RawStep } from '../../../node/engine/addon.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { S3Error } from '../../../node/s3/errors.ts';
import { openlake } from '../../cluster/cluster.ts';
import { listen } from '../listen.ts';
import { linkRouter, sampleLink } from '../s3/link-fixture.ts';
import { emptyBucket, type MemoryBucket, memoryPrimitives, storedObject } from '../s3/memory-primitives.ts';
import { controlRequest } from '../s3/s3-fixture.ts';

async function serve(buckets: Map<string, MemoryBucket>, own: Partial<Primitives> = {}) {
  const send = linkRouter({ ...memoryPrimitives(buckets), ...own });
  const server = createServer((request, response) => {
    void text(request)
      .then((body) => send(controlRequest(request.method ?? '', request.url ?? '', { body })))
      .then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
  });
  const env = { AWS_ENDPOINT_URL: `http://127.0.0.1:${await listen(server)}`, AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' };
  return { run: (line: string) => openlake(line.split(' '), env), [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

test('link creates the bucket, and a later link keeps the options that it does not name', async () => {
  const buckets = new Map<string, MemoryBucket>();
  await using endpoint = await serve(buckets);
  const first = await endpoint.run('remote link s3://data/ --to origin/corp/a/b --mode backup --max-pending 1GiB --upload-last .done');
  assert.deepEqual([first.code, first.stderr], [0, 'Created bucket data.\n']);
  assert.match(first.stdout, /^Remote: +origin\/corp\/a\/b\/\nMode: +Backup\nState: +Synced$/m);
  const kept = { prefix: 'a/b', maxPendingBytes: 2 ** 30, uploadLast: ['.done'] };
  await endpoint.run('remote link data --mode write-back --max-size 1TiB --pin a --pin b --sync-interval 10m');
  assert.deepEqual(buckets.get('data')?.link, sampleLink({ ...kept, maxBytes: 2 ** 40, pins: ['a', 'b'], syncInterval: 600 }));
  await endpoint.run('remote link data --max-size none --pin= --upload-last=');
  assert.deepEqual(buckets.get('data')?.link, sampleLink({ ...kept, uploadLast: [], syncInterval: 600 }));
  assert.match((await endpoint.run('bucket')).stdout, /REMOTE\ndata .* origin\/corp\/a\/b\/ \(WriteBack, Synced\)/);
});

test('link keeps the guard, the policies and the expirations until they are named, and status shows them', async () => {
  const buckets = new Map<string, MemoryBucket>([['data', { ...emptyBucket(), link: sampleLink({ mode: 'ReadOnly', guard: 'All' }) }]]);
  await using endpoint = await serve(buckets);
  await endpoint.run('remote link data --eviction keep-cached --proof download --remote-expiration 30d --remote-expiration logs/=90m');
  const { stdout } = await endpoint.run('remote link data --mode WriteBack');
  assert.match(stdout, /^Guard: +All\nEviction: +KeepCached\nProof: +Download\nExpiration: +30d, logs\/=90m \(at the remote\)$/m);
  const reset = await endpoint.run(
    'remote link data --guard uploads --eviction LeastRecentlyUsed --proof checksum --remote-expiration= --json',
  );
  assert.deepEqual(buckets.get('data')?.link, sampleLink());
  assert.partialDeepStrictEqual(JSON.parse(reset.stdout), { buckets: [{ link: sampleLink() }] });
});

test('status names an unconfirmed expiration and an inherited guard', async () => {
  const link = sampleLink({ guard: 'All', remoteExpirations: ['30d', 'logs/=2h'] });
  const linkReport = { isGuardInherited: true, unconfirmedExpirations: link.remoteExpirations.slice(1) };
  await using endpoint = await serve(new Map([['data', { ...emptyBucket(), link, linkReport }]]));
  const { stdout } = await endpoint.run('remote status data');
  assert.match(stdout, /^Guard: +All\n +inherited from an earlier release: .* --guard All$/m);
  assert.match(stdout, /^Unconfirmed: +logs\/=2h: /m);
});

test('warm names --guard All where it may begin a migration or a restore, and nowhere else', async () => {
  const links = { migrated: {}, restored: { mode: 'ReadOnly' }, guarded: { guard: 'All' }, cache: { maxBytes: '1GiB' } };
  const buckets = Object.entries(links).map(([name, options]) => [name, { ...emptyBucket(), link: sampleLink(options) }] as const);
  await using endpoint = await serve(new Map(buckets));
  for (const name of ['migrated', 'restored'])
    assert.match((await endpoint.run(`remote warm ${name}`)).stderr, new RegExp(`openlake remote link ${name} --guard All\n`));
  for (const place of ['guarded', 'cache', 'migrated/train/']) {
    const { code, stderr } = await endpoint.run(`remote warm ${place}`);
    assert.deepEqual([code, stderr], [0, ''], place);
  }
});

test('link outlasts a 503, ignores a size for Backup, and leaves a change of the mode to the server', async () => {
  const buckets = new Map<string, MemoryBucket>([['data', { ...emptyBucket(), link: sampleLink({ maxBytes: '1GiB', pins: ['a'] }) }]]);
  const modes: string[] = [];
  await using endpoint = await serve(buckets, {
    async linkBucket(_, { mode }) {
      throw modes.push(mode) === 1 ? new S3Error('ServiceUnavailable', 'Not now.') : new S3Error('InvalidBucketState', 'Unlink it first.');
    },
  });
  const { code, stderr } = await endpoint.run('remote link data --mode Backup --max-size 1TiB');
  assert.deepEqual([code, modes], [1, ['Backup', 'Backup']]);
  assert.match(stderr, /--max-size has no effect.*Unlink it first/s);
});

test('a failed link leaves no bucket behind, and usage errors name the option', async () => {
  const buckets = new Map<string, MemoryBucket>();
  await using endpoint = await serve(buckets);
  for (const [line, code, message] of [
    ['link data --to orgin/corp --mode Backup', 1, /"orgin" is not declared/],
    ['link data --to s3://corp/a --mode Backup', 2, /--to is 's3:\/\/corp\/a': expected REMOTE\/REMOTE-BUCKET/],
    ['link data --to origin/corp', 2, /--mode is missing: expected Backup, ReadOnly or WriteBack/],
    ['link data --to origin/corp --mode Backup --pin a', 2, /--pin is 'a': .* mode Backup/],
    ['unlink data/a', 2, /expected no prefix/],
    ['evict data --force', 2, /--force applies only to link, sync, verify, unlink/],
    ['verify data --force', 2, /--force requires --repair/],
    ['link data --to origin/corp --mode Backup --remote-expiration 30', 2, /--remote-expiration is '30': expected .* with a unit/],
    ['sync data --repair', 2, /--repair applies only to verify/],
  ] as const) {
    const result = await endpoint.run(`remote ${line}`);
    assert.deepEqual([result.code, buckets.size], [code, 0], line);
    assert.match(result.stderr, message);
  }
});

test('an operation shows its progress on stderr and its result on stdout', async () => {
  const objects = new Map(['a+b/1', 'a+b/2', 'c'].map((key) => [key, storedObject(1024)]));
  const buckets = new Map<string, MemoryBucket>([['data', { ...emptyBucket(), objects, link: sampleLink() }]]);
  await using endpoint = await serve(buckets);
  const warm = await endpoint.run('remote warm s3://data/a+b/');
  assert.deepEqual([warm.stderr, warm.stdout], ['Warming: 1 object, 1.0 KiB\n', 'Warmed data/a+b/: 2 objects, 2.0 KiB.\n']);
  const evict = await endpoint.run('remote evict data --json');
  assert.deepEqual(JSON.parse(evict.stdout), { name: 'data', operation: 'evict', objects: 3, bytes: 3072 });
  assert.equal((await endpoint.run('remote unlink data/')).stdout, 'Unlinked data.\n');
  assert.match((await endpoint.run('remote status data')).stderr, /bucket data is not linked/);
});

test('status lists only links, and a flush that times out says why', async () => {
  const linkStatus = { state: 'Unavailable', reason: 'no \u009b route', pendingObjects: 2, pendingBytes: 2048, lagSeconds: 90 } as const;
  const buckets = new Map<string, MemoryBucket>([
    ['data', { ...emptyBucket(), link: sampleLink(), linkStatus }],
    ['plain', emptyBucket()],
  ]);
  await using endpoint = await serve(buckets, {
    linkStep: async () => ({ token: 'again', phase: 'flush', objects: 0, bytes: 0, differences: [] }),
  });
  const rows = (await endpoint.run('remote status')).stdout.trim().split('\n').slice(1);
  const expected = ['data', 'origin/corp/', 'WriteBack', '2 objects, 2.0 KiB', '1m30s', '-', 'Unavailable: no \\u009b route'];
  assert.deepEqual([rows.length, rows[0]?.split(/ {2,}/)], [1, expected]);
  const flush = await endpoint.run('remote flush data --timeout 2');
  assert.equal(flush.code, 1);
  assert.match(flush.stderr, /timed out after 2s; the uploads continue\. Pending: 2 objects, 2\.0 KiB \(Unavailable: no \\u009b route\)/);
});

test('verify names the differences of all steps, and fails while one remains that is not informational', async () => {
  type Kind = RawStep['differences'][number]['kind'];
  const buckets = new Map<string, MemoryBucket>([['data', { ...emptyBucket(), link: sampleLink(), linkStatus: { pendingObjects: 4 } }]]);
  await using endpoint = await serve(buckets, {
    // The prefix names the kind of the second difference.
    async linkStep(_, { prefix, token, repairs }) {
      const found = (kind: Kind, key: string) => [{ kind, key, reason: '', isRepaired: repairs && kind === 'Missing' }];
      if (token === undefined) return { token: 'next', phase: 'verify', objects: 1, bytes: 1, differences: found('RemoteOnly', 'theirs') };
      if (token === 'flush') return { phase: 'flush', objects: 0, bytes: 0, differences: [] };
      return { token: repairs ? 'flush' : undefined, phase: 'verify', objects: 2, bytes: 1024, differences: found(prefix as Kind, 'a\nb') };
    },
  });
  const lost = await endpoint.run('remote verify data/Missing');
  assert.equal(lost.code, 1);
  assert.match(
    lost.stdout,
    /^RemoteOnly  theirs\nMissing     a\\nb\nCompared data\/Missing: 2 objects, 1.0 KiB; 1 difference, .* 4 pending objects/,
  );
  assert.match(lost.stderr, /1 difference remains\. .*openlake remote verify data\/Missing --repair/);
  const repaired = await endpoint.run('remote verify data/Missing --repair --json');
  assert.equal(repaired.code, 0);
  assert.partialDeepStrictEqual(JSON.parse(repaired.stdout), { objects: 2, repaired: 1, remaining: 0, differences: [{ key: 'a\nb' }] });
  const changed = await endpoint.run('remote verify data/Different --repair');
  assert.match(changed.stderr, /verify data\/Different --repair --force\. .*openlake remote sync data\/Different/);
  const forced = await endpoint.run('remote verify data/Different --repair --force');
  assert.doesNotMatch(forced.stderr, /--repair/);
  assert.match(forced.stderr, /openlake remote sync data\/Different \(with --force if that is held\)/);
  assert.equal((await endpoint.run('remote verify data/Archived')).code, 0);
  const unlisted = await endpoint.run('remote verify data/Unlisted --repair --json');
  assert.partialDeepStrictEqual([unlisted.code, JSON.parse(unlisted.stdout)], [1, { remaining: 1 }]);
});

test('force reaches the data plane, and a node that lacks an operation is named as the cause', async () => {
  const buckets = new Map<string, MemoryBucket>([['data', { ...emptyBucket(), link: sampleLink() }]]);
  const forced: boolean[] = [];
  await using endpoint = await serve(buckets, {
    linkBucket: async (_, __, { isForced }) => void forced.push(isForced),
    async linkStep(_, { isForced }) {
      forced.push(isForced);
      throw new S3Error('NotImplemented');
    },
  });
  for (const line of ['link data', 'link data --force']) assert.equal((await endpoint.run(`remote ${line}`)).code, 0);
  assert.match((await endpoint.run('remote sync data --force')).stderr, /nodes all run OpenLake 0\.6\.0 or newer/);
  assert.match((await endpoint.run('remote verify data --repair --force')).stderr, /nodes all run OpenLake 0\.6\.0 or newer/);
  const verify = await endpoint.run('remote verify data');
  assert.deepEqual([verify.code, verify.stdout, forced], [1, '', [false, true, true, true, false]]);
  assert.match(verify.stderr, /nodes all run OpenLake 0\.6\.0 or newer/);
});
