/** `openlake up` with a file that defines buckets in addition to the cluster. */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from './cluster.ts';

const root = join(import.meta.dirname, '..', '..');

test('buckets in the file of the cluster are there when it is ready, with their settings', async () => {
  const file = join(tmpdir(), `openlake-buckets-${process.pid}.yaml`);
  const examples = ['minimal', 'team'].map((name) => readFileSync(join(root, `crds/examples/${name}.yaml`), 'utf8'));
  writeFileSync(file, examples.join('\n---\n'));
  try {
    await using cluster = await startCluster(file);
    assert.match(await cluster.awsMust('s3api', 'get-bucket-versioning', '--bucket', 'checkpoints'), /Enabled/);
    assert.match(await cluster.awsMust('s3api', 'get-bucket-lifecycle-configuration', '--bucket', 'checkpoints'), /"Prefix": "runs\/"/);
  } finally {
    rmSync(file);
  }
});
