/**
 * What a node reports about its drives' mounts before it stores data: a non-durable filesystem, overcommitted space, and drives that share
 * a disk. On real mounts: a tmpfs, and a disk with two partitions, the second of them mounted twice.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import type { InfoView } from '../../node/admin/schemas.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../node/engine/node-process.ts';
import { run } from './torture.ts';

const SECTOR_BYTES = 512;
/** The second is for two drives. */
const PARTITION_BYTES = [400 * 2 ** 20, 800 * 2 ** 20];
const CAPACITY_BYTES = 192 * 2 ** 20;
const folder = temporaryFolder();
/** What is to be undone, the last first. */
const undo: (() => void)[] = [];
let config: NodeConfig;
let device: string;

/** The node with its drives on their mounts, those in `trial` as plain folders. */
function startNode(trial: readonly number[] = []): NodeProcess {
  const drives = config.drives.map((drive, index) => ({
    ...drive,
    mount_check: trial.includes(index) ? ('directory' as const) : ('strict' as const),
    capacity_bytes: CAPACITY_BYTES,
  }));
  return new NodeProcess(folder.path, { ...config, drives });
}

function mount(place: string, ...words: readonly string[]): void {
  mkdirSync(place, { recursive: true });
  run('mount', ...words, place);
  undo.push(() => run('umount', place));
}

const thin = (place = ''): string => `${place} is on the sparse file ${path.join(folder.path, 'image')}, which can overcommit space`;

const driveOf = (index: number): string => config.drives[index]?.path as string;

before(async () => {
  [config] = (await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 })) as [NodeConfig];
  const image = path.join(folder.path, 'image');
  writeFileSync(image, '');
  truncateSync(
    image,
    PARTITION_BYTES.reduce((sum, bytes) => sum + bytes),
  );
  device = run('losetup', '--find', '--show', '--partscan', '--direct-io=on', image).trim();
  undo.push(() => run('losetup', '--detach', device));
  let sector = 0;
  for (const [index, bytes] of PARTITION_BYTES.entries()) {
    // Registered directly with the kernel, which then needs no partition table support.
    run('addpart', device, String(index + 1), String(sector), String(bytes / SECTOR_BYTES));
    sector += bytes / SECTOR_BYTES;
    run('mkfs.ext4', '-q', `${device}p${index + 1}`);
  }
  mount(driveOf(0), '-t', 'tmpfs', 'openlake-test');
  mount(driveOf(1), `${device}p1`);
  const shared = path.join(folder.path, 'shared');
  mount(shared, `${device}p2`);
  for (const index of [2, 3]) {
    const inside = path.join(shared, String(index));
    mkdirSync(inside);
    mount(driveOf(index), '--bind', inside);
  }
});
after(() => {
  for (const step of undo.toReversed()) step();
  folder[Symbol.dispose]();
});

test('a blank tmpfs becomes no drive that is meant to last: the refusal names what it is, what it should be and the way out', async () => {
  await using node = startNode();
  const says = new RegExp(`${driveOf(0)} is on tmpfs, .*xfs, ext4 or a raw device.*mountCheck`);
  await until(async () => says.test(node.log), `${says} in the log:\n${node.log}`);
  assert.deepEqual(readdirSync(driveOf(0)), [], 'something was left there');
});

test('an existing drive keeps serving, and problems of each mount are reported before the node joins', async () => {
  {
    await using trial = startNode([0]);
    await trial.ready();
    const client = trial.client();
    await client.send(new CreateBucketCommand({ Bucket: 'kept' }));
    client.destroy();
    await trial.end('SIGINT');
  }
  await using node = startNode();
  await node.ready();
  const { drives } = (await node.admin('/v1/info')) as InfoView;
  const [d0, d1, d2, d3] = config.drives.map((drive) => drive.path);
  const disk = path.basename(device);
  const onDisk = `${d1} and ${d2} and ${d3} share one disk (${disk}): they fail together`;
  const onFilesystem = `${d2} and ${d3} share one filesystem (${disk}): they fill up and fail together`;
  const expected = [
    [`${d0} is on tmpfs, which loses its data when the machine stops`],
    [thin(d1), onDisk],
    [thin(d2), onFilesystem, onDisk],
    [thin(d3), onFilesystem, onDisk],
  ];
  assert.deepEqual(
    drives.map(({ state, warnings = [] }, index) => [state, ...warnings.map((text, at) => text.slice(0, expected[index]?.[at]?.length))]),
    expected.map((texts) => ['Healthy', ...texts]),
  );
  const beforeJoining = node.log.slice(0, node.log.indexOf('joining the cluster'));
  for (const text of new Set(expected.flat())) assert.equal(beforeJoining.split(text).length, 2, `once: ${text}\n${node.log}`);
  await node.end('SIGINT');
});
