/** Directories that replace Secrets in a local cluster: DIR/secrets/NAME, with a file for each key. */
import { existsSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import path from 'node:path';
import { readTextLossily } from '../../../node/text/text-file.ts';
import type { ObservedSecret } from '../../plan/snapshot.ts';
import { replaceFile } from '../directory/files.ts';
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

/** Stores the Secrets of a resource's file, so that a start without that file finds them. */
export function writeSecretFolders(paths: DataPaths, secrets: readonly ObservedSecret[] = []): void {
  for (const { name, data } of secrets) {
    const folder = paths.secret(name);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    for (const [key, text] of Object.entries(data)) replaceFile(path.join(folder, key), { text, mode: 0o600 });
    // An old session token would invalidate new keys. Other files may be the user's own, such as the key of a certificate.
    if (!('AWS_SESSION_TOKEN' in data)) rmSync(path.join(folder, 'AWS_SESSION_TOKEN'), { force: true });
  }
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
