/**
 * Server access logs are delivered to the target bucket: after the flush interval by a node that buffers for a second, and at shutdown by
 * one that buffers for an hour.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CreateBucketCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutBucketLoggingCommand,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../../node/engine/node-process.ts';

const GATHERS_SECONDS = [1, 3600, 1, 1];

/** Operation, key and status of each line that was delivered. */
async function readLog(client: S3Client): Promise<readonly string[]> {
  const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket: 'logs', Prefix: 'of/data/' }));
  const texts = Contents.map(async ({ Key }) => {
    const { Body } = await client.send(new GetObjectCommand({ Bucket: 'logs', Key }));
    return (await Body?.transformToString()) ?? '';
  });
  const lines = (await Promise.all(texts)).join('').split('\n');
  return lines.flatMap((line) => {
    const [, operation, key, status] = / ((?:REST|BATCH)\.\S+) (\S+) (?:-|"[^"]*") (\d+) /.exec(line) ?? [];
    return operation === undefined ? [] : [`${operation} ${key} ${status}`];
  });
}

test('lines are delivered when they have waited, and when their node stops', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const withLog = configs.map((config, index) => ({ ...config, log: { ...config.log, delivery_seconds: GATHERS_SECONDS[index] ?? 1 } }));
  const nodes = withLog.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const [quick, slow] = nodes.map((node) => stack.adopt(node.client(), (client) => client.destroy()));
  assert.ok(quick !== undefined && slow !== undefined);
  for (const Bucket of ['data', 'logs']) await quick.send(new CreateBucketCommand({ Bucket }));
  const LoggingEnabled = { TargetBucket: 'logs', TargetPrefix: 'of/data/' };
  await quick.send(new PutBucketLoggingCommand({ Bucket: 'data', BucketLoggingStatus: { LoggingEnabled } }));

  await quick.send(new PutObjectCommand({ Bucket: 'data', Key: 'by the quick', Body: 'a' }));
  await slow.send(new PutObjectCommand({ Bucket: 'data', Key: 'by the slow', Body: 'b' }));
  const Objects = [{ Key: 'by the quick' }, { Key: 'none' }];
  await slow.send(new DeleteObjectsCommand({ Bucket: 'data', Delete: { Objects, Quiet: true } }));
  await until(async () => (await readLog(quick)).includes('REST.PUT.OBJECT by%20the%20quick 200'), 'a line was delivered');
  const early = await readLog(quick);
  assert.ok(early.includes('REST.PUT.LOGGING_STATUS - 200') && !early.some((line) => line.includes('slow')), early.join('\n'));

  assert.equal(await nodes[1]?.end('SIGTERM'), 0);
  const late = (await readLog(quick)).filter((line) => !early.includes(line));
  const expected = [
    'BATCH.DELETE.OBJECT by%20the%20quick 204',
    'BATCH.DELETE.OBJECT none 204',
    'REST.POST.MULTI_OBJECT_DELETE - 200',
    'REST.PUT.OBJECT by%20the%20slow 200',
  ];
  assert.deepEqual(late.toSorted(), expected);
});
