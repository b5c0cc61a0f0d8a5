/**
 * Evaluates the POST policy of an HTML form upload: its conditions and its expiration. Pure.
 *
 * The texts of its errors are S3's. Source: AWS, "POST Policy" and "HTML forms (AWS signature version 2)".
 */

import { isObject } from '../../text/json.ts';
import { readDateTime } from '../../text/time.ts';
import { S3Error } from '../errors.ts';

type Range = { readonly least: number; readonly most: number };
/** `text`: as S3 names it where it fails. */
type Condition =
  | { readonly kind: 'equals' | 'begins'; readonly field: string; readonly value: string; readonly text: string }
  | ({ readonly kind: 'size' } & Range);
type Policy = { readonly expiresMs: number; readonly conditions: readonly Condition[] };

/** Fields that need no condition. */
const FREE = /^(awsaccesskeyid|signature|x-amz-signature|policy|file|x-ignore-.*)$/s;

/** Reads a policy as the form has it, in base64. */
export function readPolicy(encoded: string): Policy {
  const base64 = encoded.replace(/\s+/g, '');
  if (base64 === '') throw invalid("Expecting '{' but found End-of-Input");
  if (!/^[A-Za-z0-9+/]+={0,2}$/.test(base64)) throw invalid('invalid Base64 encoding.');
  const text = Buffer.from(base64, 'base64').toString();
  const document = parseJson(text);
  if (!isObject(document)) throw invalidJson();
  const { expiration, conditions, ...others } = document;
  const [unexpected] = Object.keys(others);
  if (unexpected !== undefined) throw invalid(`Unexpected: "${unexpected}"`);
  if (expiration === undefined) throw invalid('Policy missing expiration.');
  if (conditions === undefined) throw invalid('Policy missing conditions.');
  if (typeof expiration !== 'string') throw invalidJson();
  const expiresMs = /T\d\d:\d\d:[\d.]+Z$/.test(expiration) ? (readDateTime(expiration)?.timeMs ?? Number.NaN) : Number.NaN;
  if (Number.isNaN(expiresMs)) throw invalid(`Invalid 'expiration' value: '${expiration}'`);
  if (!Array.isArray(conditions)) throw invalid("Invalid 'conditions' value: must be a List.");
  return { expiresMs, conditions: conditions.map((condition) => readCondition(condition, text)) };
}

/** Returns the allowed file sizes. Throws AccessDenied if the form violates its policy. Field names are in lower case. */
export function evaluatePostPolicy(
  { expiresMs, conditions }: Policy,
  { bucket, fields, nowMs }: { readonly bucket: string; readonly fields: ReadonlyMap<string, string>; readonly nowMs: number },
): Range {
  if (expiresMs < nowMs) throw denied('Policy expired.');
  // The bucket in the URL overrides a form field of that name.
  const values = new Map([...fields, ['bucket', bucket]]);
  const named = new Set(conditions.map((condition) => (condition.kind === 'size' ? undefined : condition.field)));
  const extra = [...values.keys()].filter((name) => !named.has(name) && !FREE.test(name));
  if (extra.length > 0) throw denied(`Extra input fields: ${extra.join(', ')}`);
  const sizes = { least: 0, most: Number.MAX_SAFE_INTEGER };
  for (const condition of conditions) {
    if (condition.kind === 'size') {
      sizes.least = Math.max(sizes.least, condition.least);
      sizes.most = Math.min(sizes.most, condition.most);
    } else if (!holds(condition, values.get(condition.field))) {
      throw denied(`Policy Condition failed: ${condition.text}`);
    }
  }
  return sizes;
}

function holds({ kind, field, value }: Exclude<Condition, Range>, found: string | undefined): boolean {
  if (found === undefined) return false;
  if (kind === 'equals') return found === value;
  // Only this field can be a list.
  const items = field === 'content-type' ? found.split(',').map((item) => item.trim()) : [found];
  return items.every((item) => item.startsWith(value));
}

/** `{ "acl": "private" }`, `["eq", "$acl", "private"]`, `["starts-with", "$key", "user/"]` or `["content-length-range", 1, 1024]`. */
function readCondition(condition: unknown, policy: string): Condition {
  if (isObject(condition)) {
    const [[name, value] = [], ...more] = Object.entries(condition);
    if (name === undefined || more.length > 0) {
      throw invalid('Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.');
    }
    if (typeof value !== 'string') throw invalid('Invalid Simple-Condition: value must be a string.');
    return { kind: 'equals', field: name.toLowerCase(), value, text: spaced(['eq', `$${name}`, value]) };
  }
  if (!Array.isArray(condition)) throw invalid('Invalid condition test: must be a List or Object.');
  const [operation, first, second]: readonly unknown[] = condition;
  if (operation === undefined) throw invalid('Invalid Condition: missing operation identifier.');
  if (typeof operation !== 'string') throw invalidJson();
  const kind = KINDS.get(operation.toLowerCase());
  if (kind === undefined) throw invalid(`Invalid Condition: unknown operation '${operation}'.`);
  if (condition.length !== 3) throw invalid(`Invalid ${operation}: wrong number of arguments.`);
  if (kind === 'size') return { kind, least: readSize(first), most: readSize(second) };
  if (typeof first !== 'string' || typeof second !== 'string') throw invalidJson();
  const compact = JSON.stringify(condition);
  // S3 repeats a condition as it was written.
  const text = policy.includes(compact) ? compact : spaced(condition);
  // Without the `$` it names no field, and never holds.
  return { kind, field: first.startsWith('$') ? first.slice(1).toLowerCase() : '', value: second, text };
}

const KINDS: ReadonlyMap<string, Condition['kind']> = new Map([
  ['eq', 'equals'],
  ['starts-with', 'begins'],
  ['content-length-range', 'size'],
]);

function readSize(value: unknown): number {
  const size = typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value;
  if (typeof size !== 'number' || !Number.isInteger(size) || size < 0) throw invalidJson();
  return Math.min(size, Number.MAX_SAFE_INTEGER);
}

/**
 * JSON with what AWS documents beyond it: the escapes `\$` and `\v`, and a comma behind the last condition, which its examples have.
 */
function parseJson(text: string): unknown {
  const strict = text.replace(/"(?:[^"\\]|\\[^])*"|,(?=\s*[\]}])/g, (piece) =>
    piece === ',' ? '' : piece.replace(/\\([^])/g, (escape, character) => ESCAPES.get(character) ?? escape),
  );
  try {
    return JSON.parse(strict);
  } catch {
    throw invalidJson();
  }
}

const ESCAPES: ReadonlyMap<string, string> = new Map([
  ['$', '$'],
  ['v', String.raw`\u000b`],
]);

function spaced(condition: readonly unknown[]): string {
  return `[${condition.map((item) => JSON.stringify(item)).join(', ')}]`;
}

function invalid(reason: string): S3Error {
  return new S3Error('InvalidPolicyDocument', `Invalid Policy: ${reason}`);
}

function invalidJson(): S3Error {
  return invalid('Invalid JSON.');
}

function denied(reason: string): S3Error {
  return new S3Error('AccessDenied', `Invalid according to Policy: ${reason}`);
}
