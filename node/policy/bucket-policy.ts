/** Compiles a bucket policy. Validates in the same order as S3, and with its error messages. */
import { type Action, actionsOf } from './actions.ts';
import { findKey, requireSupported } from './condition-keys.ts';
import { invalidValue, rangeOf, readConditions } from './conditions.ts';
import { type Field, type RawStatement, readDocument, shown, textsOf } from './document.ts';
import { compactBytes } from './json.ts';
import { PolicyError, TOO_LARGE_MESSAGE } from './policy-error.ts';
import { type People, readPrincipals } from './principals.ts';
import type { Choice, Condition, Statement } from './statement.ts';
import { readVariables } from './variables.ts';

const MAX_BYTES = 20_480;

type Place = { readonly bucket: string; readonly people: People };

/** The statements of a document for this bucket. Throws PolicyError for the first thing that is wrong. */
export function readBucketPolicy(text: string, place: Place): readonly Statement[] {
  const { statements, hasVariables } = readDocument(text);
  const bytes = compactBytes(text);
  if (bytes > MAX_BYTES) {
    const message = `${TOO_LARGE_MESSAGE} of ${MAX_BYTES} bytes`;
    throw new PolicyError(message, `The policy has ${bytes} bytes without its white space.`);
  }
  return statements.map((statement) => readStatement(statement, hasVariables, place));
}

function readStatement(raw: RawStatement, hasVariables: boolean, { bucket, people }: Place): Statement {
  const { place, effect, principal, condition } = raw;
  if (principal === undefined) {
    throw new PolicyError('Missing required field Principal', `${place} has no Principal, expected one, such as "*".`);
  }
  if (principal.isNot && effect === 'allow') {
    throw new PolicyError('Allow with NotPrincipal is not allowed.', `${place} combines Allow with NotPrincipal, expected Principal.`);
  }
  const who = readPrincipals(principal, people, place);
  const { patterns, about } = readActions(raw.action, place);
  const resources = readResources(raw.resource, { place, bucket, hasVariables });
  const keyOf = (name: string): string => readKey(name, { place, about });
  const conditions = readConditions(condition, { place, hasVariables, keyOf });
  checkAddresses(conditions, place);
  checkTargets(about, resources, place);
  return { effect, who, actions: patterns, resources, conditions };
}

/** The actions that each pattern matches. NotAction is a single pattern that matches all others. */
type About = readonly (readonly [pattern: string, actions: readonly Action[]])[];

function readActions(field: Field | undefined, place: string): { readonly patterns: Choice; readonly about: About } {
  if (field === undefined)
    throw new PolicyError('Missing required field Action', `${place} has no Action, expected one like "s3:GetObject".`);
  const about = (textsOf(field.value) ?? []).map((pattern) => [pattern, actionsOf(pattern)] as const);
  const wrong = about.find(([, actions]) => actions.length === 0);
  if (wrong !== undefined || about.length === 0) {
    const expected = 'expected an action on buckets or objects, like "s3:GetObject"';
    throw new PolicyError('Policy has invalid action', `${place}: Action is ${shown(wrong?.[0] ?? field.value)}, ${expected}.`);
  }
  const values = about.map(([pattern]) => pattern.toLowerCase());
  if (!field.isNot) return { patterns: { isNot: false, values }, about };
  const others = actionsOf('*').filter((action) => !about.some(([, actions]) => actions.includes(action)));
  return { patterns: { isNot: true, values }, about: [['NotAction', others]] };
}

function readResources(
  field: Field | undefined,
  { place, bucket, hasVariables }: { readonly place: string; readonly bucket: string; readonly hasVariables: boolean },
): Choice {
  const own = `arn:aws:s3:::${bucket}`;
  const expected = `expected "${own}", "${own}/*" or a narrower pattern`;
  if (field === undefined) throw new PolicyError('Statement is missing required element', `${place} has no Resource, ${expected}.`);
  const values = textsOf(field.value) ?? [];
  const wrong = values.find((value) => value !== own && !value.startsWith(`${own}/`));
  if (wrong !== undefined || values.length === 0) {
    throw new PolicyError('Policy has invalid resource', `${place}: Resource is ${shown(wrong ?? field.value)}, ${expected}.`);
  }
  return { isNot: field.isNot, values: values.map((value) => readVariables(value, hasVariables, place)) };
}

function readKey(name: string, { place, about }: { readonly place: string; readonly about: About }): string {
  const key = findKey(name);
  if (key === undefined) {
    throw new PolicyError(
      'Policy has an invalid condition key',
      `${place} has a condition on "${name}", expected a key like aws:SourceIp.`,
    );
  }
  const without = about.find(([, actions]) => !actions.some(key.isOf));
  if (without !== undefined) {
    const message = 'Conditions do not apply to combination of actions and resources in statement';
    throw new PolicyError(message, `${place} has a condition on "${name}", which ${without[0]} does not have.`);
  }
  requireSupported(
    key,
    about.flatMap(([, actions]) => actions),
    place,
  );
  return key.name;
}

/** S3 wants addresses of this key whatever the operator is, even of Null. */
function checkAddresses(conditions: readonly Condition[], place: string): void {
  for (const { operator, key, values } of conditions) {
    const wrong = key === 'aws:SourceIp' ? values.find((value) => rangeOf(value) === undefined) : undefined;
    if (wrong !== undefined) throw invalidValue('IP address', wrong, `${place}: ${operator} ${key}`);
  }
}

/** Each action must apply to at least one of the resources. */
function checkTargets(about: About, resources: Choice, place: string): void {
  if (resources.isNot) return;
  const targets = new Set(resources.values.map((resource) => (resource.includes('/') ? 'object' : 'bucket')));
  const idle = about.find(([, actions]) => !actions.some(({ target }) => targets.has(target)));
  if (idle === undefined) return;
  const [target] = idle[1].map((action) => action.target);
  const expected = target === 'bucket' ? 'expected the bucket itself, without "/"' : 'expected objects, like "arn:aws:s3:::BUCKET/*"';
  throw new PolicyError(
    'Action does not apply to any resource(s) in statement',
    `${place}: ${idle[0]} needs another Resource, ${expected}.`,
  );
}
