/** `openlake up` with a file that defines buckets in addition to the cluster. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { CheckedBucket, describeCache, keysOf, MIB, sendersTo } from './cache/cache-bucket.ts';
import { startCluster } from './cluster.ts';

const root = join(import.meta.dirname, '..', '..');
const CACHE = {
  apiVersion: 'openlake.dev/v1alpha2',
  kind: 'OpenLakeBucket',
  metadata: { name: 'kv-blocks' },
  spec: { clusterRef: { name: 'minimal' }, cache: { maxBytes: '64Mi', maxAge: '1h' } },
};

test('buckets in the file of the cluster are there when it is ready, with their settings', async () => {
  const file = join(tmpdir(), `openlake-buckets-${process.pid}.yaml`);
  const examples = ['minimal', 'team'].map((name) => readFileSync(join(root, `crds/examples/${name}.yaml`), 'utf8'));
  writeFileSync(file, [...examples, JSON.stringify(CACHE)].join('\n---\n'));
  try {
    await using cluster = await startCluster(file);
    assert.match(await cluster.awsMust('s3api', 'get-bucket-versioning', '--bucket', 'checkpoints'), /Enabled/);
    assert.match(await cluster.awsMust('s3api', 'get-bucket-lifecycle-configuration', '--bucket', 'checkpoints'), /"Prefix": "runs\/"/);

    await using stack = new AsyncDisposableStack();
    const senders = sendersTo([cluster.env['AWS_ENDPOINT_URL'] ?? ''], cluster.env, stack);
    const [send = assert.fail('no client')] = senders;
    assert.deepEqual(['MaxBytes', 'MaxAgeSeconds'].map(await describeCache(send, 'kv-blocks')), [64 * MIB, 3600]);
    await new CheckedBucket('kv-blocks').writeUntilStored(senders, keysOf('block-', 8), MIB);
  } finally {
    rmSync(file);
  }
});
