/** Directories that replace Secrets in a local cluster: DIR/secrets/NAME, with a file for each key. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { readTextLossily } from '../../../node/text/text-file.ts';
import type { ObservedSecret } from '../../plan/snapshot.ts';
import type { DataPaths } from '../directory/paths.ts';

/** The size limit of a Secret. */
const MAX_BYTES = 1024 * 1024;

/** The files that exist. */
export function readSecretFolders(paths: DataPaths, names: readonly string[]): ObservedSecret[] {
  return names.flatMap((name) => {
    const data = readFolder(paths.secret(name));
    return data === undefined ? [] : [{ name, labels: {}, data }];
  });
}

/** Describes their location, for error messages. */
export function describeFolders(paths: DataPaths, names: readonly string[]): string {
  const folders = names.map((name) => `${name} is the directory ${paths.secret(name)}`).join(', ');
  return `On this machine Secret ${folders}, with one file for each key`;
}

/** The files in a folder, by name; undefined if it does not exist. */
function readFolder(folder: string): Record<string, string> | undefined {
  if (!existsSync(folder)) return undefined;
  const files = readNames(folder).filter((name) => statSync(path.join(folder, name), { throwIfNoEntry: false })?.isFile() === true);
  return Object.fromEntries(files.map((name) => [name, readIfReadable(path.join(folder, name)) ?? '']));
}

function readNames(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

function readIfReadable(file: string): string | undefined {
  try {
    return readTextLossily(file, { maximumBytes: MAX_BYTES, onlyFiles: true });
  } catch {
    return undefined;
  }
}
