/** Validates the trust policy of a role, which defines who may assume it. Uses IAM's error messages, which here resemble S3's. */

import { isObject } from '../text/json.ts';
import { readConditions } from './conditions.ts';
import { type Document, type Field, type RawStatement, readDocument, requireUniqueSids, shown, textsOf } from './document.ts';
import { PolicyError } from './policy-error.ts';
import type { Choice, Condition, Statement } from './statement.ts';

const KINDS = ['AWS', 'Federated', 'Service'] as const;

/** The condition keys of a trust policy. Providers add keys of their own, such as `id.example.com:sub`. */
export const TRUST_KEYS = (
  'aws:CurrentTime aws:EpochTime aws:PrincipalAccount aws:PrincipalArn aws:PrincipalIsAWSService aws:PrincipalTag/ aws:PrincipalType ' +
  'aws:referer aws:RequestedRegion aws:ResourceAccount aws:SecureTransport aws:SourceIp aws:UserAgent aws:userid aws:username aws:ViaAWSService ' +
  'aws:ResourceTag/ iam:ResourceTag/ sts:ExternalId sts:RoleSessionName'
).split(' ');

/** A principal of a statement: an ARN, an identity provider or a service. */
export type TrustedName = { readonly kind: (typeof KINDS)[number]; readonly name: string };

export type TrustStatement = {
  readonly effect: Statement['effect'];
  readonly names: readonly TrustedName[];
  /** In lower case. */
  readonly actions: Choice;
  /** With the key names as written, because providers have keys of their own. */
  readonly conditions: readonly Condition[];
};

/** The statements of a document. Throws PolicyError for the first thing that is wrong. */
export function readTrustPolicy(text: string): readonly TrustStatement[] {
  const { statements, hasVariables } = read(text);
  requireUniqueSids(statements, 'The Statement Ids in the policy are not unique');
  return statements.map((statement) => readStatement(statement, hasVariables));
}

function read(text: string): Document {
  try {
    return readDocument(text);
  } catch (error) {
    if (!(error instanceof PolicyError) || error.message !== 'Missing required field Statement') throw error;
    throw new PolicyError('Could not parse the policy: Statement is empty!', error.detail);
  }
}

function readStatement({ place, effect, principal, action, resource, condition }: RawStatement, hasVariables: boolean): TrustStatement {
  const names = readNames(principal, effect, place);
  const conditions = readConditions(condition, { place, hasVariables, keyOf: (name) => keyOf(name, place) });
  const actions = readActions(action, place);
  if (resource !== undefined) {
    const message = resource.isNot ? 'AssumeRole policy must not contain resources.' : 'Has prohibited field Resource';
    throw new PolicyError(message, `${place} has a resource, but a trust policy always applies to its role.`);
  }
  return { effect, names, actions, conditions };
}

function readNames(field: Field | undefined, effect: Statement['effect'], place: string): readonly TrustedName[] {
  const expected = 'expected a principal such as {"AWS": "arn:aws:iam::ACCOUNT:user/NAME"}';
  if (field === undefined) throw new PolicyError('Missing required field Principal', `${place} has no Principal, ${expected}.`);
  const detail = `${place}: Principal is ${shown(field.value)}, ${expected}.`;
  if (field.isNot) {
    const message =
      effect === 'allow' ? 'Allow with NotPrincipal is not allowed.' : 'AssumeRole policy must not contain NotPrincipal field.';
    throw new PolicyError(message, `${place} has NotPrincipal, ${expected}.`);
  }
  if (typeof field.value === 'string') throw new PolicyError('Principal must be a JSON object.', detail);
  if (!isObject(field.value)) throw new PolicyError('Syntax error in policy.', detail);
  const names = Object.entries(field.value).flatMap(([word, value]) => {
    const kind = KINDS.find((known) => known === word);
    if (kind === undefined) throw new PolicyError(`Invalid principal in policy: "${word}"`, `${place}: expected ${KINDS.join(', ')}.`);
    const texts = textsOf(value);
    if (texts === undefined) throw new PolicyError('Syntax error in policy.', detail);
    return texts.map((name) => ({ kind, name }));
  });
  if (names.length === 0) throw new PolicyError('Missing required field Principal cannot be empty!', detail);
  return names;
}

function readActions(field: Field | undefined, place: string): Choice {
  const expected = 'expected one like "sts:AssumeRole"';
  if (field === undefined) throw new PolicyError('Missing required field Action', `${place} has no Action, ${expected}.`);
  const values = textsOf(field.value) ?? [];
  if (values.length > 0 && values.every((value) => /^sts:/i.test(value))) {
    return { isNot: field.isNot, values: values.map((value) => value.toLowerCase()) };
  }
  const message = 'AssumeRole policy may only specify STS AssumeRole actions.';
  throw new PolicyError(message, `${place}: Action is ${shown(field.value)}, ${expected}.`);
}

/** Whether a condition key names a claim of an OpenID provider, like `id.example.com:sub`. */
export function isProviderKey(name: string): boolean {
  return !/^(aws|iam|s3|saml|sts):/i.test(name) && /.:./.test(name);
}

function keyOf(name: string, place: string): string {
  const lower = name.toLowerCase();
  const isIt = (key: string): boolean => (key.endsWith('/') ? lower.startsWith(key) : lower === key);
  if (isProviderKey(name) || TRUST_KEYS.some((key) => isIt(key.toLowerCase()))) return name;
  throw new PolicyError(`The condition key ${name} is not implemented here.`, `${place} has a condition on it.`, true);
}
