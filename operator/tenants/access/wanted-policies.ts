/** The inline policies that a user's spec asks for, and whether each is valid. Pure. */
import { BUCKETS_POLICY, RESOURCE_POLICY_PREFIX } from '../../../node/names/namespace-protocol.ts';
import { compactBytes } from '../../../node/policy/json.ts';
import { documentOf, type JsonStatement } from '../../../node/policy/json-statements.ts';
import { problemOf } from '../../../node/policy/missing-principals.ts';
import { readUserPolicy } from '../../../node/policy/user-policy.ts';
import { accessPolicy } from '../user/access-policy.ts';
import type { Stored, WantedUser } from './state.ts';

/** An entry of `spec.policies` is stored under this prefix and its position. */
export const OWN_POLICY_PREFIX: string = `${RESOURCE_POLICY_PREFIX}policy-`;
/** That of node/iam/operations/inline-policies.ts. */
const MAX_BYTES = 20_480;
const ONLY_AT_HOME = 'expected none, because they are allowed only in the namespace of the cluster';

export type WantedPolicy = {
  readonly name: string;
  /** The field of the spec that it comes from. */
  readonly field: string;
  readonly text: string;
  /** Undefined if it is valid. */
  readonly problem: string | undefined;
};

/** One for `spec.buckets`, and one for each of `spec.policies`. */
export function wantedPolicies(user: WantedUser, { stored, home }: { stored: Stored; home: string }): readonly WantedPolicy[] {
  const ownBuckets = user.buckets.filter(({ name }) => !isForeignBucket(name, { user, stored }));
  const ofBuckets = { name: BUCKETS_POLICY, field: 'spec.buckets', text: accessPolicy(ownBuckets), problem: undefined };
  const refusals = stored.refusals.get(`user/${user.name}`);
  const written = user.policies.map((text, index) => ({
    name: `${OWN_POLICY_PREFIX}${index}`,
    field: `spec.policies[${index}]`,
    text,
    problem: user.namespace === home ? (checkPolicy(text) ?? refusals?.get(text)?.message) : ONLY_AT_HOME,
  }));
  return [ofBuckets, ...written];
}

/** Whether the cluster says that the user's namespace does not own it. The status of a bucket is not trusted for that. */
export function isForeignBucket(name: string, { user, stored }: { user: WantedUser; stored: Stored }): boolean {
  const bucket = stored.buckets.get(name);
  return bucket !== undefined && bucket.namespace !== user.namespace;
}

export function isValidStatement(statement: JsonStatement): boolean {
  return checkPolicy(documentOf([statement])) === undefined;
}

function checkPolicy(text: string): string | undefined {
  if (compactBytes(text) > MAX_BYTES) return `LimitExceeded: Maximum policy size of ${MAX_BYTES} bytes exceeded`;
  const problem = text === '' ? undefined : problemOf(() => readUserPolicy(text));
  return problem && `MalformedPolicyDocument: ${problem}`;
}
