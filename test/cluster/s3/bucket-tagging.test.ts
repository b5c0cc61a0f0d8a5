/** Bucket tags put through one node are immediately visible on all others, also while a node is down, and on that node after it returns. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CreateBucketCommand,
  DeleteBucketCommand,
  DeleteBucketTaggingCommand,
  GetBucketTaggingCommand,
  PutBucketTaggingCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';

const Bucket = 'tagged';

async function put(client: S3Client, value: string): Promise<void> {
  await client.send(new PutBucketTaggingCommand({ Bucket, Tagging: { TagSet: [{ Key: 'written by', Value: value }] } }));
}

/** The tag's value, or the error code if there is none. */
async function get(client: S3Client): Promise<string | undefined> {
  try {
    const { TagSet } = await client.send(new GetBucketTaggingCommand({ Bucket }));
    return TagSet?.[0]?.Value;
  } catch (error) {
    return (error as Error).name;
  }
}

async function allSay(value: string, asked: readonly S3Client[]): Promise<void> {
  assert.deepEqual(await Promise.all(asked.map(get)), Array(asked.length).fill(value));
}

test('tags put through one node are read through all others, also after a node was killed', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const clients = nodes.map((node) => stack.adopt(node.client(), (client) => client.destroy()));
  const [first, second, third, last] = clients;
  assert.ok(first !== undefined && second !== undefined && third !== undefined && last !== undefined);

  await first.send(new CreateBucketCommand({ Bucket }));
  await allSay('NoSuchTagSet', clients);
  for (const [index, client] of clients.entries()) {
    await put(client, `node ${index}`);
    await allSay(`node ${index}`, clients);
  }

  await nodes[3]?.end('SIGKILL');
  const alive = [first, second, third];
  await allSay('node 3', alive);
  await put(second, 'while one is dead');
  await allSay('while one is dead', alive);
  const restarted = stack.use(new NodeProcess(folder.path, configs[3] as (typeof configs)[number]));
  await restarted.ready();
  await allSay('while one is dead', clients);

  await last.send(new DeleteBucketTaggingCommand({ Bucket }));
  await allSay('NoSuchTagSet', clients);
  await put(last, 'gone with the bucket');
  await third.send(new DeleteBucketCommand({ Bucket }));
  await allSay('NoSuchBucket', clients);
  await second.send(new CreateBucketCommand({ Bucket }));
  await allSay('NoSuchTagSet', clients);
});
