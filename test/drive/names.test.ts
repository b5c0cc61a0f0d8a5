/**
 * A node whose device names change after a reboot: each drive is identified by its content, and a blank disk is used only for a drive that
 * is on none of the node's disks.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { HealView } from '../../node/admin/schemas.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../node/engine/node-process.ts';
import { run } from './torture.ts';

const DISK_BYTES = 160 * 2 ** 20;
const folder = temporaryFolder();
const object = { Bucket: 'disks', Key: 'object' };
const content = randomBytes(300_000);
/** Four drives and a blank disk. */
const disks: string[] = [];
const names = [0, 1, 2, 3].map((number) => join(folder.path, `nvme${number}n1`));
let config: NodeConfig;

/** Lets the names lead to these disks, in this order. */
function name(order: readonly number[]): void {
  for (const [number, link] of names.entries()) {
    rmSync(link, { force: true });
    symlinkSync(disks[order[number] as number] as string, link);
  }
}

async function readFrom(node: NodeProcess): Promise<void> {
  const client = node.client();
  const reply = await client.send(new GetObjectCommand(object));
  assert.ok(content.equals((await reply.Body?.transformToByteArray()) ?? Buffer.alloc(0)));
  client.destroy();
}

const isWhole = async (node: NodeProcess): Promise<boolean> => ((await node.admin('/v1/heal')) as HealView).whole;

before(async () => {
  for (const number of [0, 1, 2, 3, 4]) {
    const image = join(folder.path, `disk${number}`);
    writeFileSync(image, '');
    run('truncate', '--size', String(DISK_BYTES), image);
    disks.push(run('losetup', '--find', '--show', '--direct-io=on', image).trim());
  }
  name([0, 1, 2, 3]);
  const [first] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4, cores: 2 });
  config = { ...(first as NodeConfig), drives: names.map((device) => ({ device, mount_check: 'strict' as const, adopt_blank: true })) };
  const bootstrapping = new NodeProcess(folder.path, config);
  await bootstrapping.ready();
  const client = bootstrapping.client();
  await client.send(new CreateBucketCommand({ Bucket: object.Bucket }));
  await client.send(new PutObjectCommand({ ...object, Body: content }));
  client.destroy();
  await bootstrapping.end('SIGINT');
  config = { ...config, cluster: { ...config.cluster, bootstrap: false } };
});
after(() => {
  for (const disk of disks) run('losetup', '--detach', disk);
  folder[Symbol.dispose]();
});

test('a node finds its drives under whatever names they have', async () => {
  name([2, 0, 3, 1]);
  await using node = new NodeProcess(folder.path, config);
  await node.ready();
  await readFrom(node);
  await until(() => isWhole(node), `all drives\n${node.log}`);
  const { drives } = (await node.admin('/v1/info')) as { readonly drives: readonly { readonly path: string; readonly state: string }[] };
  assert.deepEqual(
    drives.map(({ path, state }) => [path, state]),
    [1, 3, 0, 2].map((number) => [names[number], 'Healthy']),
  );
  await node.end('SIGINT');
});

test('a blank disk that slid into the list takes the place of the missing drive alone', async () => {
  // The first disk is gone, the others moved up.
  name([1, 2, 3, 4]);
  await using node = new NodeProcess(folder.path, config);
  await node.ready();
  await readFrom(node);
  await until(() => isWhole(node), `the blank disk to be filled\n${node.log}`);
  await node.end('SIGINT');
  const generations = [1, 2, 3, 4].map((disk) => new DataView(readStart(disks[disk] as string)).getUint32(108, true));
  assert.deepEqual(generations, [1, 1, 1, 2], 'only the blank one is a replacement');
});

function readStart(device: string): ArrayBuffer {
  const hex = run('od', '-An', '-v', '-tx1', '-N', '4096', device).replaceAll(/\s/g, '');
  return Uint8Array.from(Buffer.from(hex, 'hex')).buffer;
}
