/**
 * A node whose device names change after a reboot: each drive is identified by its content, and a blank disk is used only for a drive that
 * is on none of the node's disks, listed or not.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { HealView, InfoView } from '../../node/admin/schemas.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../node/engine/node-process.ts';
import { deviceFolder } from './device-folder.ts';
import { run } from './torture.ts';

const DISK_BYTES = 160 * 2 ** 20;
const folder = temporaryFolder();
const object = { Bucket: 'disks', Key: 'object' };
const content = randomBytes(300_000);
const dev = deviceFolder(folder.path);
/** Four drives come first. */
const [BLANK, SECOND_BLANK, FOREIGN, COPY] = [4, 5, 6, 7];
const disks: string[] = [];
const nameOf = (number: number): string => `/dev/nvme${number}n1`;
const names = [0, 1, 2, 3].map(nameOf);
let config: NodeConfig;

/** Gives these disks names, in this order. Only the first four are listed. */
function name(order: readonly number[]): void {
  for (const number of disks.keys()) {
    const disk = disks[order[number] ?? -1];
    if (disk === undefined) rmSync(join(dev.path, `nvme${number}n1`), { force: true });
    else dev.add(`nvme${number}n1`, disk);
  }
}

/** The write requests that a disk has completed. */
function writesOf(disk: number): string | undefined {
  return readFileSync(`/sys/block/${basename(disks[disk] as string)}/stat`, 'utf8')
    .trim()
    .split(/\s+/)[4];
}

const drivesOf = async (node: NodeProcess): Promise<InfoView['drives']> => ((await node.admin('/v1/info')) as InfoView).drives;

/** Waits until the drives are healthy under these names. */
async function foundAt(node: NodeProcess, numbers: readonly number[]): Promise<void> {
  const isSo = async (): Promise<boolean> =>
    (await drivesOf(node)).every(({ path, state }, drive) => state === 'Healthy' && path === nameOf(numbers[drive] as number)) &&
    (await isWhole(node));
  await until(isSo, `the drives at ${numbers.join(', ')}\n${node.log}`);
  await readFrom(node);
}

async function readFrom(node: NodeProcess): Promise<void> {
  const client = node.client();
  const reply = await client.send(new GetObjectCommand(object));
  assert.ok(content.equals((await reply.Body?.transformToByteArray()) ?? Buffer.alloc(0)));
  client.destroy();
}

const isWhole = async (node: NodeProcess): Promise<boolean> => ((await node.admin('/v1/heal')) as HealView).fullyRedundant;

before(async () => {
  for (const number of [0, 1, 2, 3, BLANK, SECOND_BLANK, FOREIGN, COPY]) {
    const image = join(folder.path, `disk${number}`);
    writeFileSync(image, '');
    run('truncate', '--size', String(DISK_BYTES), image);
    if (number === FOREIGN) run('mkfs.ext4', '-q', image);
    disks.push(run('losetup', '--find', '--show', '--direct-io=on', image).trim());
  }
  name([0, 1, 2, 3]);
  const [first] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4, cores: 2 });
  config = { ...(first as NodeConfig), drives: names.map((device) => ({ device, mount_check: 'strict' as const, adopt_blank: true })) };
  const bootstrapping = new NodeProcess(folder.path, config, dev);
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
  dev.remove();
  folder[Symbol.dispose]();
});

test('a node finds its drives under whatever names they have', async () => {
  name([2, 0, 3, 1]);
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  await foundAt(node, [1, 3, 0, 2]);
  await node.end('SIGINT');
});

test('drives under unlisted names are found, and the disks that got their names are not written, also in a new cluster', async () => {
  name([BLANK, 1, FOREIGN, 3, 2, SECOND_BLANK, 0]);
  const writes = [BLANK, SECOND_BLANK, FOREIGN].map(writesOf);
  await using node = new NodeProcess(folder.path, { ...config, cluster: { ...config.cluster, bootstrap: true } }, dev);
  await node.ready();
  await foundAt(node, [6, 1, 4, 3]);
  assert.equal(((await node.admin('/v1/info')) as InfoView).spares, undefined, 'the names that they left are no spares');
  await node.end('SIGINT');
  assert.deepEqual([BLANK, SECOND_BLANK, FOREIGN].map(writesOf), writes);
});

test('of two unlisted copies of a drive none is used, until one is detached', async () => {
  run('dd', `if=${disks[0]}`, `of=${disks[COPY]}`, 'bs=1M', 'conv=sparse,fsync');
  name([BLANK, 1, 2, 3, COPY, 0]);
  const writes = [BLANK, COPY, 0].map(writesOf);
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  assert.match((await drivesOf(node))[0]?.reason ?? '', /nvme4n1 and \/dev\/nvme5n1 hold the same generation/);
  assert.deepEqual([BLANK, COPY, 0].map(writesOf), writes);
  rmSync(join(dev.path, 'nvme4n1'));
  await foundAt(node, [5, 1, 2, 3]);
  await node.end('SIGINT');
  assert.equal(writesOf(BLANK), writes[0]);
});

test('a blank disk that slid into the list takes the place of the missing drive alone', async () => {
  // The first disk is gone, the others moved up.
  name([1, 2, 3, 4]);
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  await readFrom(node);
  await until(() => isWhole(node), `the blank disk to be filled\n${node.log}`);
  await node.end('SIGINT');
  const generations = [1, 2, 3, 4].map((disk) => new DataView(readStart(disks[disk] as string)).getUint32(108, true));
  assert.deepEqual(generations, [1, 1, 1, 2], 'only the blank one is a replacement');
});

test('a successor under an unlisted name wins over the drive that it replaced', async () => {
  name([0, 1, 2, 3, BLANK]);
  const writes = writesOf(0);
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  await foundAt(node, [4, 1, 2, 3]);
  await node.end('SIGINT');
  assert.equal(writesOf(0), writes);
});

test('a blank disk replaces a lost drive only once it has a listed name, even that of a drive that is elsewhere', async () => {
  name([BLANK, -1, FOREIGN, 3, 1, SECOND_BLANK]);
  const writes = [SECOND_BLANK, FOREIGN].map(writesOf);
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  assert.match((await drivesOf(node))[2]?.reason ?? '', /ext4 filesystem/);
  assert.deepEqual([SECOND_BLANK, FOREIGN].map(writesOf), writes);
  renameSync(join(dev.path, 'nvme5n1'), join(dev.path, 'nvme1n1'));
  await foundAt(node, [0, 4, 1, 3]);
  await node.end('SIGINT');
  assert.equal(writesOf(FOREIGN), writes[1]);
});

function readStart(device: string): ArrayBuffer {
  const hex = run('od', '-An', '-v', '-tx1', '-N', '4096', device).replaceAll(/\s/g, '');
  return Uint8Array.from(Buffer.from(hex, 'hex')).buffer;
}
