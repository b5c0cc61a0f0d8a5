/**
 * Splits policy documents into their statements as JSON, compares these, and joins them again.
 *
 * The comparisons are by syntax, and each says to which side it errs. They expect statements that are valid.
 */
import { canonicalJson, isObject, parseJson } from '../text/json.ts';
import { actionsOf } from './actions.ts';
import { fits, S3_ARN_START } from './wildcards.ts';

export type JsonStatement = Readonly<Record<string, unknown>>;
type Dimension = 'Action' | 'Resource';

const VERSION = '2012-10-17';
const keys = new WeakMap<JsonStatement, string>();

/** The statements, which need not be valid, as they are written in the current version of the language. None if the text has no such list. */
export function statementsOf(document: string): readonly JsonStatement[] {
  const policy = parseJson(document);
  if (!isObject(policy)) return [];
  const statements = [policy['Statement']].flat().filter(isObject);
  // The first version has no variables. A misspelled version is taken for the current one.
  if ((policy['Version'] ?? '2008-10-17') !== '2008-10-17') return statements;
  return JSON.parse(JSON.stringify(statements).replaceAll('${', () => '${$}{')) as JsonStatement[];
}

/** Empty if there are no statements. Those that differ only in their Resource become one. */
export function documentOf(statements: readonly JsonStatement[]): string {
  const groups = Map.groupBy(statements, (one) => keyOf('Resource' in one ? { ...one, Resource: [] } : one));
  const Statement = [...groups.values()].map((group) => {
    const Resource = [...new Set(group.flatMap((one) => valuesOf(one['Resource'])))];
    return Resource.length === 0 ? group[0] : { ...group[0], Resource };
  });
  return Statement.length === 0 ? '' : JSON.stringify({ Version: VERSION, Statement });
}

/** The statements of an identity-based policy, without their Sid, which must be unique. Each Allow has at most one Resource. */
export function userStatementsOf(document: string): readonly JsonStatement[] {
  return statementsOf(document).flatMap(({ Sid: _sid, ...statement }) => {
    const resources = isAllow(statement) ? valuesOf(statement['Resource']) : [];
    return resources.length === 0 ? [statement] : resources.map((Resource) => ({ ...statement, Resource }));
  });
}

/** Anything else counts as a Deny, also a misspelled effect. */
export function isAllow({ Effect }: JsonStatement): boolean {
  return typeof Effect === 'string' && Effect.toLowerCase() === 'allow';
}

/** Equal for statements that differ only in their Sid, or in whether a single value is in a list. */
export function keyOf(statement: JsonStatement): string {
  const fields = (): object =>
    Object.fromEntries(Object.entries(statement).flatMap(([field, value]) => (field === 'Sid' ? [] : [[field, [value].flat()]])));
  const key = keys.get(statement) ?? canonicalJson(fields());
  keys.set(statement, key);
  return key;
}

/** Those that are not among `others`. */
export function except(statements: readonly JsonStatement[], others: readonly JsonStatement[]): readonly JsonStatement[] {
  const known = new Set(statements.length === 0 ? [] : others.map(keyOf));
  return statements.filter((statement) => !known.has(keyOf(statement)));
}

/** Those whose effect `others` do not have already. */
export function uncovered(statements: readonly JsonStatement[], others: readonly JsonStatement[]): readonly JsonStatement[] {
  return except(statements, others).filter((one) => !others.some((other) => isAllow(other) === isAllow(one) && covers(other, one)));
}

export function valuesOf(value: unknown): readonly string[] {
  return [value].flat().filter((one) => typeof one === 'string');
}

/** Whether `outer` applies to every request that `inner` applies to. False if in doubt. */
export function covers(outer: JsonStatement, inner: JsonStatement): boolean {
  return (
    coversIn('Resource', outer, inner) &&
    coversIn('Action', outer, inner) &&
    ['Principal', 'NotPrincipal'].every((field) => isSame(field, outer, inner)) &&
    (outer['Condition'] === undefined || isSame('Condition', outer, inner))
  );
}

/** The part of the identity-based `statement` that `other` applies to as well. If in doubt more, but never more than `statement`. */
export function intersect(statement: JsonStatement, other: JsonStatement): readonly JsonStatement[] {
  const [actions, resources] = [intersectIn('Action', statement, other), intersectIn('Resource', statement, other)];
  const Condition = intersectConditions(statement['Condition'], other['Condition']);
  if (actions === undefined || resources === undefined) return [];
  return [{ Effect: statement['Effect'], ...actions, ...resources, ...(Condition !== undefined && { Condition }) }];
}

const keysOf = (condition: JsonStatement, operator: string): JsonStatement => (isObject(condition[operator]) ? condition[operator] : {});

/** A condition has one list for each operator and key, so two lists that are not known to be narrower than each other leave `ours`. */
function intersectConditions(ours: unknown, theirs: unknown): unknown {
  if (!isObject(ours) || !isObject(theirs)) return ours ?? theirs;
  const merged = Object.keys({ ...ours, ...theirs }).map((operator) => {
    const [first, second] = [keysOf(ours, operator), keysOf(theirs, operator)];
    const valuesFor = (key: string): unknown => {
      const [old, next] = [[first[key] ?? []].flat(), [second[key] ?? []].flat()];
      const added = next.filter((value) => !old.includes(value));
      if (old.length === 0 || next.length === 0) return first[key] ?? second[key];
      if (operator.includes('Not')) return added.length === 0 ? first[key] : [...old, ...added];
      return added.length === 0 ? second[key] : first[key];
    };
    return [operator, Object.fromEntries(Object.keys({ ...first, ...second }).map((key) => [key, valuesFor(key)]))];
  });
  return Object.fromEntries(merged);
}

/** The identity-based statement without these resources. None if the language cannot express that. */
export function withoutResources({ Resource, ...statement }: JsonStatement, arns: readonly string[]): readonly JsonStatement[] {
  const isOnlyS3 = 'Action' in statement && valuesOf(statement['Action']).every((action) => action.startsWith('s3:'));
  const isAboutAll = Resource === undefined || Resource === '*' || (Resource === 'arn:aws:s3:::*' && isOnlyS3);
  return isAboutAll ? [{ ...statement, NotResource: [...valuesOf(statement['NotResource']), ...arns] }] : [];
}

/** The text of a pattern up to its first wildcard or variable. */
export type Stem = { readonly text: string; readonly isWhole: boolean };

/** What the statement's resources begin with. */
export function scopeOf(statement: JsonStatement): readonly Stem[] {
  return valuesOf(statement['Resource'] ?? '*').map((resource) => stemOf(resource.replace(S3_ARN_START, 'arn:aws:s3:::')));
}

/** The one bucket that the scope is within, if there is one. */
export function bucketOf(scope: readonly Stem[]): string | undefined {
  const names = new Set(scope.map(({ text, isWhole }) => /^arn:aws:s3:::([^/]+)\//.exec(isWhole ? `${text}/` : text)?.[1]));
  return names.size === 1 ? [...names][0] : undefined;
}

/** True if in doubt. */
export function mayOverlap(left: readonly Stem[], right: readonly Stem[]): boolean {
  const begins = (start: Stem, other: Stem): boolean => (start.isWhole ? start.text === other.text : other.text.startsWith(start.text));
  return left.some((one) => right.some((other) => begins(one, other) || begins(other, one)));
}

function stemOf(pattern: string): Stem {
  const [text = ''] = pattern.split(/[*?]|\$\{/, 1);
  return { text, isWhole: text === pattern };
}

function isSame(field: string, left: JsonStatement, right: JsonStatement): boolean {
  return canonicalJson([left[field] ?? null].flat()) === canonicalJson([right[field] ?? null].flat());
}

const caseOf = (field: Dimension, pattern: string): string => (field === 'Action' ? pattern.toLowerCase() : pattern);

/** Only `*` stands for all that a wildcard or a variable can. */
function includes(field: Dimension, outer: string, inner: string): boolean {
  return outer === inner || (!/\?|\$\{/.test(outer) && fits(caseOf(field, outer), caseOf(field, inner)));
}

function mayShare(field: Dimension, left: string, right: string): boolean {
  const stems = (pattern: string): readonly Stem[] =>
    field === 'Action' ? [stemOf(pattern.toLowerCase())] : scopeOf({ Resource: pattern });
  return mayOverlap(stems(left), stems(right));
}

function coversIn(field: Dimension, outer: JsonStatement, inner: JsonStatement): boolean {
  const [wide, narrow] = [valuesOf(outer[field]), valuesOf(inner[field])];
  if (narrow.length === 0) return wide.includes('*') || isSame(`Not${field}`, outer, inner);
  if (wide.length > 0) return narrow.every((one) => wide.some((pattern) => includes(field, pattern, one)));
  return narrow.every((one) => !valuesOf(outer[`Not${field}`]).some((pattern) => mayShare(field, pattern, one)));
}

function intersectIn(field: Dimension, statement: JsonStatement, other: JsonStatement): JsonStatement | undefined {
  const fieldOf = (of: JsonStatement): JsonStatement => (field in of ? { [field]: of[field] } : { [`Not${field}`]: of[`Not${field}`] });
  if (coversIn(field, other, statement)) return fieldOf(statement);
  if (coversIn(field, statement, other)) return fieldOf(other);
  const excluded = [statement, other].flatMap((of) => valuesOf(of[`Not${field}`]));
  if (!(field in statement || field in other)) return { [`Not${field}`]: [...new Set(excluded)] };
  const [own, others] = [statement, other].map((of) => valuesOf(of[field] ?? '*')) as [readonly string[], readonly string[]];
  const shared = own
    .flatMap((one) => others.flatMap((pattern) => sharedBy(field, one, pattern)))
    .filter((one) => !excluded.some((pattern) => includes(field, pattern, one)));
  if (shared.length > 0 && !coversIn(field, statement, { [field]: shared }) && !(field in statement)) return fieldOf(statement);
  return shared.length === 0 ? undefined : { [field]: [...new Set(shared)] };
}

function sharedBy(field: Dimension, own: string, other: string): readonly string[] {
  if (includes(field, other, own)) return [own];
  if (includes(field, own, other)) return [other];
  if (!mayShare(field, own, other)) return [];
  const actions = field === 'Action' ? actionsOf(own).map(({ name }) => name) : [];
  return actions.length === 0 ? [own] : actions.filter((name) => fits(other.toLowerCase(), name));
}
