/** The policy that a bucket is to have. While that of its spec is invalid, it is the previous one with each new Deny that is valid. Pure. */
import { hasReason } from '../../../node/client/error-reasons.ts';
import { documentOf, except, isAllow, type JsonStatement, statementsOf, uncovered } from '../../../node/policy/json-statements.ts';
import { bindPolicy, type Directory, principalsOf, storedStatementsOf } from '../../../node/policy/missing-principals.ts';
import { parseName, replacePrincipals } from '../../../node/policy/principals.ts';
import { withComplianceRule } from '../bucket/compliance-lock.ts';
import { namesDeletedPrincipal, wasApplied } from '../bucket/marks.ts';
import { mayBeOfResource } from '../user/user-name.ts';
import { endedAllows } from './ended-allows.ts';
import { lostCondition } from './lost-conditions.ts';
import { onlyRevocations } from './only-revocations.ts';
import type { Refusals, Stored, WantedBucket } from './state.ts';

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
  /** The OpenLakeUsers whom the Deny statements of a valid policy name. `unknown` ones have never existed, and may be misspelled. */
  readonly denied?: Readonly<Record<'known' | 'unknown', readonly string[]>> | undefined;
  /** Whether the resource has applied the stored policy. */
  readonly isOwn?: boolean;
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

/** A bucket with what the cluster has for it. */
type Observed = {
  readonly bucket: WantedBucket;
  /** The stored document. */
  readonly present: string;
  /** Its statements, in the form in which they can be written again. */
  readonly previous: readonly JsonStatement[];
  readonly refusals: Refusals;
  readonly directory: Directory;
};

export function bucketGoal(wanted: WantedBucket, stored: Stored, directory: Directory): BucketGoal {
  const present = stored.buckets.get(wanted.name)?.policy ?? '';
  const isOwn = wanted.marks?.some((mark) => wasApplied(mark, present)) === true;
  const bucket = isOwn && wanted.reverts === true ? { ...wanted, policy: '' } : wanted;
  const refusals: Refusals = stored.refusals.get(`bucket/${bucket.name}`) ?? new Map();
  const observed = { bucket, present, previous: storedStatementsOf(present, directory), refusals, directory };
  const whole = wholeGoal(observed);
  const denied = whole.problem === undefined ? findDenied(observed) : undefined;
  const goal = { ...whole, denied, isOwn };
  const onlyRevokes = bucket.onlyRevokes === true || Boolean(denied?.unknown.length);
  return onlyRevokes && goal.document !== present ? { ...goal, document: revocationsTowards(goal.document, observed) } : goal;
}

/** A missing name in NotPrincipal only denies more. */
function findDenied({ bucket: { policy = '', deniedUsers = [] }, directory }: Observed): BucketGoal['denied'] {
  const denials = statementsOf(policy).filter((statement) => !isAllow(statement) && 'Principal' in statement);
  const denied = { known: [] as string[], unknown: [] as string[] };
  for (const arn of new Set(denials.flatMap(principalsOf))) {
    const name = parseName(arn, directory.account);
    if (name?.kind !== 'user' || !mayBeOfResource(name.name)) continue;
    denied[directory.find(name, arn) === 'expected' && !deniedUsers.includes(arn) ? 'unknown' : 'known'].push(arn);
  }
  return denied;
}

function revocationsTowards(goal: string, { present, previous, refusals }: Observed): string {
  const next = onlyRevocations(previous, statementsOf(goal));
  const document = documentOf(next);
  const isSame = except(next, previous).length === 0 && except(previous, next).length === 0;
  return isSame || refusals.has(document) ? present : document;
}

function wholeGoal(observed: Observed): BucketGoal {
  const { bucket, present, previous, refusals } = observed;
  const { document, expected, problem: mistake } = goalOfSpec(observed);
  const refusal = document === present ? undefined : refusals.get(document);
  const problem = mistake ?? lostCondition(statementsOf(document), previous) ?? refusal?.message;
  if (problem === undefined) return { document, expected };
  if (!hasReason(refusal, 'SetByAdministrator')) return goalWhileRejected(problem, observed);
  if (bucket.policy === undefined) return { document: present, expected: [] };
  return { document: present, expected: [], problem, isRestricted: true };
}

/** The spec's policy with its principals bound. Its problem is one that validation finds. */
function goalOfSpec(observed: Observed): BucketGoal {
  const { bucket, present, directory } = observed;
  const namesDeleted = missingPrincipalsIn(present, directory).length > 0;
  const bound =
    bucket.policy === undefined
      ? { document: leftPolicy(observed), expected: [], problem: undefined }
      : bindPolicy(bucket.policy, bucket.name, namesDeleted ? acceptingAnyArn(directory) : directory);
  const written = withComplianceRule(bound.document, bucket);
  if (!namesDeleted) return { document: written, expected: [...new Set(bound.expected)], problem: bound.problem };

  const isStored = withoutMissing(written, directory) === withoutMissing(present, directory);
  const deleted = bucket.policy === undefined ? [] : missingPrincipalsIn(written, directory);
  return { document: isStored ? present : written, expected: [...new Set([...bound.expected, ...deleted])], problem: bound.problem };
}

/** The previous policy with each new Deny that is valid. */
function goalWhileRejected(problem: string, observed: Observed): BucketGoal {
  const { bucket, present, previous, refusals } = observed;
  const statements = statementsOf(bucket.policy ?? '');
  const writtenDenials = statements.filter((statement) => !isAllow(statement));
  const validDenials = boundDenials(statements, observed);
  const lacksDenial = statements.length === 0 || validDenials.length < writtenDenials.length;

  const added = uncovered(validDenials, previous);
  // Nodes may reject one of them, which must not hold up the others.
  const singles = added.slice(0, MAX_SINGLE_TRIES).map((denial) => [denial]);
  const additions = added.length === 0 ? [] : [added, ...singles];
  const extended = additions.map((denials) => withComplianceRule(documentOf([...previous, ...denials]), bucket));
  const document = [...extended, presentWithRule(observed)].find((choice) => !refusals.has(choice)) ?? present;
  return { document, expected: [], problem, lacksDenial };
}

/** Each Deny that is valid in isolation, as nodes accept it now. */
function boundDenials(statements: readonly JsonStatement[], { bucket, directory }: Observed): readonly JsonStatement[] {
  const denials = statements.filter((statement) => !isAllow(statement));
  return denials.flatMap((denial) => statementsOf(bindPolicy(documentOf([denial]), bucket.name, directory).document));
}

/** The stored policy, without the Allow statements of deleted resources. */
function leftPolicy(observed: Observed): string {
  const { bucket, present, previous } = observed;
  const ended = bucket.ending === undefined ? [] : endedAllows(bucket.ending, observed);
  if (ended.length === 0) return presentWithRule(observed);
  // The ID of a deleted user cannot be written again, so the Deny that covers them if they return comes from the spec.
  const denials = namesDeletedPrincipal(present) ? boundDenials(statementsOf(bucket.ending?.declared ?? ''), observed) : [];
  return withComplianceRule(documentOf([...except(previous, ended), ...uncovered(denials, previous)]), bucket);
}

/** The stored policy, changed only if it must gain or lose the rule about compliance mode. */
function presentWithRule({ bucket, present, previous }: Observed): string {
  return withComplianceRule(present, bucket) === present ? present : withComplianceRule(documentOf(previous), bucket);
}

/** Nodes keep a deleted principal valid if the stored policy names it, but show only its ID. So they decide which ARNs these are. */
function acceptingAnyArn(directory: Directory): Directory {
  return { ...directory, find: (name, principal) => directory.find(name, principal) ?? (name.kind === 'id' ? undefined : 'present') };
}

function missingPrincipalsIn(document: string, directory: Directory): readonly string[] {
  const principals = statementsOf(document).flatMap(principalsOf);
  return principals.filter((principal) => isMissing(principal, directory));
}

/** For comparisons: the spec has the ARN of a deleted principal, and the stored policy its ID. */
function withoutMissing(document: string, directory: Directory): string {
  return document && replacePrincipals(document, (principal) => (isMissing(principal, directory) ? '' : principal));
}

/** Whether it is the ARN or unique ID of a user or role who does not exist, and cannot be an OpenLakeUser's. */
function isMissing(principal: string, { account, find }: Directory): boolean {
  const name = parseName(principal, account);
  return name !== undefined && /^(arn:|AIDA|AROA)/.test(principal) && find(name, principal) === undefined;
}
