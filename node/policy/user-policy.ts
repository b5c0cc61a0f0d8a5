/** Compiles an identity-based policy. Uses IAM's error messages, which are terse, and puts the specifics in the detail. */
import { actionsOf } from './actions.ts';
import { findKey, requireSupported } from './condition-keys.ts';
import { readConditions } from './conditions.ts';
import { type Field, type RawStatement, readDocument, requireUniqueSids, textsOf } from './document.ts';
import { PolicyError } from './policy-error.ts';
import type { Choice, Statement } from './statement.ts';
import { readVariables } from './variables.ts';

/** The statements, which have no principal. Throws PolicyError for the first problem. */
export function readUserPolicy(text: string): readonly Statement[] {
  const { statements, hasVariables } = inWordsOfIam(() => readDocument(text));
  requireUniqueSids(statements, 'Statement IDs (SID) in a single policy must be unique.');
  return statements.map((statement) => readStatement(statement, hasVariables));
}

function readStatement({ place, effect, principal, action, resource, condition }: RawStatement, hasVariables: boolean): Statement {
  if (principal !== undefined) {
    throw new PolicyError(
      'Policy document should not specify a principal.',
      `${place} has a principal, but an identity-based policy applies to the identity that it is attached to.`,
    );
  }
  const [actions, resources] = [readActions(action, place), readResources(resource, place)];
  const own = actions.values.flatMap(actionsOf);
  const ofS3 = actions.isNot ? actionsOf('*').filter((one) => !own.includes(one)) : own;
  const others = actions.isNot ? ['*'] : actions.values.filter((value) => !value.startsWith('s3:'));
  const about = [...ofS3, ...others.map((name) => ({ name, target: 'bucket' }) as const)];
  const keyOf = (name: string): string => {
    const key = findKey(name);
    if (key === undefined)
      throw new PolicyError(`The condition key ${name} is not implemented here.`, `${place} has a condition on it.`, true);
    requireSupported(key, about, place);
    return key.name;
  };
  const conditions = inWordsOfIam(() => readConditions(condition, { place, hasVariables, keyOf }));
  const values = resources.values.map((value) => readVariables(value, hasVariables, place));
  return { effect, actions, resources: { ...resources, values }, conditions };
}

/** Any service may be named, known here or not. */
function readActions(field: Field | undefined, place: string): Choice {
  const values = readTexts(field, place);
  const expected = 'expected one like "s3:GetObject"';
  if (values.length === 0) throw new PolicyError('Policy statement must contain actions.', `${place} has no Action, ${expected}.`);
  for (const value of values) {
    const detail = `${place}: Action is "${value}", ${expected}.`;
    const [service = '', action] = value.split(':');
    if (value === '*') continue;
    if (action === undefined) throw new PolicyError('Actions/Conditions must be prefaced by a vendor, e.g., iam, sdb, ec2, etc.', detail);
    if (!/^[A-Za-z0-9-]+$/.test(service)) throw new PolicyError(`Vendor ${service} is not valid`, detail);
  }
  return { isNot: field?.isNot === true, values: values.map((value) => value.toLowerCase()) };
}

function readResources(field: Field | undefined, place: string): Choice {
  const values = readTexts(field, place);
  const expected = 'expected "*" or one like "arn:aws:s3:::bucket/*"';
  if (values.length === 0) throw new PolicyError('Policy statement must contain resources.', `${place} has no Resource, ${expected}.`);
  for (const value of values) {
    const detail = `${place}: Resource is "${value}", ${expected}.`;
    const [scheme, partition, ...rest] = value.split(':');
    if (value === '*') continue;
    if (partition === undefined) throw new PolicyError(`Resource ${value} must be in ARN format or "*".`, detail);
    if (scheme === 'arn' && rest.length < 4) throw new PolicyError('The policy failed legacy parsing', detail);
    if (scheme === 'arn' && partition === 'aws') continue;
    // IAM shows what it makes of a text that is no ARN.
    const shown = ['arn', partition, ...rest, '*', '*', '*', '*'].slice(0, Math.max(6, rest.length + 2)).join(':');
    throw new PolicyError(`Partition "${partition}" is not valid for resource "${shown}".`, detail);
  }
  return { isNot: field?.isNot === true, values };
}

function readTexts(field: Field | undefined, place: string): readonly string[] {
  const values = field === undefined ? [] : textsOf(field.value);
  if (values === undefined)
    throw new PolicyError('Syntax errors in policy.', `${place} has ${JSON.stringify(field?.value)}, expected a string.`);
  return values;
}

/** IAM uses one message for all structural errors in a document. */
function inWordsOfIam<Result>(read: () => Result): Result {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof PolicyError) || error.isMissing) throw error;
    throw new PolicyError('Syntax errors in policy.', `${error.message} ${error.detail}`);
  }
}
