/**
 * Who wrote each protected setting of a namespace's bucket. It is a setting itself, with one line `SETTING AUTHOR` for each. A setting without
 * a line was written by a node that recorded no authors.
 */
import { EngineError } from '../../engine/errors.ts';
import type { Primitives } from '../../engine/primitives.ts';
import { verbatimLines } from '../../text/lines.ts';
import { S3Error } from '../errors.ts';
import { writeIfUnchanged } from '../settings/setting.ts';

/** The setting whose text is the name of the bucket's namespace. */
export const NAMESPACE_SETTING = 'namespace';
export const AUTHORS_SETTING = 'setting-authors';
/** Each attempt fails only because another change was made. */
export const ATTEMPTS = 10;

export type Author = 'administrator' | 'namespace';
export type Authors = ReadonlyMap<string, Author>;

function parseAuthors(text = ''): Authors {
  const lines = text.split('\n').filter((line) => line !== '');
  return new Map(lines.map((line) => [line.split(' ')[0] ?? '', line.endsWith(' namespace') ? 'namespace' : 'administrator']));
}

export async function readAuthors(bucket: string, primitives: Primitives): Promise<Authors> {
  return parseAuthors((await primitives.readBucketSettings(bucket, AUTHORS_SETTING))?.text);
}

/** Records the authors that `decide` returns. It runs again if another request changed them meanwhile, and may throw. */
export async function recordAuthors(
  bucket: string,
  primitives: Primitives,
  decide: (authors: Authors) => Authors | Promise<Authors>,
): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const found = await primitives.readBucketSettings(bucket, AUTHORS_SETTING);
    const before = parseAuthors(found?.text);
    const after = new Map([...before, ...(await decide(before))]);
    const text = verbatimLines.encode(...after);
    if (text === (found?.text ?? '')) return;
    if (await writeIfUnchanged(bucket, primitives, { setting: AUTHORS_SETTING, found, text })) return;
  }
  throw concurrentChange();
}

/**
 * Runs an administrator's write of a restriction. Between the record of the author and that write the setting may still restrict nothing, so
 * the namespace can claim it. The record is therefore checked afterwards, and written again so that a claim in flight fails.
 */
export async function writeAsAdministrator(
  bucket: string,
  primitives: Primitives,
  { setting, write }: { readonly setting: string; readonly write: () => Promise<void> },
): Promise<void> {
  const record = (): Promise<void> => recordAuthors(bucket, primitives, () => new Map([[setting, 'administrator']]));
  await record();
  await write();
  try {
    for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
      const found = await primitives.readBucketSettings(bucket, AUTHORS_SETTING);
      if (found === undefined || parseAuthors(found.text).get(setting) !== 'administrator') {
        await record();
        await write();
      } else if (await writeIfUnchanged(bucket, primitives, { setting: AUTHORS_SETTING, found, text: found.text })) return;
    }
  } catch (error) {
    if (error instanceof EngineError ? error.code !== 'ServiceUnavailable' : !(error instanceof S3Error)) throw error;
  }
  throw new S3Error('ServiceUnavailable', 'The outcome is unknown: the namespace may be able to change this setting. Repeat the request.');
}

export function concurrentChange(): S3Error {
  return new S3Error('OperationAborted', 'Other requests are changing the settings of this bucket. Nothing was changed; try again.');
}
