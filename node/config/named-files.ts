/** Reads the files that a configuration references, such as certificates, exactly once, so that validation and use see the same content. */
import { messageOf } from '../text/message-of.ts';
import { readTextLossily } from '../text/text-file.ts';

/** What was found at a path. */
export type NamedFile = { readonly text: string } | { readonly problem: string };
export type NamedFiles = Readonly<Record<string, NamedFile>>;

/** Far more than the longest chain, or the CA bundle of an operating system. */
const MAX_BYTES = 1024 * 1024;

export function readNamedFiles(paths: readonly string[]): NamedFiles {
  return Object.fromEntries(paths.map((file) => [file, readNamedFile(file)]));
}

function readNamedFile(file: string): NamedFile {
  try {
    return { text: readTextLossily(file, { maximumBytes: MAX_BYTES, onlyFiles: true }) };
  } catch (error) {
    return { problem: messageOf(error) };
  }
}

/** The paths under these keys of a table that is not validated yet. */
export function pathsIn(table: unknown, keys: readonly string[]): readonly string[] {
  if (typeof table !== 'object' || table === null) return [];
  return keys.map((key) => (table as Readonly<Record<string, unknown>>)[key]).filter((file) => typeof file === 'string');
}
