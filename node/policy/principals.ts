/** Resolves the principals of a bucket policy, in all the forms that AWS accepts. */

import { isObject } from '../text/json.ts';
import { type Field, shown, textsOf } from './document.ts';
import type { Json, JsonObject } from './json.ts';
import { PolicyError } from './policy-error.ts';
import type { Choice, Who } from './statement.ts';

/** A reference to a principal, apart from the fixed names of the root user. */
export type Name =
  | { readonly kind: 'user' | 'role'; readonly path: string; readonly name: string }
  /** One session of the role `name`. */
  | { readonly kind: 'session'; readonly name: string; readonly session: string }
  /** The unique ID of a user or role, or an access key of the root user. */
  | { readonly kind: 'id'; readonly name: string };
/** Everyone whom a policy can name. */
export type People = {
  /** The id of the cluster's owner, as lists of buckets show it. */
  readonly ownerId: string;
  /** The account ID in ARNs. */
  readonly account: string;
  /** Resolves a reference; undefined if there is no such principal. `principal`: the text in the policy. */
  readonly find: (name: Name, principal: string) => Who | undefined;
};

const KINDS = ['AWS', 'CanonicalUser', 'Federated', 'Service'];
/** The service principal for log delivery. Statements store it as a role, which cannot collide, because real role names have no slash. */
const LOG_SERVICE = 'logging.s3.amazonaws.com';
export const LOG_DELIVERY = `role service/${LOG_SERVICE}` as const;

export function readPrincipals({ isNot, value }: Field, people: People, place: string): Choice<Who> {
  const named = isObject(value) ? Object.entries(value) : [['AWS', value] as const];
  const unexpected = named.find(([kind]) => !KINDS.includes(kind));
  if (unexpected !== undefined) {
    throw new PolicyError('Invalid policy syntax.', `${place}: Principal has a field "${unexpected[0]}", expected ${KINDS.join(', ')}.`);
  }
  const values = named.flatMap(([kind, one]) => {
    const names = textsOf(one) ?? [];
    if (names.length === 0) throw nobody(shown(one), people, place);
    return names.map((name) => {
      const who = kind === 'AWS' ? whoIs(name, people) : otherwise(kind, name, people);
      if (who === undefined) throw nobody(shown(name), people, place);
      return who;
    });
  });
  if (values.length === 0) throw nobody(shown(value), people, place);
  return { isNot, values };
}

function otherwise(kind: string, name: string, { ownerId }: People): Who | undefined {
  if (kind === 'CanonicalUser' && name === ownerId) return 'root';
  return kind === 'Service' && name === LOG_SERVICE ? LOG_DELIVERY : undefined;
}

function whoIs(name: string, { ownerId, account, find }: People): Who | undefined {
  if (name === '*') return '*';
  if ([account, `arn:aws:iam::${account}:root`, ownerId].includes(name)) return 'root';
  const parsed = parseName(name, account);
  return parsed === undefined ? undefined : find(parsed, name);
}

/** Undefined for an ARN that cannot be that of a user, role or session of this account. */
export function parseName(principal: string, account: string): Name | undefined {
  if (/^[^:]+$/.test(principal)) return { kind: 'id', name: principal };
  const [, owner, kind, path = '', name = ''] = /^arn:aws:iam::(\d+):(user|role)(\/(?:[^*?]*\/)?)([^/*?]+)$/.exec(principal) ?? [];
  if (owner === account) return { kind: kind as 'user' | 'role', path, name };
  const [, ofRole, role = '', session = ''] = /^arn:aws:sts::(\d+):assumed-role\/([^/]+)\/([\w+=,.@-]{2,64})$/.exec(principal) ?? [];
  return ofRole === account ? { kind: 'session', name: role, session } : undefined;
}

/** A valid policy with other AWS principals. If none changes, it keeps its formatting. */
export function replacePrincipals(document: string, replace: (principal: string) => string): string {
  const inPrincipal = (value: Json): Json => {
    if (typeof value === 'string') return replace(value);
    if (isObject(value)) return value['AWS'] === undefined ? value : { ...value, AWS: inPrincipal(value['AWS']) };
    return Array.isArray(value) ? value.map(inPrincipal) : value;
  };
  const inStatement = (statement: JsonObject): JsonObject =>
    Object.fromEntries(Object.entries(statement).map(([name, value]) => [name, name.endsWith('Principal') ? inPrincipal(value) : value]));
  const policy = JSON.parse(document) as { readonly Statement: JsonObject | JsonObject[] };
  const Statement = Array.isArray(policy.Statement) ? policy.Statement.map(inStatement) : inStatement(policy.Statement);
  const replaced = JSON.stringify({ ...policy, Statement });
  return replaced === JSON.stringify(policy) ? document : replaced;
}

function nobody(named: string, { account }: People, place: string): PolicyError {
  const expected = `expected "*", or a principal of this cluster, such as the root user "arn:aws:iam::${account}:root"`;
  return new PolicyError('Invalid principal in policy', `${place}: Principal is ${named}, ${expected}.`);
}
