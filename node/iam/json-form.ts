/** Parameters and results of operations as JSON, in the shape in which the AWS CLI takes and shows them. */
import type { XmlValue } from '../xml/writer.ts';
import { IamError } from './errors.ts';
import type { Form } from './parameters.ts';

/** `Tags.member.1.Key` is the longest name. */
const MAX_DEPTH = 3;

/** `{"Tags": [{"Key": "a"}]}` becomes `Tags.member.1.Key`. A policy may be given as an object or as a string. */
export function formOfJson(parameters: Readonly<Record<string, unknown>>): Form {
  return new Map(Object.entries(parameters).flatMap(([name, value]) => pairsOf(name, value, 1)));
}

function pairsOf(name: string, value: unknown, depth: number): (readonly [string, string])[] {
  if (value === null) return [];
  if (typeof value === 'string') return [[name, value]];
  if (typeof value !== 'object' || name.endsWith('Document')) return [[name, JSON.stringify(value)]];
  const isList = Array.isArray(value);
  if (depth >= MAX_DEPTH || (depth === 1 && !isList)) {
    throw new IamError('ValidationError', `${name} is ${JSON.stringify(value).slice(0, 100)}, expected a string, a number or a list.`);
  }
  const members = Object.entries(value);
  return members.flatMap(([key, one]) => pairsOf(isList ? `${name}.member.${Number(key) + 1}` : `${name}.${key}`, one, depth + 1));
}

type MapEntry = { readonly key: string; readonly value: XmlValue };

/** Lists are lists, maps are objects, and policies are not encoded. */
export function jsonOfResult(value: XmlValue, name = ''): unknown {
  if (typeof value === 'string' && name.endsWith('Document')) return JSON.parse(decodeURIComponent(value));
  if (typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map((one: XmlValue) => jsonOfResult(one));
  if ('member' in value) return jsonOfResult(value['member']);
  if ('entry' in value) return Object.fromEntries((value['entry'] as readonly MapEntry[]).map((entry) => [entry.key, entry.value]));
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, jsonOfResult(one, key)]));
}
