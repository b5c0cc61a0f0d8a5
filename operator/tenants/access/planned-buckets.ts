/** The goal of each bucket's policy, and the buckets to which no user may gain access meanwhile. Pure. */
import { statementsOf } from '../../../node/policy/json-statements.ts';
import { storedStatementsOf } from '../../../node/policy/missing-principals.ts';
import { type BucketGoal, bucketGoal, directoryOf } from './bucket-goal.ts';
import type { ChangingPolicy, Holder, Stored, WantedBucket } from './state.ts';

export type PlannedBuckets = {
  /** By name. Paused buckets have none, nor have those that were not read or that another namespace owns. */
  readonly goals: ReadonlyMap<string, BucketGoal>;
  readonly changingPolicies: readonly ChangingPolicy[];
  /** The buckets to which no grant may grow, because the policy of their spec may not be in effect. */
  readonly frozen: readonly string[];
  /** Those of them whose policy may lack a Deny of the spec. */
  readonly undenied: readonly string[];
};

type Context = { readonly stored: Stored; readonly takenArns: readonly string[] };
type PlannedBucket = { readonly bucket: WantedBucket; readonly goal: BucketGoal; readonly changingPolicy?: ChangingPolicy };

export function planBuckets(wanted: readonly WantedBucket[], context: Context): PlannedBuckets {
  const { buckets: stored } = context.stored;
  const unread = wanted.filter(({ name }) => !stored.has(name));
  const owned = wanted.filter(({ name, namespace }) => stored.get(name)?.namespace === namespace);
  const planned = owned.filter(({ isPaused }) => !isPaused).map((bucket) => planBucket(bucket, context));
  const goals = new Map(planned.map(({ bucket, goal }) => [bucket.name, goal]));
  const notInEffect = owned.filter((bucket) => !isWholeSpec(goals.get(bucket.name), bucket));
  const frozen = [...unread, ...notInEffect].map(({ name }) => name);
  return {
    goals,
    changingPolicies: planned.flatMap(({ changingPolicy }) => changingPolicy ?? []),
    frozen,
    undenied: frozen.filter((name) => mayLackDenial(goals.get(name))),
  };
}

function planBucket(bucket: WantedBucket, { stored, takenArns }: Context): PlannedBucket {
  const { name } = bucket;
  const present = stored.buckets.get(name)?.policy ?? '';
  const directory = directoryOf(stored, present, takenArns);
  const goal = bucketGoal(bucket, stored, directory);
  if (goal.document === present) return { bucket, goal };
  const holder: Holder = `bucket/${name}`;
  const changingPolicy: ChangingPolicy = {
    holder,
    name,
    policyName: '',
    userArn: undefined,
    present,
    document: goal.document,
    stored: storedStatementsOf(present, directory),
    goal: statementsOf(goal.document),
    hasFailed: stored.failures.has(holder),
    // Adding the valid Denies of a rejected policy to one that was set through S3 does not make that the resource's.
    isOwn: goal.isOwn === true || (Boolean(bucket.policy) && (goal.problem === undefined || present === '')),
  };
  return { bucket, goal, changingPolicy };
}

/** Whether the goal is all that the spec asks for. */
function isWholeSpec(goal: BucketGoal | undefined, { isOmitted, onlyRevokes }: WantedBucket): boolean {
  if (goal === undefined || onlyRevokes === true || mayMisspellUser(goal)) return false;
  // A namespace omits the policy in order to leave it to an administrator.
  const isLeftToAdministrator = isOmitted && goal.isRestricted === true;
  return goal.problem === undefined || isLeftToAdministrator;
}

const mayMisspellUser = ({ denied }: BucketGoal): boolean => Boolean(denied?.unknown.length);
const mayLackDenial = (goal: BucketGoal | undefined): boolean => goal === undefined || goal.lacksDenial === true || mayMisspellUser(goal);
