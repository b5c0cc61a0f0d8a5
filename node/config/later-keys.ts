/**
 * The later keys: those that the operator writes although a node may not know them.
 *
 * A node rejects a configuration with an unknown key, and the operator may be newer than the nodes. So these keys are in a separate file.
 * A node applies those that it knows and reports the rest, so that the operator can show what is not in effect.
 */
import { createHash } from 'node:crypto';
import { isObject } from '../text/json.ts';
import { check } from './check.ts';
import { NodeConfigSchema } from './schema.ts';

/** Next to the shared part; no node can have this name. */
export const LATER_FILE = '_cluster.later.toml';

export type LaterKeys = {
  /** SHA-256 of the file's content. */
  readonly hash: string;
  /** Keys that this release does not know, or whose value it does not support. */
  readonly ignored: readonly string[];
};

type Table = Readonly<Record<string, unknown>>;
type Schema = { readonly properties?: Readonly<Record<string, object>> };

/** Empty if there is no such file. */
export function hashOfLaterKeys(text: string | undefined): string {
  return text === undefined ? '' : createHash('sha256').update(text).digest('hex');
}

/** Merges the known later keys over the document, and returns the names of the others. */
export function addLaterKeys(document: Table, later: Table): { readonly document: Table; readonly ignored: readonly string[] } {
  const merged: Record<string, unknown> = { ...document };
  const ignored: string[] = [];
  for (const [name, value] of Object.entries(later)) {
    const schema = propertyOf(NodeConfigSchema, name);
    if (isObject(value) && schema?.properties !== undefined) {
      const table: Record<string, unknown> = { ...(merged[name] as Table | undefined) };
      for (const [key, entry] of Object.entries(value)) {
        if (fits(propertyOf(schema, key), entry)) table[key] = entry;
        else ignored.push(`${name}.${key}`);
      }
      merged[name] = table;
    } else if (fits(schema, value)) merged[name] = value;
    else ignored.push(name);
  }
  return { document: merged, ignored };
}

function propertyOf({ properties = {} }: Schema, name: string): Schema | undefined {
  return Object.hasOwn(properties, name) ? properties[name] : undefined;
}

function fits(schema: object | undefined, value: unknown): boolean {
  return schema !== undefined && check(schema, value).problems.length === 0;
}
