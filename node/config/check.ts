/**
 * Validates a value against a schema, fills in defaults, and reports all problems at once.
 *
 * The messages of a generic validator name schema keywords. Users need the field, the value and the expectation instead, and a suggestion
 * for a misspelled key. This validator supports only the keywords that our schemas use. TypeBox's would add 8 % to the start of a command
 * (docs/internals/decisions/0001).
 *
 * Messages end up in logs, and files hold secrets. So a value is shown only if the schema knows its key and marks nothing in it as
 * `sensitive`: a value under a misspelled key, or in place of a table, may be anything.
 */

import { isIP } from 'node:net';
import { readDuration } from '../text/duration.ts';
import { findPasted } from '../text/pasted.ts';
import { readSize } from '../text/size.ts';
import { expectedKey, shownKey } from './nearest-key.ts';

/** One validation error: the field, the value found (undefined: missing), and the expectation. */
export type Problem = { readonly path: string; readonly value: unknown; readonly expected: string };

/** The description that replaces a redacted value in a message. */
export class Unshown {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

const UNKNOWN_KEY = new Unshown(' is an unknown key');

export const isUnknownKey = ({ value }: Problem): boolean => value === UNKNOWN_KEY;

/** A longer list helps no user, and a file crafted to have a million problems must not take long. */
const MAX_PROBLEMS = 100;

/** The part of JSON Schema that the walk understands, plus `expected`, `sensitive` (see above) and `unit`. */
type Schema = {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: boolean | Schema;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly maxProperties?: number;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
  readonly format?: string;
  readonly default?: unknown;
  readonly expected?: string;
  readonly sensitive?: boolean;
  /** Of an integer that may also be written as a string with a unit: "2TiB", "30s". */
  readonly unit?: keyof typeof UNITS;
};

const UNITS = {
  bytes: { read: readSize, example: '"2TiB"' },
  ms: { read: readDuration, example: '"30s"' },
  seconds: { read: (text: string) => (readDuration(text) ?? Number.NaN) / 1000, example: '"5m"' },
} as const;

/**
 * Checks `value` against `schema` (JSON Schema as TypeBox builds it).
 *
 * Returns a copy with defaults filled in, and every problem found; the copy is only to be used when there is none.
 */
export function check(schema: object, value: unknown): { readonly value: unknown; readonly problems: Problem[] } {
  const problems: Problem[] = [];
  return { value: walk(schema as Schema, value, { path: '', problems, root: schema as Schema }), problems };
}

/** A problem as one line: `limits.head_timeout_ms = "x": expected an integer from 100 to 3600000`. */
export function describeProblem(problem: Problem): string {
  const { value } = problem;
  const shown = value === undefined ? ' is missing' : value instanceof Unshown ? value.text : ` = ${show(value)}`;
  return `${problem.path === '' ? 'the whole file' : problem.path}${shown}: expected ${problem.expected}`;
}

type Place = { readonly path: string; readonly problems: Problem[]; readonly root: Schema };

function walk(schema: Schema, given: unknown, place: Place): unknown {
  if (place.problems.length >= MAX_PROBLEMS) return given;
  const value = given === undefined ? structuredClone(schema.default) : given;
  if (schema.anyOf !== undefined) return walkAny(schema, value, place);
  switch (schema.type) {
    case 'object':
      return walkObject(schema, value, place);
    case 'array':
      return walkArray(schema, value, place);
    default: {
      const leaf = schema.unit !== undefined && typeof value === 'string' ? UNITS[schema.unit].read(value) : value;
      if (!leafFits(schema, leaf)) fail(schema, value, place);
      return leaf ?? value;
    }
  }
}

function walkAny(schema: Schema, value: unknown, place: Place): unknown {
  for (const option of schema.anyOf ?? []) {
    const trial: Problem[] = [];
    const result = walk(option, value, { ...place, problems: trial });
    if (trial.length === 0) return result;
  }
  fail(schema, value, place);
  return value;
}

function walkObject(schema: Schema, value: unknown, place: Place): unknown {
  const properties = schema.properties ?? {};
  // A table of which every key has a default may be left out altogether.
  const given = value === undefined ? {} : value;
  if (!isTable(given)) {
    fail(schema, given, place);
    return value;
  }
  const result: Record<string, unknown> = {};
  const required = new Set(schema.required ?? []);
  if (schema.maxProperties !== undefined && Object.keys(given).length > schema.maxProperties) fail(schema, given, place);
  for (const [key, child] of Object.entries(properties)) {
    const present = Object.hasOwn(given, key) && given[key] !== undefined;
    if (!present && !required.has(key) && child.default === undefined) continue;
    result[key] = walk(child, present ? given[key] : undefined, { ...place, path: join(place.path, key) });
  }
  for (const key of Object.keys(given)) {
    if (Object.hasOwn(properties, key)) continue;
    if (typeof schema.additionalProperties === 'object') {
      result[key] = walk(schema.additionalProperties, given[key], { ...place, path: join(place.path, key) });
    } else if (schema.additionalProperties === false && place.problems.length < MAX_PROBLEMS) {
      place.problems.push(unknownKey(key, { ...place, schema }));
    }
  }
  return result;
}

/** The problem of a key that the table at `path` does not have. It may belong into a table of `root`, which defaults to the same one. */
export function unknownKey(key: string, at: { readonly schema: Schema; readonly path: string; readonly root?: Schema }): Problem {
  const { schema, path, root = schema } = at;
  return {
    path: join(path, shownKey(key)),
    value: UNKNOWN_KEY,
    expected: expectedKey(key, { known: Object.keys(schema.properties ?? {}), elsewhere: placesOf(key, root) }),
  };
}

function walkArray(schema: Schema, value: unknown, place: Place): unknown {
  if (!Array.isArray(value)) {
    fail(schema, value, place);
    return value;
  }
  if (value.length < (schema.minItems ?? 0) || value.length > (schema.maxItems ?? Number.POSITIVE_INFINITY)) {
    place.problems.push({ path: place.path, value: new Unshown(` = ${value.length} entries`), expected: expectation(schema) });
    // Do not also report the entries of an oversized list.
    if (value.length > (schema.maxItems ?? 0)) return value;
  }
  const items = schema.items ?? {};
  return value.map((item, index) => walk(items, item, { ...place, path: `${place.path}[${index}]` }));
}

function leafFits(schema: Schema, value: unknown): boolean {
  if (schema.const !== undefined) return value === schema.const;
  if (schema.enum !== undefined) return schema.enum.includes(value);
  switch (schema.type) {
    case 'integer':
    case 'number':
      if (typeof value !== 'number' || !Number.isFinite(value)) return false;
      if (schema.type === 'integer' && !Number.isSafeInteger(value)) return false;
      return value >= (schema.minimum ?? value) && value <= (schema.maximum ?? value);
    case 'boolean':
      return typeof value === 'boolean';
    case 'string':
      return typeof value === 'string' && stringFits(schema, value);
    default:
      return true;
  }
}

function stringFits(schema: Schema, value: string): boolean {
  if (value.length < (schema.minLength ?? 0)) return false;
  if (value.length > (schema.maxLength ?? value.length)) return false;
  if (schema.pattern !== undefined && !new RegExp(schema.pattern, 'u').test(value)) return false;
  if (schema.format === 'ip') return isIP(value) !== 0;
  if (schema.format === 'ip-port') return splitEndpoint(value) !== undefined;
  return true;
}

/** Splits `10.0.0.1:9000` or `[fd00::1]:9000`; undefined when it is neither. */
export function splitEndpoint(text: string): { readonly address: string; readonly port: number } | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(text);
  if (match === null) return undefined;
  const address = match[1] ?? match[2] ?? '';
  const port = Number(match[3]);
  if (isIP(address) !== (match[1] === undefined ? 4 : 6) || port < 1 || port > 65535) return undefined;
  return { address, port };
}

/** `address:port`, with brackets around an IPv6 address. */
export function joinEndpoint(address: string, port: number): string {
  return isIP(address) === 6 ? `[${address}]:${port}` : `${address}:${port}`;
}

function fail(schema: Schema, value: unknown, place: Place): void {
  place.problems.push({ path: place.path, value: hide(schema, value), expected: expectation(schema) });
}

function hide(schema: Schema, value: unknown): unknown {
  if (value === undefined) return value;
  if (Array.isArray(value)) return new Unshown(' = (a list)');
  if (isTable(value)) return new Unshown(' = (a table)');
  // No valid value has several lines, but a private key that was pasted in place of its file name does.
  if (!isSensitive(schema) && !(typeof value === 'string' && value.includes('\n'))) return value;
  return new Unshown(typeof value === 'string' ? ` = (hidden, ${value.length} characters)` : ' = (hidden)');
}

/** Whether the schema has a sensitive field at any depth. */
function isSensitive(schema: Schema): boolean {
  if (schema.sensitive === true) return true;
  const parts = [...Object.values(schema.properties ?? {}), ...(schema.anyOf ?? [])];
  if (schema.items !== undefined) parts.push(schema.items);
  if (typeof schema.additionalProperties === 'object') parts.push(schema.additionalProperties);
  return parts.some(isSensitive);
}

/** The tables in which a misplaced key is valid, for example when the line `[secrets]` is missing. */
function placesOf(key: string, root: Schema): string[] {
  return Object.entries(root.properties ?? {}).flatMap(([name, table]) =>
    Object.hasOwn((table.items ?? table).properties ?? {}, key) ? [join(name, key)] : [],
  );
}

function expectation(schema: Schema): string {
  if (schema.expected !== undefined) return schema.expected;
  if (schema.anyOf !== undefined) return schema.anyOf.map(expectation).join(' or ');
  if (schema.const !== undefined) return JSON.stringify(schema.const);
  if (schema.enum !== undefined) return `one of ${schema.enum.map((option) => JSON.stringify(option)).join(', ')}`;
  switch (schema.type) {
    case 'integer':
      return `an integer${between(schema.minimum, schema.maximum)}${withUnit(schema)}`;
    case 'number':
      return `a number${between(schema.minimum, schema.maximum)}`;
    case 'boolean':
      return 'true or false';
    case 'string':
      return `a string${schema.pattern === undefined ? '' : ` matching ${schema.pattern}`}${lengths(schema)}`;
    case 'array':
      return `a list${between(schema.minItems, schema.maxItems)} ${schema.minItems === undefined ? '' : 'entries'}`.trim();
    default:
      return 'a table';
  }
}

function withUnit({ unit }: Schema): string {
  return unit === undefined ? '' : ` (${unit}), or a string such as ${UNITS[unit].example}`;
}

function between(low: number | undefined, high: number | undefined): string {
  if (low !== undefined && high !== undefined) return ` from ${low} to ${high}`;
  if (low !== undefined) return ` of at least ${low}`;
  return high === undefined ? '' : ` of at most ${high}`;
}

function lengths(schema: Schema): string {
  const range = between(schema.minLength, schema.maxLength);
  return range === '' ? '' : `, length${range.replace(/^ of/, '')}`;
}

function isTable(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Date);
}

function join(path: string, key: string): string {
  return path === '' ? key : `${path}.${key}`;
}

function show(value: unknown): string {
  if (typeof value === 'bigint') return value.toString();
  const text = JSON.stringify(value) ?? String(value);
  const pasted = findPasted(text);
  return `${text.length > 120 ? `${text.slice(0, 117)}...` : text}${pasted === undefined ? '' : `, with ${pasted.name}`}`;
}
