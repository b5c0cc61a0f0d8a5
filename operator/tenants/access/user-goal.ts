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
import { describeAllows, isMark, keptAllows } from './kept-allows.ts';
import type { Stored, WantedUser } from './state.ts';

/** Release 0.4.0 denied a whole bucket in it while that bucket's policy was rejected. */
const WITHHELD_POLICY = `${RESOURCE_POLICY_PREFIX}withheld-buckets`;
const OWN_POLICY_PREFIX = `${RESOURCE_POLICY_PREFIX}policy-`;
/** That of node/iam/operations/inline-policies.ts. */
const MAX_BYTES = 20_480;
const ONLY_AT_HOME = 'expected none, because they are allowed only in the namespace of the cluster';

export type UserGoal = {
  /** By policy name, for all that are stored or wanted, apart from the lockout. */
  readonly documents: ReadonlyMap<string, string>;
  readonly problems: readonly string[];
  /** The Allows that stay in effect in place of the rejected `spec.policies`. */
  readonly kept?: readonly { readonly policy: string; readonly statement: string }[];
  /** The frozen buckets on which the user lacks something. */
  readonly held: readonly string[];
};

/** `frozen`: the buckets to which no grant may grow. `undenied`: those of them whose policy may lack a Deny. */
type Context = { readonly stored: Stored; readonly home: string } & Readonly<Record<'frozen' | 'undenied', readonly string[]>>;
type Statements = readonly json.JsonStatement[];

export function userGoal(user: WantedUser, { stored, home, frozen, undenied }: Context): UserGoal {
  const present = new Map([...(stored.users.get(user.name)?.policies ?? [])].filter(([name]) => name !== LOCKOUT_POLICY));
  const refusals = stored.refusals.get(`user/${user.name}`);
  const isHome = user.namespace === home;
  // The status of a bucket is not trusted: the cluster must confirm that the namespace owns it.
  const owned = user.buckets.filter(({ name }) => (stored.buckets.get(name) ?? user).namespace === user.namespace);
  const wanted = [
    { name: BUCKETS_POLICY, field: 'spec.buckets', text: accessPolicy(owned), problem: undefined },
    ...user.policies.map((text, index) => ({
      name: `${OWN_POLICY_PREFIX}${index}`,
      field: `spec.policies[${index}]`,
      text,
      problem: isHome ? (checkPolicy(text) ?? refusals?.get(text)?.message) : ONLY_AT_HOME,
    })),
  ];
  const invalid = wanted.filter(({ problem }) => problem !== undefined);
  const texts = new Map([...present.keys()].map((name) => [name, '']));
  for (const { name, text } of wanted) texts.set(name, text);
  if (invalid.length === 0 && [...texts].every(([name, text]) => text === (present.get(name) ?? '')))
    return { documents: texts, problems: [], held: [] };

  const before = [...present.values()].flatMap(json.userStatementsOf);
  const allowed = before.filter((one) => json.isAllow(one) && !isMark(one));
  // Until the Deny that a policy may be meant to have is in effect, any new Allow could exceed the spec.
  const isMissing = (one: json.JsonStatement): boolean => !json.isAllow(one) && (!isValid(one) || json.uncovered([one], before).length > 0);
  const written = invalid.flatMap(({ text }) => (text === '' ? [] : [json.userStatementsOf(text)]));
  const lacksDenial = written.some((statements) => statements.length === 0 || statements.some(isMissing));
  // Without the Deny that it stands in for, the end of that lockout could let in a user who never had access.
  const withheld = json.statementsOf(present.get(WITHHELD_POLICY) ?? '').flatMap((one) => json.valuesOf(one['Resource']));
  const held = new Set(undenied.filter((name) => bucketArns(name).some((arn) => withheld.includes(arn))));
  const lockout = json.documentOf([...held].map((name) => ({ Effect: 'Deny', Action: 's3:*', Resource: bucketArns(name) })));
  const frozenIn = (statement: json.JsonStatement): readonly string[] =>
    frozen.filter((name) => {
      const whole = { ...statement, Resource: bucketArns(name) };
      // Another namespace must not hold up what a statement says about other buckets.
      const isTrusted = (stored.buckets.get(name) ?? user).namespace === user.namespace;
      return isTrusted ? json.mayOverlap(json.scopeOf(statement), json.scopeOf(whole)) : json.covers(whole, statement);
    });
  const limit = (statement: json.JsonStatement, isFrozen: boolean): Statements => {
    if (!json.isAllow(statement)) return [statement];
    const buckets = frozenIn(statement);
    if ((!isFrozen && buckets.length === 0) || allowed.some((one) => json.covers(one, statement))) return [statement];
    for (const name of buckets) held.add(name);
    const elsewhere = isFrozen ? [] : json.withoutResources(statement, buckets.flatMap(bucketArns));
    return [...elsewhere, ...allowed.flatMap((one) => json.intersect(one, statement))];
  };
  const valid = wanted.flatMap(({ text, problem }) => (problem === undefined ? json.userStatementsOf(text) : []));
  const storedOwn = [...present].flatMap(([name, text]) => (name.startsWith(OWN_POLICY_PREFIX) ? [{ name, text }] : []));
  const goalOf = (name: string, isFrozen: boolean): string => {
    if (name === WITHHELD_POLICY) return lockout;
    const text = texts.get(name) ?? '';
    const [statements, previous] = [json.userStatementsOf(text), json.userStatementsOf(present.get(name) ?? '')];
    const isInvalid = invalid.some((one) => one.name === name);
    const keepsDenials = isFrozen || (isHome && invalid.length > 0);
    const denials = previous.filter((one) => !json.isAllow(one) && (keepsDenials || frozenIn(one).length > 0));
    // Of an invalid policy, a valid Deny applies, and a valid Allow as far as the user has it already.
    const usable = isInvalid ? statements.filter((one) => isValid(one) && (isHome || !json.isAllow(one))) : statements;
    const kept = isInvalid && isHome ? keptAllows({ name, text }, { invalid, stored: storedOwn, valid }) : [];
    const goal = [...kept, ...usable.flatMap((one) => limit(one, isFrozen || isInvalid)), ...json.except(denials, valid)];
    return !isInvalid && goal.length === statements.length && json.except(goal, statements).length === 0 ? text : json.documentOf(goal);
  };
  const isFrozen = lacksDenial || user.standing !== 'active';
  const first = new Map([...texts.keys()].map((name) => [name, goalOf(name, isFrozen)]));
  const refused = wanted.flatMap(({ name, field, problem }) => {
    const refusal = problem === undefined ? refusals?.get(first.get(name) ?? '') : undefined;
    return refusal === undefined ? [] : [{ name, field, problem: refusal.message }];
  });
  const documents = [...first].map(([name, document]) => {
    if (refusals?.has(document) !== true) return [name, refused.length > 0 ? goalOf(name, true) : document] as const;
    // The previous grants cannot simply stay: another namespace may own their buckets by now.
    const last = name === BUCKETS_POLICY ? '' : (present.get(name) ?? '');
    return [name, refusals.has(goalOf(name, true)) ? last : goalOf(name, true)] as const;
  });
  const [goals, rejected] = [new Map(documents), [...invalid, ...refused]];
  const problems = rejected.map(({ field, problem }) => `${field}: ${problem}`);
  const kept = rejected
    .filter(({ name }) => name !== BUCKETS_POLICY)
    .flatMap(({ name, field }) => describeAllows(goals.get(name) ?? '').map((statement) => ({ policy: field, statement })));
  return { documents: goals, problems, kept, held: [...held] };
}

const isValid = (one: json.JsonStatement): boolean => checkPolicy(json.documentOf([one])) === undefined;

function checkPolicy(text: string): string | undefined {
  if (compactBytes(text) > MAX_BYTES) return `LimitExceeded: Maximum policy size of ${MAX_BYTES} bytes exceeded`;
  const problem = text === '' ? undefined : problemOf(() => readUserPolicy(text));
  return problem && `MalformedPolicyDocument: ${problem}`;
}
