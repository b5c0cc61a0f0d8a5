/** Validates the structure that bucket policies and identity-based policies share: their elements and types. */

import { isObject } from '../text/json.ts';
import { type Json, type JsonObject, parseObject } from './json.ts';
import { PolicyError } from './policy-error.ts';
import type { Statement } from './statement.ts';

/** A field that has an opposite: `Action`, or with `isNot` NotAction. */
export type Field = { readonly isNot: boolean; readonly value: Json };

export type RawStatement = {
  /** For errors: `Statement 2`. */
  readonly place: string;
  readonly sid: string | undefined;
  readonly effect: Statement['effect'];
  readonly principal: Field | undefined;
  readonly action: Field | undefined;
  readonly resource: Field | undefined;
  readonly condition: JsonObject;
};

export type Document = {
  /** Whether `${aws:username}` is a policy variable. In policies of the older version it is literal text. */
  readonly hasVariables: boolean;
  readonly statements: readonly RawStatement[];
};

const VERSIONS = ['2008-10-17', '2012-10-17'] as const;
const FIELDS = ['Version', 'Id', 'Statement'];
const STATEMENT_FIELDS = ['Sid', 'Effect', 'Principal', 'NotPrincipal', 'Action', 'NotAction', 'Resource', 'NotResource', 'Condition'];

export function readDocument(text: string): Document {
  const policy = parseObject(text);
  refuseOthers(policy, FIELDS, 'The policy');
  const { Version: version = VERSIONS[0], Id: id, Statement: statement } = policy;
  if (statement === undefined) throw new PolicyError('Missing required field Statement', 'The policy has no Statement.');
  if (!VERSIONS.some((known) => known === version)) {
    throw new PolicyError(
      'The policy must contain a valid version string',
      `Version is ${shown(version)}, expected ${VERSIONS.join(' or ')}.`,
    );
  }
  if (id !== undefined && typeof id !== 'string') throw invalidSyntax('The policy', 'Id', id, 'text');
  const statements = Array.isArray(statement) ? (statement as readonly Json[]) : [statement as Json];
  if (statements.length === 0) throw new PolicyError('Could not parse the policy: Statement is empty!', 'Statement is an empty list.');
  return {
    hasVariables: version === VERSIONS[1],
    statements: statements.map((one, index) => readStatement(one, `Statement ${index + 1}`)),
  };
}

/** Throws a PolicyError with this message if two statements have the same Sid. */
export function requireUniqueSids(statements: readonly RawStatement[], message: string): void {
  const ids = statements.flatMap(({ sid }) => (sid === undefined || sid === '' ? [] : [sid]));
  const repeated = ids.find((id, index) => ids.indexOf(id) !== index);
  if (repeated !== undefined) throw new PolicyError(message, `The Sid "${repeated}" appears twice.`);
}

function readStatement(value: Json, place: string): RawStatement {
  if (!isObject(value)) throw new PolicyError('Invalid policy syntax.', `${place} is ${shown(value)}, expected an object.`);
  refuseOthers(value, STATEMENT_FIELDS, place);
  const { Sid: sid, Effect: effect, Condition: condition = {} } = value;
  if (sid !== undefined && typeof sid !== 'string') throw invalidSyntax(place, 'Sid', sid, 'text');
  if (!isObject(condition)) throw invalidSyntax(place, 'Condition', condition, 'an object');
  if (effect === undefined) throw new PolicyError('Missing required field Effect', `${place} has no Effect, expected Allow or Deny.`);
  const lower = typeof effect === 'string' ? effect.toLowerCase() : '';
  if (lower !== 'allow' && lower !== 'deny') {
    const text = typeof effect === 'string' ? effect : JSON.stringify(effect);
    throw new PolicyError(`Invalid effect: ${text}`, `${place}: Effect is ${shown(effect)}, expected Allow or Deny.`);
  }
  const field = (name: string): Field | undefined => readField(value, name, place);
  const [principal, action, resource] = [field('Principal'), field('Action'), field('Resource')];
  return { place, sid, effect: lower, principal, action, resource, condition };
}

function readField(statement: JsonObject, name: string, place: string): Field | undefined {
  const [own, opposite] = [statement[name], statement[`Not${name}`]];
  if (own !== undefined && opposite !== undefined) {
    throw new PolicyError(`Statement/policy already has instance of ${name}`, `${place} has ${name} and Not${name}, expected one of them.`);
  }
  if (opposite !== undefined) return { isNot: true, value: opposite };
  return own === undefined ? undefined : { isNot: false, value: own };
}

function refuseOthers(object: JsonObject, known: readonly string[], place: string): void {
  const unexpected = Object.keys(object).find((name) => !known.includes(name));
  if (unexpected !== undefined)
    throw new PolicyError(`Unknown field ${unexpected}`, `${place} has a field "${unexpected}", expected ${known.join(', ')}.`);
}

/** The texts of a value that is one or a list of them; undefined for anything else. */
export function textsOf(value: Json): readonly string[] | undefined {
  const values = Array.isArray(value) ? (value as readonly Json[]) : [value];
  return values.every((one) => typeof one === 'string') ? values : undefined;
}

export function invalidSyntax(place: string, field: string, value: Json, expected: string): PolicyError {
  return new PolicyError('Invalid policy syntax.', `${place}: ${field} is ${shown(value)}, expected ${expected}.`);
}

/** A value as an error shows it. */
export function shown(value: Json | undefined): string {
  const text = JSON.stringify(value) ?? 'missing';
  return text.length > 200 ? `${text.slice(0, 200)}...` : text;
}
