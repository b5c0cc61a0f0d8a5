/**
 * Bucket usage and quotas across a cluster: S3 clients, the CLI, the admin API and Prometheus see the same values, also while a node is
 * down. A write that exceeds the quota is rejected once and not retried.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import {
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  PutObjectCommand,
  type S3Client,
  type S3ServiceException,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { bucketLabel } from '../../../node/admin/bucket-labels.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../../node/engine/node-process.ts';
import { waitForValue } from '../../support/wait.ts';
import { type Finished, runProgram } from '../cluster.ts';

const Bucket = 'photos';
const program = join(import.meta.dirname, '../../../node/cli/bucket.ts');

/** `openlake bucket`, with nothing but an endpoint and its keys. */
async function command({ listen, credentials: [keys] }: NodeConfig, ...words: readonly string[]): Promise<Finished> {
  const env = {
    AWS_ENDPOINT_URL: `http://${listen.s3}`,
    // As a shell reads it from a file that was saved on Windows.
    AWS_ACCESS_KEY_ID: `${keys?.access_key}\r`,
    AWS_SECRET_ACCESS_KEY: keys?.secret_key ?? '',
  };
  return await runProgram(process.execPath, { args: [program, ...words], env });
}

/** Objects and bytes as it prints them. */
async function used(config: NodeConfig): Promise<readonly [number, number]> {
  const { code, stdout, stderr } = await command(config, Bucket, '--json');
  assert.equal(code, 0, stderr);
  const [bucket] = (JSON.parse(stdout) as { readonly buckets: readonly { readonly objects: number; readonly bytes: number }[] }).buckets;
  return [bucket?.objects ?? -1, bucket?.bytes ?? -1];
}

async function uses(config: NodeConfig, objects: number, bytes: number): Promise<void> {
  await until(async () => {
    const [seenObjects, seenBytes] = await used(config);
    return seenObjects === objects && seenBytes === bytes;
  }, `${config.node.name} to say that the bucket has ${objects} objects with ${bytes} bytes`);
}

async function exportedQuota(config: NodeConfig): Promise<string | undefined> {
  const text = await (await fetch(`http://${config.listen.admin}/metrics`)).text();
  const series = `openlake_bucket_quota_bytes{bucket="${bucketLabel('photos', config)}"} `;
  return text
    .split('\n')
    .find((line) => line.startsWith(series))
    ?.slice(series.length);
}

async function put(client: S3Client, Key: string, bytes: number): Promise<void> {
  await client.send(new PutObjectCommand({ Bucket, Key, Body: Buffer.alloc(bytes, 7) }));
}

/** For good: the SDK tried once. */
function isRefused(error: unknown): boolean {
  const { name, $metadata } = error as S3ServiceException;
  assert.deepEqual([name, $metadata.httpStatusCode, $metadata.attempts], ['QuotaExceeded', 403, 1]);
  return true;
}

test('all interfaces report the same bucket usage, and no client exceeds the quota', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 2 });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const clients = nodes.map((node) => stack.adopt(node.client(), (client) => client.destroy()));
  const [first, second, third] = clients;
  const [one, two, three, last] = configs;
  assert.ok(first !== undefined && second !== undefined && third !== undefined);
  assert.ok(one !== undefined && two !== undefined && three !== undefined && last !== undefined);

  await first.send(new CreateBucketCommand({ Bucket }));
  await Promise.all(Array.from({ length: 20 }, (_, number) => put(clients[number % 4] ?? first, `k${number}`, 1000)));
  await second.send(new DeleteObjectCommand({ Bucket, Key: 'k0' }));
  await put(third, 'k1', 200_000);
  const { UploadId } = await first.send(new CreateMultipartUploadCommand({ Bucket, Key: 'film' }));
  await first.send(new UploadPartCommand({ Bucket, Key: 'film', UploadId, PartNumber: 1, Body: Buffer.alloc(5000) }));
  for (const config of configs) await uses(config, 19, 218_000);
  const noncurrent = { noncurrentVersions: 0, noncurrentVersionBytes: 0, olderVersions: 0, olderVersionBytes: 0 };
  const expected = { objects: 19, bytes: 218_000, ...noncurrent, uploadParts: 1, uploadBytes: 5000 };
  const view = {
    buckets: [{ name: Bucket, metricsLabel: bucketLabel(Bucket, one), ...expected, maxObjects: null, maxBytes: null }],
    missingSets: 0,
  };
  // Usage is cached, and the sample that has the objects may lack the part.
  await waitForValue(
    'the usage in the admin API',
    async () => await nodes[2]?.admin('/v1/buckets'),
    (seen) => isDeepStrictEqual(seen, view),
  );

  const limited = await command(two, Bucket, '--max-bytes', '0.3MB', '--max-objects', '21');
  assert.match(limited.stdout, /photos +19 .* 21 +293.0 KiB/, limited.stderr);
  await assert.rejects(put(third, 'large', 80_000), isRefused);
  await assert.rejects(
    first.send(new UploadPartCommand({ Bucket, Key: 'film', UploadId, PartNumber: 2, Body: Buffer.alloc(80_000) })),
    isRefused,
  );
  await put(third, 'fits', 70_000);
  // A scrape omits bucket metrics if reading the usage takes more than a second.
  await waitForValue(
    'only the first node to export the quota',
    () => Promise.all(configs.map(exportedQuota)),
    (quotas) => isDeepStrictEqual(quotas, ['300000', undefined, undefined, undefined]),
  );

  await nodes[3]?.end('SIGKILL');
  await uses(one, 20, 288_000);
  await first.send(new DeleteObjectCommand({ Bucket, Key: 'k1' }));
  await until(async () => {
    return await put(second, 'large', 80_000).then(
      () => true,
      () => false,
    );
  }, 'room after a delete');
  const restarted = stack.use(new NodeProcess(folder.path, last));
  await restarted.ready();
  await uses(last, 20, 168_000);

  const limitsAfter = async (...words: readonly string[]) => (await command(three, Bucket, '--json', ...words)).stdout;
  assert.match(await limitsAfter('--max-bytes', '300 kb'), /"maxBytes":300000/);
  assert.match(await limitsAfter('--max-objects', '50'), /"maxObjects":50,"maxBytes":300000/);
  assert.match(await limitsAfter('--max-bytes', 'none'), /"maxObjects":50,"maxBytes":null/);
  assert.match(await limitsAfter('--no-quota'), /"maxObjects":null,"maxBytes":null/);
  await put(first, 'huge', 500_000);
  const missing = await command(one, 'nothing-here');
  assert.deepEqual([missing.code, missing.stderr], [1, 'openlake bucket: bucket nothing-here does not exist\n']);
});

for (const [words, reason] of [
  [['photos', '--max-bytes', 'much'], /--max-bytes is 'much': expected a size/],
  [['photos', '--max-bytes', '1.000'], /--max-bytes is '1.000': expected a size/],
  [['photos', '--max-objects', ''], /--max-objects is '': expected a whole number/],
  [['photos', '--max-objects', '1.5'], /--max-objects is '1.5': expected a whole number/],
  [['--max-objects', '5'], /changing a quota requires a bucket name/],
  [['photos', '--no-quota', '--max-objects', '5'], /--no-quota cannot be combined/],
  [['photos', '--etag', 'sha1'], /--etag is 'sha1': expected md5, crc64 or default/],
  [['--etag', 'crc64'], /--etag requires a bucket name/],
  [['Photos'], /'Photos' is not a valid bucket name/],
  [['photos'], /no endpoint: expected --endpoint URL or AWS_ENDPOINT_URL/],
] as const) {
  test(`openlake bucket ${words.join(' ')}: reports the error`, async () => {
    const { code, stderr } = await runProgram(process.execPath, {
      args: [program, ...words],
      env: { AWS_ENDPOINT_URL: undefined } as never,
    });
    assert.equal(code, 2);
    assert.match(stderr, reason);
  });
}
