/** The policy that a bucket is to have. While that of its spec is invalid, it is the previous one with each new Deny that is valid. Pure. */
import { hasReason } from '../../../node/client/error-reasons.ts';
import { documentOf, except, isAllow, statementsOf, uncovered } from '../../../node/policy/json-statements.ts';
import { bindPolicy, type Directory, principalsOf, storedStatementsOf } from '../../../node/policy/missing-principals.ts';
import { parseName, replacePrincipals } from '../../../node/policy/principals.ts';
import { withComplianceRule } from '../bucket/compliance-lock.ts';
import { mayBeOfResource } from '../user/user-name.ts';
import { onlyRevocations } from './only-revocations.ts';
import type { Stored, WantedBucket } from './state.ts';

/** Each takes a round of the pass. */
const MAX_SINGLE_TRIES = 4;

export type BucketGoal = {
  readonly document: string;
  /** The ARNs of OpenLakeUsers who do not exist yet, and of other principals that were deleted. */
  readonly expected: readonly string[];
  readonly problem?: string | undefined;
  /** Whether the problem is an administrator's policy. */
  readonly isRestricted?: boolean;
  /** Whether the problem may be in a Deny. */
  readonly lacksDenial?: boolean;
};

/** `taken`: the ARNs of users who have the name of an OpenLakeUser, but are not theirs. They must not get its Allow. */
export function directoryOf({ account, principals }: Stored, policy: string, taken: readonly string[]): Directory {
  const isBound = (arn: string): boolean => statementsOf(policy).some((one) => isAllow(one) && principalsOf(one).includes(arn));
  return {
    account,
    find: (name, principal) => {
      const exists = principals.has(name.kind === 'session' ? `role/${name.name}` : principal);
      if (exists && (!taken.includes(principal) || isBound(principal))) return 'present';
      return name.kind === 'user' && name.path === '/' && mayBeOfResource(name.name) ? 'expected' : undefined;
    },
  };
}

export function bucketGoal(bucket: WantedBucket, stored: Stored, directory: Directory): BucketGoal {
  const goal = wholeGoal(bucket, stored, directory);
  const present = stored.buckets.get(bucket.name)?.policy ?? '';
  if (bucket.onlyRevokes !== true || goal.document === present) return goal;
  const previous = storedStatementsOf(present, directory);
  const next = onlyRevocations(previous, statementsOf(goal.document));
  const document = documentOf(next);
  const isSame = except(next, previous).length === 0 && except(previous, next).length === 0;
  const isRefused = stored.refusals.get(`bucket/${bucket.name}`)?.has(document) === true;
  return { ...goal, document: isSame || isRefused ? present : document };
}

function wholeGoal(bucket: WantedBucket, stored: Stored, directory: Directory): BucketGoal {
  const { name, policy } = bucket;
  const present = stored.buckets.get(name)?.policy ?? '';
  const refusals = stored.refusals.get(`bucket/${name}`);
  const withRule = (text: string): string => withComplianceRule(text, bucket);
  const previous = storedStatementsOf(present, directory);
  const unchanged = withRule(present) === present ? present : withRule(documentOf(previous));
  // Nodes keep a deleted principal valid if the stored policy names it, but show only its ID. So they decide which ARNs these are.
  const isGone = (principal: string): boolean => isMissing(principal, directory);
  const hasDeleted = statementsOf(present).flatMap(principalsOf).some(isGone);
  const find: Directory['find'] = (who, arn) => directory.find(who, arn) ?? (hasDeleted && who.kind !== 'id' ? 'present' : undefined);
  const bound = policy === undefined ? { document: unchanged, expected: [] } : bindPolicy(policy, name, { ...directory, find });
  const withoutNames = (text: string): string => text && replacePrincipals(text, (principal) => (isGone(principal) ? '' : principal));
  const written = withRule(bound.document);
  const document = hasDeleted && withoutNames(written) === withoutNames(present) ? present : written;
  const refusal = document === present ? undefined : refusals?.get(document);
  const problem = bound.problem ?? refusal?.message;
  const deleted = hasDeleted && policy !== undefined ? statementsOf(written).flatMap(principalsOf).filter(isGone) : [];
  if (problem === undefined) return { document, expected: [...new Set([...bound.expected, ...deleted])] };

  if (hasReason(refusal, 'SetByAdministrator'))
    return { document: present, expected: [], ...(policy !== undefined && { problem, isRestricted: true }) };
  const valid = statementsOf(policy ?? '').flatMap((one) => (isAllow(one) ? [] : [bindPolicy(documentOf([one]), name, directory)]));
  const denials = valid.flatMap((one) => statementsOf(one.document));
  const added = uncovered(denials, previous);
  // Nodes may reject one of them, which must not hold up the others.
  const choices = added.length === 0 ? [] : [added, ...added.slice(0, MAX_SINGLE_TRIES).map((one) => [one])];
  const documents = [...choices.map((more) => withRule(documentOf([...previous, ...more]))), unchanged];
  const lacksDenial = statementsOf(policy ?? '').length === 0 || denials.length < valid.length;
  return { document: documents.find((one) => refusals?.has(one) !== true) ?? present, expected: [], problem, lacksDenial };
}

/** Whether it is the ARN or unique ID of a user or role who does not exist, and cannot be an OpenLakeUser's. */
function isMissing(principal: string, { account, find }: Directory): boolean {
  const name = parseName(principal, account);
  return name !== undefined && /^(arn:|AIDA|AROA)/.test(principal) && find(name, principal) === undefined;
}
