/** Files that a configuration names, such as certificates: read once, so that whoever judges and whoever uses them see the same. */
import { messageOf } from '../text/message-of.ts';
import { readTextLossily } from '../text/text-file.ts';

/** What was found at a path. */
export type NamedFile = { readonly text: string } | { readonly problem: string };
export type NamedFiles = Readonly<Record<string, NamedFile>>;

/** Many times the longest chain, or all authorities of an operating system. */
const MAXIMUM_BYTES = 1024 * 1024;

export function readNamedFiles(paths: readonly string[]): NamedFiles {
  return Object.fromEntries(paths.map((file) => [file, readNamedFile(file)]));
}

function readNamedFile(file: string): NamedFile {
  try {
    return { text: readTextLossily(file, { maximumBytes: MAXIMUM_BYTES, onlyFiles: true }) };
  } catch (error) {
    return { problem: messageOf(error) };
  }
}

/** The paths that stand under these keys of a table, which may be anything still. */
export function pathsIn(table: unknown, keys: readonly string[]): readonly string[] {
  if (typeof table !== 'object' || table === null) return [];
  return keys.map((key) => (table as Readonly<Record<string, unknown>>)[key]).filter((file) => typeof file === 'string');
}
