/**
 * The inline policies that a user is to have. Pure.
 *
 * An invalid policy leaves the previous one in its place, with each new Deny that is valid. Where access must not grow, the user has what
 * both the cluster and the spec grant.
 */
import { BUCKETS_POLICY, bucketArns, LOCKOUT_POLICY, RESOURCE_POLICY_PREFIX } from '../../../node/names/namespace-protocol.ts';
import { compactBytes } from '../../../node/policy/json.ts';
import * as json from '../../../node/policy/json-statements.ts';
import { problemOf } from '../../../node/policy/missing-principals.ts';
import { readUserPolicy } from '../../../node/policy/user-policy.ts';
import { accessPolicy } from '../user/access-policy.ts';
import type { Stored, WantedUser } from './state.ts';

/** Release 0.4.0 denied a whole bucket in it while that bucket's policy was rejected. */
const WITHHELD_POLICY = `${RESOURCE_POLICY_PREFIX}withheld-buckets`;
/** That of node/iam/operations/inline-policies.ts. */
const MAX_BYTES = 20_480;
const ONLY_AT_HOME = 'expected none, because they are allowed only in the namespace of the cluster';

export type UserGoal = {
  /** By policy name, for all that are stored or wanted, apart from the lockout. */
  readonly documents: ReadonlyMap<string, string>;
  readonly problems: readonly string[];
  /** The frozen buckets on which the user lacks something. */
  readonly held: readonly string[];
};

/** `frozen`: the buckets to which no grant may grow. */
type Context = { readonly stored: Stored; readonly home: string; readonly frozen: readonly string[] };
type Statements = readonly json.JsonStatement[];

export function userGoal(user: WantedUser, { stored, home, frozen }: Context): UserGoal {
  const present = new Map([...(stored.users.get(user.name)?.policies ?? [])].filter(([name]) => name !== LOCKOUT_POLICY));
  const refusals = stored.refusals.get(`user/${user.name}`);
  const isHome = user.namespace === home;
  // The status of a bucket is not trusted: the cluster must confirm that the namespace owns it.
  const owned = user.buckets.filter(({ name }) => (stored.buckets.get(name) ?? user).namespace === user.namespace);
  const wanted = [
    { name: BUCKETS_POLICY, field: 'spec.buckets', text: accessPolicy(owned), problem: undefined },
    ...user.policies.map((text, index) => ({
      name: `${RESOURCE_POLICY_PREFIX}policy-${index}`,
      field: `spec.policies[${index}]`,
      text,
      problem: isHome ? (checkPolicy(text) ?? refusals?.get(text)?.message) : ONLY_AT_HOME,
    })),
  ];
  const problems = wanted.flatMap(({ field, problem }) => (problem === undefined ? [] : [`${field}: ${problem}`]));
  const texts = new Map([
    ...[...present.keys()].map((name) => [name, ''] as const),
    ...wanted.map(({ name, text }) => [name, text] as const),
  ]);
  if (problems.length === 0 && [...texts].every(([name, text]) => text === (present.get(name) ?? '')))
    return { documents: texts, problems, held: [] };

  const before = [...present.values()].flatMap(json.userStatementsOf);
  const allowed = before.filter(json.isAllow);
  const invalid = wanted.filter(({ problem }) => problem !== undefined);
  // Until the Deny that a policy may be meant to have is in effect, any new Allow could exceed the spec.
  const lacksDenial = invalid.some(({ text }) => {
    const statements = json.userStatementsOf(text);
    return (
      (statements.length === 0 && text !== '') ||
      statements.some((one) => !json.isAllow(one) && (!isValid(one) || json.uncovered([one], before).length > 0))
    );
  });
  const held = new Set<string>();
  const frozenIn = (statement: json.JsonStatement): readonly string[] =>
    frozen.filter((name) => {
      const whole = { ...statement, Resource: bucketArns(name) };
      // Another namespace must not hold up what a statement says about other buckets.
      const isTrusted = (stored.buckets.get(name) ?? user).namespace === user.namespace;
      return isTrusted ? json.mayOverlap(json.scopeOf(statement), json.scopeOf(whole)) : json.covers(whole, statement);
    });
  const limit = (statement: json.JsonStatement, isFrozen: boolean): Statements => {
    const buckets = json.isAllow(statement) ? frozenIn(statement) : [];
    if (!json.isAllow(statement) || (!isFrozen && buckets.length === 0)) return [statement];
    if (allowed.some((one) => json.covers(one, statement))) return [statement];
    for (const name of buckets) held.add(name);
    const elsewhere = isFrozen ? [] : json.withoutResources(statement, buckets.flatMap(bucketArns));
    return [...elsewhere, ...allowed.flatMap((one) => json.intersect(one, statement))];
  };
  const valid = wanted.flatMap(({ text, problem }) => (problem === undefined ? json.userStatementsOf(text) : []));
  const goalOf = (name: string, isFrozen: boolean): string => {
    const text = texts.get(name) ?? '';
    const [statements, previous] = [json.userStatementsOf(text), json.userStatementsOf(present.get(name) ?? '')];
    const isInvalid = invalid.some((one) => one.name === name);
    const keepsDenials = isFrozen || (isHome && invalid.length > 0);
    const denials = previous.filter((one) => !json.isAllow(one) && name !== WITHHELD_POLICY && (keepsDenials || frozenIn(one).length > 0));
    const own = isInvalid
      ? salvage(statements, isHome ? { previous, allowed, valid } : undefined)
      : statements.flatMap((one) => limit(one, isFrozen));
    const goal = [...own, ...json.except(denials, valid)];
    return !isInvalid && goal.length === statements.length && json.except(goal, statements).length === 0 ? text : json.documentOf(goal);
  };
  const isFrozen = lacksDenial || user.standing !== 'active';
  const first = new Map([...texts.keys()].map((name) => [name, goalOf(name, isFrozen)]));
  const refused = wanted.flatMap(({ name, field, problem }) => {
    const refusal = problem === undefined ? refusals?.get(first.get(name) ?? '') : undefined;
    return refusal === undefined ? [] : [`${field}: ${refusal.message}`];
  });
  const documents = [...first].map(([name, document]) => {
    if (refusals?.has(document) !== true) return [name, refused.length > 0 ? goalOf(name, true) : document] as const;
    // The previous grants cannot simply stay: another namespace may own their buckets by now.
    const last = name === BUCKETS_POLICY ? '' : (present.get(name) ?? '');
    return [name, refusals.has(goalOf(name, true)) ? last : goalOf(name, true)] as const;
  });
  return { documents: new Map(documents), problems: [...problems, ...refused], held: [...held] };
}

/** What applies in place of an invalid policy. An Allow also stays if the policy had it in another position, or has it with one mistake. */
function salvage(statements: Statements, from: Readonly<Record<'previous' | 'allowed' | 'valid', Statements>> | undefined): Statements {
  const denials = statements.filter((one) => !json.isAllow(one) && isValid(one));
  if (from === undefined) return denials;
  const meant = statements.flatMap((one) => {
    if (!isValid(one)) return json.except(from.allowed, from.valid).filter((stored) => mistakes(stored, one) <= 1);
    return json.isAllow(one) ? from.allowed.flatMap((stored) => json.intersect(stored, one)) : [];
  });
  return [...json.except(from.previous.filter(json.isAllow), from.valid), ...meant, ...denials];
}

const mistakes = (stored: json.JsonStatement, one: json.JsonStatement): number =>
  Object.keys(stored).filter((field) => json.keyOf({ value: stored[field] }) !== json.keyOf({ value: one[field] ?? null })).length;

const isValid = (one: json.JsonStatement): boolean => checkPolicy(json.documentOf([one])) === undefined;

function checkPolicy(text: string): string | undefined {
  if (compactBytes(text) > MAX_BYTES) return `LimitExceeded: Maximum policy size of ${MAX_BYTES} bytes exceeded`;
  const problem = text === '' ? undefined : problemOf(() => readUserPolicy(text));
  return problem && `MalformedPolicyDocument: ${problem}`;
}
