/** Offline tools for a drive. They need no running engine; the drive's lock rejects them while it is in use. */

import type { DriveInspection, DrivePlace, DriveRebuilt, DriveVerification } from './addon.ts';
import { loadAddon } from './addon.ts';

/** Identifies the content of a directory or device, even while it is in use. Rejects if it cannot be read. */
export async function identifyPlace(path: string): Promise<DrivePlace> {
  return loadAddon().identifyPlace(path);
}

/** Restores overwritten superblocks; resolves with what was wrong, if anything. Rejects if none is left, or if the drive is in use. */
export async function repairPlace(path: string): Promise<string | undefined> {
  return (await loadAddon().repairPlace(path)) ?? undefined;
}

/** Erases a path and resolves with what was there. Rejects if it is in use, or is a drive whose ID is not `confirmed`. */
export async function wipePlace(path: string, confirmed: string | undefined): Promise<DrivePlace> {
  return loadAddon().wipePlace(path, confirmed);
}

/** What is on the drive in the directory `path`. Rejects when there is none there, or a process holds it. */
export async function inspectDrive(path: string): Promise<DriveInspection> {
  return loadAddon().inspectDrive(path);
}

/** The bytes of a drive's layout record; undefined if it has none. Rejects like inspectDrive. */
export async function readDriveLayout(path: string): Promise<Uint8Array | undefined> {
  return (await loadAddon().readDriveLayout(path)) ?? undefined;
}

/** Cross-checks a drive's records, space allocation, accounting and index. Rejects like inspectDrive. */
export async function verifyDrive(path: string): Promise<DriveVerification> {
  return loadAddon().verifyDrive(path);
}

/** Rebuilds a drive's index from its log. Rejects as inspectDrive. */
export async function rebuildDriveIndex(path: string): Promise<DriveRebuilt> {
  return loadAddon().rebuildDriveIndex(path);
}

/** Schedules an index rebuild for the next start of the drive's node. Rejects like inspectDrive. */
export async function orderDriveRebuild(path: string): Promise<void> {
  return loadAddon().orderDriveRebuild(path);
}
