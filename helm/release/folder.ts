/** The output folder: its checksums, and how a new release replaces an earlier one. */
import { hash } from 'node:crypto';
import { accessSync, constants, cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { ReleaseError } from './workspace.ts';

const CHECKSUMS = 'SHA256SUMS';

export function sha256Of(file: string): string {
  return hash('sha256', readFileSync(file));
}

/** The paths of all files, relative to the folder. */
export function filesIn(folder: string): readonly string[] {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.map((entry) => relative(folder, join(entry.parentPath, entry.name)));
}

/** In the format of sha256sum. */
export function writeChecksums(folder: string): void {
  const names = filesIn(folder).filter((name) => name !== CHECKSUMS);
  const lines = names.toSorted().map((name) => `${sha256Of(join(folder, name))}  ${name}\n`);
  writeFileSync(join(folder, CHECKSUMS), lines.join(''));
}

/** Creates the folder. Throws unless it is writable, and empty or an earlier release, whose files it returns. */
export function claimFolder(out: string): readonly string[] {
  try {
    mkdirSync(out, { recursive: true });
    accessSync(out, constants.W_OK);
  } catch (error) {
    throw new ReleaseError(`--out is '${out}': expected a writable directory (${(error as Error).message})`);
  }
  const names = readdirSync(out);
  const listed = names.includes(CHECKSUMS) ? readFileSync(join(out, CHECKSUMS), 'utf8').split('\n') : [];
  const earlier = listed.map((line) => line.replace(/^\w+ +/, ''));
  if (names.length > 0 && !earlier.includes('push.sh')) {
    throw new ReleaseError(`--out is '${out}', which contains '${names[0]}': expected an empty directory or an earlier release`);
  }
  return filesIn(out).filter((name) => earlier.includes(name));
}

/** Files that the user added to an earlier release stay. */
export function replaceRelease(out: string, files: string): void {
  for (const name of claimFolder(out)) rmSync(join(out, name));
  // The checksums come first, so that an interrupted copy still counts as a release that may be replaced.
  for (const name of new Set([CHECKSUMS, ...filesIn(files)])) cpSync(join(files, name), join(out, name));
}
