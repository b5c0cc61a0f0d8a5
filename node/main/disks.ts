/**
 * Looks at the folders of disks before the data plane opens them: which are there, whose they are, and which are mounts.
 *
 * The data plane judges each drive by itself. What a blank one means follows from the others, and from other hosts (host-cluster.ts).
 */
import { access, open, stat, statfs } from 'node:fs/promises';
import path from 'node:path';
import { within } from '../engine/clock.ts';
import { messageOf } from '../text/message-of.ts';

/** A device that hangs must not hold up the others. */
const PATIENCE_MS = 10_000;
/** Lies on the disks of the project that first had files like ours. Formatted beside its data, a disk would look empty and be half full. */
const OTHER_FORMAT = '.openlake.format.json';
/** Of a superblock: its magic and the cluster's id (docs/internals/on-disk-format.md). */
const MAGIC = 'OLDRIVE1';
const CLUSTER_AT = 20;
const CLUSTER_END = 36;

export type Disk =
  | { readonly kind: 'ours'; readonly cluster: string; readonly isMount: boolean; readonly filesystem: number }
  | { readonly kind: 'blank'; readonly isMount: boolean; readonly filesystem: number; readonly freeBytes: number }
  | { readonly kind: 'away'; readonly reason: string };

/** What lies in a folder; never throws. */
export async function lookAtDisk(folder: string): Promise<Disk> {
  const found = await within(PATIENCE_MS, look(folder)).catch((error: unknown): Disk => ({ kind: 'away', reason: messageOf(error) }));
  return found === 'timeout' ? { kind: 'away', reason: `${folder} does not answer` } : found;
}

async function look(folder: string): Promise<Disk> {
  const info = await stat(folder);
  if (!info.isDirectory()) return { kind: 'away', reason: `${folder} is no folder` };
  const isMount = info.dev !== (await stat(path.dirname(folder))).dev;
  const cluster = (await clusterOf(path.join(folder, 'superblock.0'))) ?? (await clusterOf(path.join(folder, 'superblock.1')));
  if (cluster !== undefined) return { kind: 'ours', cluster, isMount, filesystem: info.dev };
  const isOther = await access(path.join(folder, OTHER_FORMAT)).then(
    () => true,
    () => false,
  );
  if (isOther) {
    const advice = 'copy its objects over S3, and give this one an empty folder';
    return { kind: 'away', reason: `${folder} holds data in the format of another program (${OTHER_FORMAT}): ${advice}` };
  }
  const { bavail, bsize } = await statfs(folder);
  return { kind: 'blank', isMount, filesystem: info.dev, freeBytes: bavail * bsize };
}

async function clusterOf(file: string): Promise<string | undefined> {
  try {
    await using handle = await open(file, 'r');
    const { buffer, bytesRead } = await handle.read({ buffer: Buffer.alloc(CLUSTER_END), position: 0 });
    const isWhole = bytesRead === CLUSTER_END && buffer.toString('latin1', 0, MAGIC.length) === MAGIC;
    return isWhole ? buffer.toString('hex', CLUSTER_AT, CLUSTER_END) : undefined;
  } catch {
    return undefined;
  }
}
