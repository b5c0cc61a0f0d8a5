/** Lifecycle rules on real nodes: expired data is deleted automatically, also after the deleting node was killed; the rest is retained. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CreateBucketCommand,
  GetBucketLifecycleConfigurationCommand,
  type LifecycleRule,
  ListObjectsV2Command,
  PutBucketLifecycleConfigurationCommand,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { LifecycleView } from '../../../node/admin/schemas.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../../node/engine/node-process.ts';

const Bucket = 'training';
/** A date in the past expires objects without a wait of days. */
const Rules: LifecycleRule[] = [
  { ID: 'scratch', Status: 'Enabled', Filter: { Prefix: 'runs/' }, Expiration: { Date: new Date('2020-01-01T00:00:00Z') } },
];

async function fill(client: S3Client): Promise<void> {
  for (const Key of ['runs/1', 'runs/2', 'kept/1']) await client.send(new PutObjectCommand({ Bucket, Key, Body: Key }));
}

async function keysOf(client: S3Client): Promise<readonly (string | undefined)[]> {
  const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket }));
  return Contents.map(({ Key }) => Key);
}

/** The completed passes that a node reports. */
async function ended(node: NodeProcess): Promise<LifecycleView['sets']> {
  const { sets } = (await node.admin('/v1/lifecycle')) as LifecycleView;
  return sets.filter(({ endedAt }) => endedAt !== null);
}

test('expired objects are deleted, by one node and then by another', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const [first, last] = [nodes[0], nodes[3]];
  assert.ok(first !== undefined && last !== undefined);
  const client = stack.adopt(last.client(), (one) => one.destroy());

  await client.send(new CreateBucketCommand({ Bucket }));
  await fill(client);
  await client.send(new PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }));
  assert.deepEqual((await client.send(new GetBucketLifecycleConfigurationCommand({ Bucket }))).Rules, Rules);
  await until(async () => (await keysOf(client)).length === 1, 'the objects are gone');
  assert.deepEqual(await keysOf(client), ['kept/1']);
  await until(async () => (await ended(first)).length === 1, 'the first node reports its pass');
  assert.deepEqual(
    (await ended(first)).map(({ objects, failed, reason }) => [objects, failed, reason]),
    [[2, 0, '']],
  );
  await until(async () => first.log.includes('removed 2 objects'), 'the pass in the log');

  // Before the kill: the next leader may start its only pass of the day at once, and would miss later objects.
  await fill(client);
  await first.end('SIGKILL');
  await until(async () => (await keysOf(client)).length === 1, 'another node removes objects');
  assert.deepEqual(await keysOf(client), ['kept/1']);
});
