/**
 * The capacity limit of each drive of a local cluster: an equal share of the free space, because all drives are directories on one
 * filesystem.
 *
 * A drive without a limit assumes that it owns the filesystem and preallocates part of it; four drives would preallocate four times as
 * much.
 */
import { statfsSync, statSync } from 'node:fs';
import path from 'node:path';
import { LocalError } from '../local-error.ts';

const MEBIBYTE = 2 ** 20;
/** Space that stays free on the filesystem: 5% of it, and at least this much. */
const LEFT_BYTES = 1024 * MEBIBYTE;
const LEFT_SHARE = 20;
/** A smaller drive would have almost no room for data. */
const MIN_DRIVE_BYTES = 256 * MEBIBYTE;
/** What a new drive preallocates: two of its 64 files, and at least 19 segments of 4 MiB. */
const FIRST_SHARE = 32;
const MIN_FIRST_BYTES = 76 * MEBIBYTE;

export type DiskShare = { readonly driveBytes: number; readonly note: string };

/**
 * The share of each new drive in a data directory; undefined if all are on other disks. Throws LocalError if there is too little
 * space.
 */
export function shareDisk(root: string, folders: readonly string[]): DiskShare | undefined {
  const drives = folders.filter((folder) => isOnDiskOf(root, folder)).length;
  if (drives === 0) return undefined;
  const { bsize, blocks, bavail } = statfsSync(firstExisting(root));
  const freeBytes = bavail * bsize;
  const leftBytes = Math.max(LEFT_BYTES, (blocks * bsize) / LEFT_SHARE);
  const driveBytes = Math.floor((freeBytes - leftBytes) / drives / MEBIBYTE) * MEBIBYTE;
  if (driveBytes < MIN_DRIVE_BYTES) {
    const neededBytes = leftBytes + drives * MIN_DRIVE_BYTES;
    throw new LocalError(
      `Cannot start: the disk of ${root} has ${gigabytes(freeBytes)} free: expected at least ${gigabytes(neededBytes)} for ${drives} drives ` +
        `(${gigabytes(leftBytes)} of it are kept free); use a directory on another disk (--data) or fewer drives`,
    );
  }
  const firstBytes = drives * Math.max(driveBytes / FIRST_SHARE, MIN_FIRST_BYTES);
  const note = `of ${gigabytes(freeBytes)} of free disk space, ${drives} drives may use ${gigabytes(drives * driveBytes)} and preallocate ${gigabytes(firstBytes)}`;
  return { driveBytes, note };
}

/** Whether a drive's folder is on the same filesystem as the data directory. The user may have mounted a disk there. */
export function isOnDiskOf(root: string, folder: string): boolean {
  return statSync(firstExisting(folder)).dev === statSync(firstExisting(root)).dev;
}

/** The nearest parent that exists, as folders are created later. */
function firstExisting(folder: string): string {
  for (let current = folder; ; current = path.dirname(current)) {
    try {
      statfsSync(current);
      return current;
    } catch (error) {
      if (path.dirname(current) === current) throw error;
    }
  }
}

function gigabytes(bytes: number): string {
  return `${(bytes / 1e9).toFixed(1)} GB`;
}
