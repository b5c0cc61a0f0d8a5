/** Validates a bucket policy away from the nodes, and rewrites it for users who do not exist, whom PutBucketPolicy rejects. */
import { isObject } from '../text/json.ts';
import { accountIdOf } from './account-id.ts';
import { readBucketPolicy } from './bucket-policy.ts';
import { documentOf, isAllow, type JsonStatement, statementsOf, valuesOf } from './json-statements.ts';
import { PolicyError } from './policy-error.ts';
import type { Name, People } from './principals.ts';

export type Directory = {
  readonly account: string;
  /** `principal`: the text in the policy. An `expected` one may be named before it exists. */
  readonly find: (name: Name, principal: string) => 'present' | 'expected' | undefined;
};

/** With a `problem`, the document is empty. `expected`: the ARNs of the principals that the document does without. */
export type BoundPolicy = { readonly document: string; readonly expected: readonly string[]; readonly problem?: string };

const ARN_OPERATORS = ['ArnEquals', 'ArnLike', 'StringEquals', 'StringLike', 'ForAnyValue:ArnEquals', 'ForAnyValue:ArnLike'];

/** The policy as nodes accept it now. It keeps its text if all its principals exist. */
export function bindPolicy(text: string, bucket: string, { account, find }: Directory): BoundPolicy {
  const expected = new Set<string>();
  const ownerId = statementsOf(text)
    .flatMap(principalsOf)
    .find((principal) => !principal.includes(':') && accountIdOf(principal) === account);
  const people: People = {
    account,
    ownerId: ownerId ?? account,
    find: (name, principal) => {
      const found = find(name, principal);
      if (found === 'expected') expected.add(principal);
      return found && `user ${name.name}`;
    },
  };
  const problem = text === '' ? undefined : problemOf(() => readBucketPolicy(text, { bucket, people }));
  if (problem !== undefined) return { document: '', expected: [], problem: `MalformedPolicy: ${problem}` };
  if (expected.size === 0) return { document: text, expected: [] };
  const statements = statementsOf(text).flatMap((statement) => withoutPrincipals(statement, (principal) => expected.has(principal)));
  return { document: documentOf(statements), expected: [...expected] };
}

/** Why `read` rejects its policy, if it does. */
export function problemOf(read: () => unknown): string | undefined {
  try {
    read();
    return undefined;
  } catch (error) {
    if (error instanceof PolicyError) return `${error.message} (${error.detail})`;
    throw error;
  }
}

/** The statements of a stored policy that can be written again: GetBucketPolicy shows a deleted principal as a unique ID that is invalid. */
export function storedStatementsOf(document: string, { find }: Directory): readonly JsonStatement[] {
  const isDeleted = (name: string): boolean => /^(AIDA|AROA)/.test(name) && find({ kind: 'id', name }, name) === undefined;
  return statementsOf(document).flatMap((statement) => withoutPrincipals(statement, isDeleted));
}

/** Of Principal or NotPrincipal. */
export function principalsOf(statement: JsonStatement): readonly string[] {
  const value = statement['Principal'] ?? statement['NotPrincipal'];
  return isObject(value) ? Object.values(value).flatMap(valuesOf) : valuesOf(value);
}

const named = new WeakMap<JsonStatement, readonly string[] | 'anyone'>();

/** Whether a statement of a bucket policy can apply to this user. True if in doubt. */
export function mayConcern(statement: JsonStatement, arn: string): boolean {
  if (!named.has(statement)) {
    const principals = principalsOf(statement);
    const isOpen = 'NotPrincipal' in statement || principals.some((one) => !/:(user|role|assumed-role)\//.test(one));
    named.set(statement, isOpen ? 'anyone' : principals);
  }
  const known = named.get(statement);
  return known === 'anyone' || known?.includes(arn) === true;
}

/** A Deny goes on naming them in a condition, which needs no user, so it covers them from their first request. */
function withoutPrincipals(statement: JsonStatement, isMissing: (principal: string) => boolean): readonly JsonStatement[] {
  const field = 'NotPrincipal' in statement ? 'NotPrincipal' : 'Principal';
  const { [field]: value, ...body } = statement;
  const { AWS, ...others } = isObject(value) ? value : { AWS: value };
  const [missing, present] = [valuesOf(AWS).filter(isMissing), valuesOf(AWS).filter((one) => !isMissing(one))];
  if (missing.length === 0) return [statement];
  const rest = { ...others, ...(present.length > 0 && { AWS: present }) };
  const kept = Object.keys(rest).length > 0 ? [{ ...body, [field]: rest }] : [];
  if (field === 'NotPrincipal') return kept.length > 0 ? kept : [{ ...body, Principal: '*' }];
  const arns = missing.filter((one) => one.startsWith('arn:'));
  if (isAllow(statement) || arns.length === 0) return kept;
  const conditions = isObject(body['Condition']) ? body['Condition'] : {};
  const operator = ARN_OPERATORS.find((one) => !(one in conditions)) ?? 'ForAnyValue:StringLike';
  return [...kept, { ...body, Principal: '*', Condition: { ...conditions, [operator]: { 'aws:PrincipalArn': arns } } }];
}
