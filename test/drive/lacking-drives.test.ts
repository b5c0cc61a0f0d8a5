/**
 * Disks that are busy, unavailable, removed and replaced while their node runs: the node brings each into service automatically, and uses
 * blank ones only to replace a lost drive.
 */
import assert from 'node:assert/strict';
import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  constants,
  mkdirSync,
  openSync,
  readdirSync,
  rmSync,
  statfsSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { HealView, InfoView } from '../../node/admin/schemas.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../node/engine/node-process.ts';
import { deviceFolder } from './device-folder.ts';
import { run } from './torture.ts';

const program = join(import.meta.dirname, '../../operator/cli/main.ts');
const DISK_BYTES = 160 * 2 ** 20;
/** The disk that will fail: its image is on a filesystem that can be filled. */
const FAILING = 2;
const MOUNTED = 3;
const folder = temporaryFolder();
const dev = deviceFolder(folder.path);
const Bucket = 'disks';
const stored = new Map<string, Buffer>();
const small = join(folder.path, 'small');
const mounted = join(folder.path, 'mounted');
const disks: string[] = [];
const names = [0, 1, 2].map((number) => join(folder.path, `nvme${number}n1`));
let config: NodeConfig;

function makeDisk(image: string): string {
  writeFileSync(image, '');
  truncateSync(image, DISK_BYTES);
  const disk = run('losetup', '--find', '--show', image).trim();
  disks.push(disk);
  return disk;
}

/** Lets a name lead to a disk, or to nothing. */
function name(number: number, disk: string | undefined): void {
  rmSync(names[number] as string, { force: true });
  if (disk !== undefined) symlinkSync(dev.hidden(disk), names[number] as string);
}

async function put(node: NodeProcess, Key: string, bytes = 300_000): Promise<void> {
  const client = node.client();
  const Body = randomBytes(bytes);
  await client.send(new PutObjectCommand({ Bucket, Key, Body }));
  stored.set(Key, Body);
  client.destroy();
}

async function readAll(node: NodeProcess): Promise<void> {
  const client = node.client();
  for (const [Key, bytes] of stored) {
    const reply = await client.send(new GetObjectCommand({ Bucket, Key }));
    assert.ok(bytes.equals((await reply.Body?.transformToByteArray()) ?? Buffer.alloc(0)), `${Key}: other bytes came back`);
  }
  client.destroy();
}

const drivesOf = async (node: NodeProcess): Promise<InfoView['drives']> => ((await node.admin('/v1/info')) as InfoView).drives;

/** Waits until a drive is Failed for this reason. */
async function failed(node: NodeProcess, number: number, reason: RegExp): Promise<void> {
  const isSo = async (): Promise<boolean> => {
    const drive = (await drivesOf(node))[number];
    return drive?.state === 'Failed' && reason.test(drive.reason);
  };
  await until(isSo, `drive ${number} to fail by ${reason}\n${node.log}`);
}

/** Makes the failing disk refuse writes, until its drive takes none any more. */
async function failByWrites(node: NodeProcess): Promise<void> {
  // What the disk has no room for yet cannot be written any more; small objects go to the log, without which a drive cannot be.
  const { bavail, bsize } = statfsSync(small);
  writeFileSync(join(small, 'ballast'), Buffer.alloc(bavail * bsize));
  for (let number = 0; (await drivesOf(node))[FAILING]?.state !== 'Failed'; number += 1) await put(node, `failing/${number}`, 2_000);
}

/** Waits until all drives serve and lack nothing. */
async function whole(node: NodeProcess): Promise<void> {
  const isSo = async (): Promise<boolean> =>
    (await drivesOf(node)).every(({ state }) => state === 'Healthy') && ((await node.admin('/v1/heal')) as HealView).fullyRedundant;
  await until(isSo, `all drives to be whole\n${node.log}`);
}

/** How often the drive of each place was replaced, from 1. */
function generations(): readonly number[] {
  return [...names, join(mounted, 'superblock.0')].map((place) => {
    const superblock = Buffer.from(run('od', '-An', '-v', '-tx1', '-N', '4096', place).replaceAll(/\s/g, ''), 'hex');
    return superblock.readUInt32LE(108);
  });
}

before(async () => {
  for (const place of [small, mounted]) mkdirSync(place);
  run('mount', '-t', 'tmpfs', '-o', `size=${DISK_BYTES}`, 'openlake-test', small);
  run('mount', '-t', 'tmpfs', '-o', 'size=1500m', 'openlake-test', mounted);
  for (const number of names.keys()) makeDisk(join(number === FAILING ? small : folder.path, `disk${number}`));
  for (const number of [0, FAILING]) name(number, disks[number]);
  const [first] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4, cores: 2 });
  const devices = names.map((device) => ({ device, mount_check: 'strict' as const, adopt_blank: true }));
  const directory = { path: mounted, mount_check: 'directory' as const, adopt_blank: true, capacity_bytes: 2 ** 30 };
  config = { ...(first as NodeConfig), drives: [...devices, directory] };
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  const client = node.client();
  await client.send(new CreateBucketCommand({ Bucket }));
  client.destroy();
  await put(node, 'first');
  // A new cluster has room for a disk that comes late.
  name(1, disks[1]);
  await whole(node);
  await node.end('SIGINT');
  assert.deepEqual(generations(), [1, 1, 1, 1]);
  config = { ...config, cluster: { ...config.cluster, bootstrap: false } };
});
after(() => {
  for (const disk of disks) run('losetup', '--detach', disk);
  dev.remove();
  folder[Symbol.dispose]();
});

test('drives that were busy or unavailable when their node started join once they are available', async () => {
  const holder = openSync(disks[0] as string, constants.O_RDWR | constants.O_EXCL);
  name(1, undefined);
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  await failed(node, 0, /in use/);
  await failed(node, 1, /does not exist/);
  closeSync(holder);
  name(1, disks[1]);
  await whole(node);
  await put(node, 'second');
  await readAll(node);
  await node.end('SIGINT');
  assert.deepEqual(generations(), [1, 1, 1, 1], 'none was replaced');
});

test('a disk that fails is replaced while its node runs', async () => {
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  await whole(node);
  await failByWrites(node);
  await readAll(node);
  name(FAILING, makeDisk(join(folder.path, 'replacement')));
  await whole(node);
  await readAll(node);
  await node.end('SIGINT');
  assert.deepEqual(generations(), [1, 1, 2, 1]);
});

test('a mount that is gone is no blank disk, and a fresh filesystem in its place is one', async () => {
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  await whole(node);
  run('umount', '--lazy', mounted);
  await failed(node, MOUNTED, /is no longer mounted at /);
  await put(node, 'unmounted');
  assert.deepEqual(readdirSync(mounted), []);
  run('mount', '-t', 'tmpfs', '-o', 'size=1500m', 'openlake-test', mounted);
  await whole(node);
  await readAll(node);
  await node.end('SIGINT');
  assert.deepEqual(generations(), [1, 1, 2, 2]);
});

test('the disk of a drive that was replaced while it was unavailable is wiped and used again while its node runs', async () => {
  rmSync(join(small, 'ballast'));
  name(FAILING, disks[FAILING]);
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  await failed(node, FAILING, /is out of service/);
  const wipe = (...words: readonly string[]): SpawnSyncReturns<string> =>
    spawnSync(process.execPath, [program, 'drive', 'wipe', names[FAILING] as string, ...words], { encoding: 'utf8' });
  const [, id = ''] = /--confirm ([0-9a-f]{32})/.exec(wipe().stderr) ?? [];
  const wiped = wipe('--confirm', id);
  assert.equal(wiped.status, 0, wiped.stderr);
  await whole(node);
  await readAll(node);
  await node.end('SIGINT');
  assert.deepEqual(generations(), [1, 1, 3, 2]);
});

test('a drive that failed serves again once its disk takes writes', async () => {
  await using node = new NodeProcess(folder.path, config, dev);
  await node.ready();
  await whole(node);
  await failByWrites(node);
  await put(node, 'missed');
  rmSync(join(small, 'ballast'));
  await whole(node);
  await readAll(node);
  await node.end('SIGINT');
  assert.deepEqual(generations(), [1, 1, 3, 2], 'it is the same drive');
});
