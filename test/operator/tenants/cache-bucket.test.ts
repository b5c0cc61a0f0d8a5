/** Passes over an OpenLakeBucket with `spec.cache`, against the control plane's router over memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import type { BucketSpec } from '../../../operator/api/bucket.ts';
import { checkBucketRules } from '../../../operator/api/bucket-rules.ts';
import type { StorageClient } from '../../../operator/tenants/storage-client.ts';
import { emptyBucket, type MemoryBucket } from '../../node/s3/memory-primitives.ts';
import { clusterRouter, controlRequest, documentOf } from '../../node/s3/s3-fixture.ts';
import { bucketPasses } from './bucket-passes.ts';

const GIB = 2 ** 30;
const BASE: BucketSpec = { clusterRef: { name: 'lake' }, deletionPolicy: 'Retain' };

function operatorOver(buckets: Map<string, MemoryBucket>, { isHome = false, hidesKind = false } = {}) {
  const send = clusterRouter(buckets);
  const writes: string[] = [];
  const storage: StorageClient = {
    s3: async ({ method, path, query = '', body = '' }) => {
      if (method !== 'GET') writes.push(`${method} ${path}?${query}`);
      if (hidesKind && query === 'cache') throw new AwsError({ status: 403, code: 'AccessDenied', message: 'by the bucket policy' });
      const reply = await send(controlRequest(method, `${path}?${query}`, { body }));
      if (reply.status < 400) return reply.body;
      throw new AwsError({ status: reply.status, code: String(documentOf(reply)['Code']), message: reply.body });
    },
    // The cluster has no users.
    iam: () => Promise.resolve(''),
  };
  return { ...bucketPasses('blocks', storage, { isHome }), writes };
}

test('a cache bucket is created, resized and restored, and its usage is no drift', async () => {
  const buckets = new Map<string, MemoryBucket>();
  const { pass, writes } = operatorOver(buckets);
  const change = (fields: Partial<MemoryBucket>): unknown => Object.assign(buckets.get('blocks') ?? {}, fields);
  assert.equal((await pass({ cache: { maxBytes: '1Gi', maxAge: '1h' } })).reason, 'InForce');
  assert.deepEqual(buckets.get('blocks')?.cache, { maxBytes: GIB, maxAgeSeconds: 3600 });

  const cache = { maxBytes: 2 * GIB };
  assert.equal((await pass({ cache })).reason, 'InForce');
  assert.deepEqual(buckets.get('blocks')?.cache, { ...cache, maxAgeSeconds: 0 });

  writes.length = 0;
  change({ counters: { hits: 9 } });
  assert.deepEqual([(await pass({ cache })).events, writes], [[], []]);

  change({ cache: { maxBytes: GIB, maxAgeSeconds: 5 } });
  assert.deepEqual((await pass({ cache })).events, ['SettingRestored']);
  assert.deepEqual(buckets.get('blocks')?.cache, { ...cache, maxAgeSeconds: 0 });

  assert.equal((await pass({ cache: { ...cache, maxAge: '2y' } })).reason, 'SettingRefused');
  assert.deepEqual(buckets.get('blocks')?.cache, { ...cache, maxAgeSeconds: 0 });
});

test('maxAge takes the forms of --max-age', async () => {
  for (const maxAge of [3600, '3600', '1H', '60 minutes']) {
    const buckets = new Map<string, MemoryBucket>();
    assert.equal((await operatorOver(buckets).pass({ cache: { maxBytes: GIB, maxAge } })).reason, 'InForce');
    assert.equal(buckets.get('blocks')?.cache?.maxAgeSeconds, 3600);
  }
});

test('a bucket of the other kind is neither adopted nor changed', async () => {
  for (const [cache, spec, message] of [
    [undefined, { cache: { maxBytes: GIB } }, /is not a cache bucket/],
    [{ maxBytes: GIB, maxAgeSeconds: 0 }, {}, /is a cache bucket/],
  ] as const) {
    const { pass, writes } = operatorOver(new Map([['blocks', { ...emptyBucket(), cache }]]), { isHome: true });
    const ready = await pass(spec);
    assert.deepEqual([ready.reason, writes], ['NameTaken', []]);
    assert.match(ready.message, message);
  }
});

test('a policy that hides the kind does not let a cache pass for durable', async () => {
  for (const [created, reason] of [
    [{ cache: { maxBytes: GIB } }, 'NameTaken'],
    [{}, 'InForce'],
  ] as const) {
    const buckets = new Map<string, MemoryBucket>();
    await operatorOver(buckets).pass(created);
    assert.equal((await operatorOver(buckets, { hidesKind: true }).pass({})).reason, reason);
  }
});

test('a cache bucket of no namespace is adopted with the limits of the spec', async () => {
  const bucket = { ...emptyBucket(), cache: { maxBytes: GIB, maxAgeSeconds: 5 } };
  const { pass } = operatorOver(new Map([['blocks', bucket]]), { isHome: true });
  assert.equal((await pass({ cache: { maxBytes: '2Gi' } })).reason, 'InForce');
  assert.deepEqual([bucket.settings.get('namespace')?.text, bucket.cache], ['team', { maxBytes: 2 * GIB, maxAgeSeconds: 0 }]);
});

test('nothing is created with limits out of range', async () => {
  const { pass, writes } = operatorOver(new Map());
  const { reason, message } = await pass({ cache: { maxBytes: '1Ki' } });
  assert.deepEqual([reason, writes], ['SettingRefused', []]);
  assert.match(message, /spec\.cache\.maxBytes.*1Ki.*at least 1MiB/);
});

test('a file is refused if it combines a cache with settings of durable buckets', () => {
  const durable: Partial<BucketSpec> = { versioning: 'Enabled', objectLock: {}, quota: {}, lifecycle: [], etag: 'md5' };
  const problems = checkBucketRules('blocks', { ...BASE, ...durable, tags: {}, cache: { maxBytes: GIB, maxAge: '0s' } });
  assert.deepEqual(
    problems.map(({ path }) => path),
    ['spec.cache.maxAge', ...Object.keys(durable).map((field) => `spec.${field}`)],
  );
});
