/**
 * Stores the last valid configuration with its certificates, as a fallback for a restart that finds an invalid one.
 *
 * It contains secrets and a private key, so only the node's own user may read it.
 */
import { existsSync } from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { readTextFile } from '../text/text-file.ts';
import type { NodeFiles } from './node-files.ts';
import { stateFile } from './state-file.ts';

/** A configuration, three files of certificates, and what JSON adds. */
const MAX_BYTES = 16 * 1024 * 1024;

export function lastGoodPath(configFile: string): string {
  return stateFile(configFile, 'last-good');
}

/** Undefined where there is none. Throws for one that cannot be read. */
export function readLastGood(configFile: string): NodeFiles | undefined {
  const place = lastGoodPath(configFile);
  if (!existsSync(place)) return undefined;
  const found: unknown = JSON.parse(readTextFile(place, { maximumBytes: MAX_BYTES, onlyFiles: true }));
  if (!isNodeFiles(found)) throw new Error(`${place} has unexpected content`);
  return found;
}

/** On failure it rejects and leaves no copy, because an older one might contain revoked credentials. Calls must not overlap. */
export async function keepLastGood(configFile: string, files: NodeFiles): Promise<void> {
  const place = lastGoodPath(configFile);
  const temporary = `${place}.new`;
  try {
    // A leftover file may be readable by others.
    await rm(temporary, { force: true });
    await writeFile(temporary, JSON.stringify(files), { mode: 0o600, flush: true });
    await rename(temporary, place);
  } catch (error) {
    await rm(place, { force: true });
    throw error;
  }
}

function isNodeFiles(value: unknown): value is NodeFiles {
  return typeof value === 'object' && value !== null && 'text' in value && typeof value.text === 'string' && 'named' in value;
}
