/**
 * Who wrote each protected setting of a namespace's bucket. It is a setting itself, with one line `SETTING AUTHOR` for each. A setting without
 * a line was written by a node that recorded no authors.
 */
import { EngineError } from '../../engine/errors.ts';
import type { Condition, Primitives } from '../../engine/primitives.ts';
import { S3Error } from '../errors.ts';

/** The setting whose text is the name of the bucket's namespace. */
export const NAMESPACE_SETTING = 'namespace';
export const AUTHORS_SETTING = 'setting-authors';
/** Each attempt fails only because another change was made. */
const ATTEMPTS = 10;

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
    const text = [...after].map(([setting, author]) => `${setting} ${author}\n`).join('');
    if (text === (found?.text ?? '')) return;
    const unchanged: Condition = found === undefined ? { kind: 'absent' } : { kind: 'matches', etag: found.etag };
    try {
      await primitives.writeBucketSettings(bucket, AUTHORS_SETTING, text, unchanged);
      return;
    } catch (error) {
      const isLate = error instanceof EngineError && (error.code === 'PreconditionFailed' || error.code === 'ConditionalRequestConflict');
      if (!isLate) throw error;
    }
  }
  throw new S3Error('OperationAborted', 'Other requests keep changing the settings of this bucket. Nothing was changed; try again.');
}
