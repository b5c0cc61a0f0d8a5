/** A node that was down at cluster bootstrap joins later: its blank drives are backfilled, and do not count as replacements. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { HealView } from '../../../node/admin/schemas.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../../node/engine/node-process.ts';

const Bucket = 'late-node';

test('three nodes of four begin, the fourth comes when the cluster is in service', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  const last = configs.at(-1) as NodeConfig;
  await using nodes = new AsyncDisposableStack();
  const early = configs.slice(0, -1).map((config) => nodes.use(new NodeProcess(folder.path, config)));
  await Promise.all(early.map((node) => node.ready()));
  const [first, second] = early;
  assert.ok(first !== undefined && second !== undefined);
  const client = first.client();
  const bodies = Array.from({ length: 20 }, (_, number) => randomBytes(number * 10_000));
  await client.send(new CreateBucketCommand({ Bucket }));
  for (const [number, Body] of bodies.entries()) await client.send(new PutObjectCommand({ Bucket, Key: `${number}`, Body }));
  client.destroy();

  const drives = last.drives.map((drive) => ({ ...drive, adopt_blank: true }));
  const late = nodes.use(new NodeProcess(folder.path, { ...last, drives, cluster: { ...last.cluster, bootstrap: false } }));
  await late.ready();
  await until(async () => ((await late.admin('/v1/heal')) as HealView).fullyRedundant, 'the late drive is not whole');
  // Two of the early ones may go: the late drive has its shard of every object.
  await Promise.all([first.end('SIGKILL'), second.end('SIGKILL')]);
  const reader = late.client();
  for (const [number, body] of bodies.entries()) {
    const reply = await reader.send(new GetObjectCommand({ Bucket, Key: `${number}` }));
    assert.ok(body.equals((await reply.Body?.transformToByteArray()) ?? Buffer.alloc(0)), `object ${number}`);
  }
  reader.destroy();
});
