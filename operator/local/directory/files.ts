/** Reads and writes small files of the data directory. They may be corrupt, because users edit and copy them. */
import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeSync } from 'node:fs';
import { messageOf } from '../../../node/text/message-of.ts';
import { readTextLossily } from '../../../node/text/text-file.ts';
import { LocalError } from '../local-error.ts';

/** The content of a file. `reason` says what is wrong with it, and never shows any of the content. */
export type Stored<Value> =
  { readonly kind: 'absent' } | { readonly kind: 'damaged'; readonly reason: string } | { readonly kind: 'ok'; readonly value: Value };

/** Writes a file atomically, by renaming a temporary file over it. */
export function replaceFile(file: string, content: { readonly text: string; readonly mode: number }): void {
  const temporary = `${file}.new`;
  const descriptor = openSync(temporary, 'w', content.mode);
  try {
    writeSync(descriptor, content.text);
    fsyncSync(descriptor);
    renameSync(temporary, file);
  } catch (error) {
    // On a full disk the temporary file would take up space.
    rmSync(temporary, { force: true });
    throw error;
  } finally {
    closeSync(descriptor);
  }
}

/** The text of a file; undefined if it does not exist. Throws LocalError if it can't be read. */
export function readIfPresent(file: string): string | undefined {
  try {
    return readTextLossily(file);
  } catch (error) {
    if (error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'ENOTDIR')) return undefined;
    throw new LocalError(`Cannot read ${file}: ${messageOf(error)}`);
  }
}

/** The JSON object in a file. */
export function readJsonFile(file: string): Stored<Readonly<Record<string, unknown>>> {
  const text = readIfPresent(file);
  if (text === undefined) return { kind: 'absent' };
  if (text.trim() === '') return { kind: 'damaged', reason: 'it is empty' };
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
      return { kind: 'ok', value: value as Readonly<Record<string, unknown>> };
    }
    return { kind: 'damaged', reason: 'it is not a JSON object' };
  } catch (error) {
    // The parser's message may quote the file, which may hold secrets.
    const place = /line \d+ column \d+/.exec(error instanceof Error ? error.message : '')?.[0];
    return { kind: 'damaged', reason: place === undefined ? 'it is invalid or truncated JSON' : `it is invalid JSON at ${place}` };
  }
}

/** How the content of a lost or damaged file is rebuilt, and the messages about it. */
export interface Rebuilding<Value> {
  readonly rebuild: () => Value | undefined;
  /** Message if it was rebuilt. */
  readonly rebuilt: string;
  /** Message if the file is damaged and nothing is left to rebuild it from. */
  readonly nothingLeft: string;
  readonly report: (line: string) => void;
}

/** The content of a file. If it is lost or damaged, it is rebuilt, and `report` gets a message; undefined if that is impossible. */
export function storedOrRebuilt<Value>(file: string, stored: Stored<Value>, otherwise: Rebuilding<Value>): Value | undefined {
  if (stored.kind === 'ok') return stored.value;
  const value = otherwise.rebuild();
  const what = stored.kind === 'absent' ? `${file} is lost` : `${file} is damaged: ${stored.reason}`;
  if (value !== undefined) otherwise.report(`${what}; ${otherwise.rebuilt}`);
  else if (stored.kind === 'damaged') otherwise.report(`${what}; ${otherwise.nothingLeft}`);
  return value;
}
