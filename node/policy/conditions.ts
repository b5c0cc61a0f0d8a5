/** The conditions of a statement: operators, keys and values. */

import { isObject } from '../text/json.ts';
import { readDateTime } from '../text/time.ts';
import { invalidSyntax, shown } from './document.ts';
import type { Json, JsonObject } from './json.ts';
import { PolicyError } from './policy-error.ts';
import type { Condition } from './statement.ts';
import { readVariables } from './variables.ts';

type Kind = 'text' | 'number' | 'date' | 'boolean' | 'IP address';

/** What the values of each operator are. */
const OPERATORS: ReadonlyMap<string, Kind> = new Map([
  ...[
    'StringEquals',
    'StringNotEquals',
    'StringEqualsIgnoreCase',
    'StringNotEqualsIgnoreCase',
    'StringLike',
    'StringNotLike',
    'BinaryEquals',
  ]
    .concat('ArnEquals', 'ArnNotEquals', 'ArnLike', 'ArnNotLike')
    .map((name) => [name, 'text'] as const),
  ...['Equals', 'NotEquals', 'LessThan', 'LessThanEquals', 'GreaterThan', 'GreaterThanEquals'].flatMap((name) => [
    [`Numeric${name}`, 'number'] as const,
    [`Date${name}`, 'date'] as const,
  ]),
  ['Bool', 'boolean'],
  ['Null', 'boolean'],
  ['IpAddress', 'IP address'],
  ['NotIpAddress', 'IP address'],
]);

const EXPECTED: Readonly<Record<Kind, string>> = {
  text: 'text',
  number: 'a number',
  date: 'a date like 2030-01-31T12:00:00Z, or the seconds since 1970',
  boolean: 'true or false',
  'IP address': 'an address like 192.0.2.1 or 2001:db8::1, or a range like 192.0.2.0/24',
};

type Reader = {
  readonly place: string;
  readonly hasVariables: boolean;
  /** The name of a key as it is stored. Throws for one that the statement can't have. */
  readonly keyOf: (name: string) => string;
};

export function readConditions(block: JsonObject, reader: Reader): readonly Condition[] {
  return Object.entries(block).flatMap(([operator, keys]) => {
    const kind = kindOf(operator, reader.place);
    if (!isObject(keys)) throw invalidSyntax(reader.place, operator, keys, 'an object');
    return Object.entries(keys).map(([name, value]) => {
      const key = reader.keyOf(name);
      const values = scalars(value);
      if (values.length === 0)
        throw invalidSyntax(reader.place, `${operator} ${name}`, value, 'a string, a number, true, false or a list of them');
      const where = { ...reader, place: `${reader.place}: ${operator} ${name}` };
      return { operator, key, values: values.map((one) => readValue(one, kind, where)) };
    });
  });
}

function kindOf(operator: string, place: string): Kind {
  const [, base = '', ending] = /^(?:ForAllValues:|ForAnyValue:)?(\w+?)(IfExists)?$/.exec(operator) ?? [];
  const kind = OPERATORS.get(base);
  if (kind !== undefined && (base !== 'Null' || ending === undefined)) return kind;
  throw new PolicyError(`Invalid Condition type : ${operator}`, `${place} has a condition "${operator}", expected one like StringEquals.`);
}

/** The values as text; none if there is anything else. */
function scalars(value: Json): readonly string[] {
  const values = Array.isArray(value) ? (value as readonly Json[]) : [value];
  return values.some((one) => typeof one === 'object') ? [] : values.map(String);
}

function readValue(value: string, kind: Kind, { place, hasVariables }: Pick<Reader, 'place' | 'hasVariables'>): string {
  const read = kind === 'text' ? readVariables(value, hasVariables, place) : readers[kind](value);
  if (read === undefined) throw invalidValue(kind, value, place);
  return read;
}

export function invalidValue(kind: Kind, value: string, place: string): PolicyError {
  return new PolicyError(`Invalid ${kind} in Conditions`, `${place} is ${shown(value)}, expected ${EXPECTED[kind]}.`);
}

/** Each gives the value as it is stored, or undefined for one that is none of the kind. */
const readers: Readonly<Record<Exclude<Kind, 'text'>, (value: string) => string | undefined>> = {
  number: (value) => (/^[+-]?\d+(\.\d+)?$/.test(value) ? value : undefined),
  boolean: (value) => (/^(true|false)$/i.test(value) ? value.toLowerCase() : undefined),
  'IP address': (value) => (rangeOf(value) === undefined ? undefined : value),
  date: readDate,
};

/** ISO 8601 as XML has it, down to a year alone, or seconds since 1970, which have more digits. */
function readDate(value: string): string | undefined {
  if (/^\d{5,11}(\.\d+)?$/.test(value)) return new Date(Number(value) * 1000).toISOString();
  const date = readDateTime(/^\d{4}(?:-\d\d)?$/.test(value) ? `${value}-01-01`.slice(0, 10) : value);
  return date === undefined || date.form === 'no zone' ? undefined : new Date(date.timeMs).toISOString();
}

/** The length of a range's prefix, and whether it is of IPv4; an address is the range of itself. */
export function rangeOf(value: string): { readonly version: 4 | 6; readonly prefix: number } | undefined {
  const [address = '', prefix, ...more] = value.split('/');
  const version = ipVersionOf(address);
  if (version === undefined || more.length > 0) return undefined;
  const most = version === 4 ? 32 : 128;
  if (prefix === undefined) return { version, prefix: most };
  return /^\d{1,3}$/.test(prefix) && Number(prefix) <= most ? { version, prefix: Number(prefix) } : undefined;
}

/** Uses the URL parser, because the console runs this in a browser. It accepts more forms of IPv4, but prints only the standard one. */
function ipVersionOf(address: string): 4 | 6 | undefined {
  if (/^[\d.]+$/.test(address)) return URL.parse(`http://${address}`)?.hostname === address ? 4 : undefined;
  return /^[\da-f:.]+$/i.test(address) && URL.canParse(`http://[${address}]`) ? 6 : undefined;
}
