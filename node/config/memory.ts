/** The memory budget that follows from the size of a node's drives. It is the default on hosts, and a recommendation elsewhere. */

import { readFileSync, statfsSync, statSync } from 'node:fs';
import { DEFAULT_MEMORY_BYTES } from './defaults.ts';
import type { DriveConfig } from './schema.ts';

const GIB = 1024 ** 3;

/** Whatever its drives, a host gives this fraction of its memory, up to the limit. */
const BASE_SHARE = 1 / 32;
const BASE_LIMIT_BYTES = 4 * GIB;

/** Each GiB of the budget serves this much capacity: the index of a 30 TB drive is then at full speed up to 140 million keys. */
const DRIVE_BYTES_PER_GIB = 8e12;

/** Large drives get no more than this fraction of the host's memory. The rest is for jobs, and an index with less only reads more. */
const DRIVES_SHARE = 1 / 8;

/** The unit of a block device's size in sysfs, whatever its sector size. */
const SECTOR_BYTES = 512;

/** Drives are measured once. Otherwise a reload after a drive failure would see a changed budget, which needs a restart. */
const measured = new Map<string, number>();

/** The default budget of a host with this much memory and drive capacity. */
export function defaultMemoryBytes(hostBytes: number, driveBytes: number): number {
  const base = Math.min(BASE_LIMIT_BYTES, Math.max(DEFAULT_MEMORY_BYTES, Math.floor(hostBytes * BASE_SHARE)));
  return Math.max(base, Math.min(budgetFor(driveBytes), Math.floor((hostBytes * DRIVES_SHARE) / GIB) * GIB));
}

/** The budget that these drives call for. A spare does not count, because it takes the place of another drive. */
export function recommendedMemoryBytes(drives: readonly DriveConfig[]): number {
  const active = drives.filter(({ spare }) => spare !== true);
  const limitedBytes = active.reduce((sum, { capacity_bytes = 0 }) => sum + capacity_bytes, 0);
  const unlimited = active.flatMap(({ path, device, capacity_bytes }) => (capacity_bytes ? [] : [path ?? device ?? '']));
  return budgetFor(limitedBytes + driveBytesOf(unlimited));
}

/** In whole GiB. */
function budgetFor(driveBytes: number): number {
  return Math.floor(driveBytes / DRIVE_BYTES_PER_GIB) * GIB;
}

/** The total size of these directories' filesystems and block devices. Each counts once, and a missing one as empty. */
export function driveBytesOf(places: readonly string[]): number {
  const name = places.join('\0');
  const bytes = measured.get(name) ?? [...new Map(places.map(measure)).values()].reduce((sum, size) => sum + size, 0);
  measured.set(name, bytes);
  return bytes;
}

/** `MAJOR:MINOR` of a Linux `dev_t`, whose major has 12 bits and whose minor has 20. */
export function deviceNumber(device: number): string {
  return `${(device >>> 8) & 0xfff}:${(device & 0xff) | ((device >>> 12) & 0xfff00)}`;
}

function measure(place: string): readonly [device: number, bytes: number] {
  try {
    const found = statSync(place);
    if (found.isBlockDevice()) {
      // By number: in a pod, the device is mounted at its configured path, which does not lead to its kernel name.
      const sectors = readFileSync(`/sys/dev/block/${deviceNumber(found.rdev)}/size`, 'utf8');
      return [found.rdev, Number(sectors) * SECTOR_BYTES];
    }
    const { blocks, bsize } = statfsSync(place);
    return [found.dev, blocks * bsize];
  } catch {
    // Opening the drive reports the cause.
    return [-1, 0];
  }
}
