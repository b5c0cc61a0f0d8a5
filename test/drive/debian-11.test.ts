/** A storage node on a real kernel of Debian 11 (5.10): it starts with io_uring, stores an object and reads it back. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { clientOf, clusterConfigs } from '../node/engine/node-process.ts';
import { bootServingNode } from './node-machine.ts';
import { scratchFolder } from './torture.ts';

test('a node serves on the kernel of Debian 11', async (context) => {
  const scratch = scratchFolder();
  context.after(scratch.remove);
  const [config] = await clusterConfigs(scratch.folder, { nodes: 1, drivesPerNode: 4, engine: 'auto', cores: 2 });
  assert.ok(config !== undefined);
  await using machine = await bootServingNode(scratch.folder, config, { kernel: 'kernel-debian-11' });
  assert.match(machine.said(), /^kernel 5\.10\./m);
  assert.match(machine.said(), /engine=uring reason="io_uring works here"/);
  const client = clientOf(config);
  const body = randomBytes(3_000_000);
  await client.send(new CreateBucketCommand({ Bucket: 'bucket' }));
  await client.send(new PutObjectCommand({ Bucket: 'bucket', Key: 'object', Body: body }));
  const { Body } = await client.send(new GetObjectCommand({ Bucket: 'bucket', Key: 'object' }));
  assert.ok(body.equals((await Body?.transformToByteArray()) ?? Buffer.alloc(0)));
});
