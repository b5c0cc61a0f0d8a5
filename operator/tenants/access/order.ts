/**
 * Orders the changes of policies, which are written one at a time. Pure.
 *
 * Among statements that can apply to one request, a new Deny comes before a new Allow, that before the removal of an Allow, and that before
 * the removal of a Deny. So each state grants no more than the old or the new one, and no less than both. An Allow that nothing replaces is
 * removed at once. A bucket's statements come before all that widens a user's access, because nodes may yet reject that bucket's policy.
 */
import { bucketArns } from '../../../node/names/namespace-protocol.ts';
import {
  bucketOf,
  except,
  isAllow,
  type JsonStatement,
  mayOverlap,
  type Stem,
  scopeOf,
  uncovered,
} from '../../../node/policy/json-statements.ts';
import { mayConcern } from '../../../node/policy/missing-principals.ts';
import type { ChangingPolicy } from './state.ts';

/** A change waits only for earlier stages, so no two changes wait for each other. */
const STAGES = ['addDeny', 'addBucketAllow', 'addUserAllow', 'removeAllow', 'removeDeny'] as const;

export type Change = {
  readonly policy: ChangingPolicy;
  readonly statement: JsonStatement;
  readonly scope: readonly Stem[];
  /** If the scope is within one. */
  readonly bucket: string | undefined;
  readonly stage: (typeof STAGES)[number];
  /** Whether another change has to be in effect first. */
  readonly waits: boolean;
  /** The new Denies and revocations of other policies among those. Ahead of them, it could grant what neither spec grants. */
  readonly awaitedLimits: readonly Change[];
  /** Whether it has failed, or waits for one that has. */
  readonly isStuck: boolean;
};

export function orderChanges(policies: readonly ChangingPolicy[]): readonly Change[] {
  const all = policies.flatMap(changesOf);
  let ordered: readonly Change[] = [];
  for (const stage of STAGES) {
    const ofStage = all.filter((change) => change.stage === stage);
    const decided = placeBehind(ordered, ofStage);
    ordered = [...ordered, ...(stage === 'addBucketAllow' ? waitTogether(decided) : decided)];
  }
  return ordered;
}

/** Says for each change of a stage whether it waits for one of the earlier stages. */
function placeBehind(earlier: readonly Change[], changes: readonly Change[]): readonly Change[] {
  // The indexes keep a cluster with thousands of changes from comparing all pairs.
  const byHolder = Map.groupBy(earlier, ({ policy }) => policy.holder);
  const byBucket = Map.groupBy(earlier, ({ bucket }) => bucket);
  const acrossBuckets = byBucket.get(undefined) ?? [];
  return changes.map((change) => {
    const ofSameHolder = byHolder.get(change.policy.holder) ?? [];
    const nearby = change.bucket === undefined ? earlier : [...(byBucket.get(change.bucket) ?? []), ...acrossBuckets];
    // A request is decided by one user and one bucket, so the policies of two users, or of two buckets, never meet.
    const ofOtherKind = nearby.filter((other) => isOfBucket(other) !== isOfBucket(change));
    const awaited = [...ofSameHolder, ...ofOtherKind].filter((other) => mustPrecede(other, change));
    return {
      ...change,
      waits: awaited.length > 0,
      awaitedLimits: awaited.filter((other) => isLimit(other) && other.policy !== change.policy),
      isStuck: change.isStuck || awaited.some(({ isStuck }) => isStuck),
    };
  });
}

/** Nodes may reject one of a bucket's new Allow statements, and then none must be in effect. */
function waitTogether(changes: readonly Change[]): readonly Change[] {
  const waitingByPolicy = new Map(changes.filter(({ waits }) => waits).map((change) => [change.policy, change]));
  return changes.map((change) => {
    const waiting = waitingByPolicy.get(change.policy);
    if (waiting === undefined) return change;
    const { awaitedLimits } = change.waits ? change : waiting;
    return { ...change, waits: true, awaitedLimits, isStuck: change.isStuck || waiting.isStuck };
  });
}

/** Whether it takes access away. */
export const isLimit = ({ stage }: Change): boolean => stage === 'addDeny' || stage === 'removeAllow';

const isOfBucket = ({ policy }: Change): boolean => policy.userArn === undefined;

/** `earlier` is of an earlier stage. The first rule that applies decides. */
function mustPrecede(earlier: Change, later: Change): boolean {
  // No request is decided by both, so their order cannot show.
  if (!mayOverlap(earlier.scope, later.scope)) return false;
  // One write makes both.
  if (earlier.policy === later.policy && !earlier.waits) return false;
  // Both only take access away, so either order is safe, and a revocation must not be delayed.
  if (later.stage === 'removeAllow' && earlier.stage === 'addDeny') return false;
  // A statement may be moving between the policies of one user, or be replaced within a policy, and must not be missing in between.
  if (earlier.policy.holder === later.policy.holder) return true;
  // Whomever it names: if nodes reject the bucket's policy, no user may gain access to that bucket, and only the write shows that.
  if (isOfBucket(earlier) && earlier.stage !== 'removeAllow' && later.stage !== 'removeAllow') return true;
  // A revocation does not wait for the failure of another resource to end.
  if (later.stage === 'removeAllow' && earlier.isStuck) return false;
  // A bucket's statement about other principals decides none of this user's requests.
  const [ofBucket, ofUser] = isOfBucket(later) ? [later, earlier] : [earlier, later];
  return mayConcern(ofBucket.statement, ofUser.policy.userArn ?? '');
}

function changesOf(policy: ChangingPolicy): readonly Change[] {
  const { stored, goal, userArn, name, hasFailed } = policy;
  const change = (statement: JsonStatement, stage: Change['stage']): Change => {
    // Nodes accept or reject a bucket's policy as a whole.
    const scope = scopeOf(userArn === undefined ? { Resource: bucketArns(name) } : statement);
    return { policy, statement, scope, bucket: bucketOf(scope), stage, waits: false, awaitedLimits: [], isStuck: hasFailed };
  };
  const addAllow = userArn === undefined ? 'addBucketAllow' : 'addUserAllow';
  // A new statement that a stored one covers changes no decision, so it neither waits nor is awaited.
  const additions = uncovered(goal, stored).map((statement) => change(statement, isAllow(statement) ? addAllow : 'addDeny'));
  // Each removal counts, even if the goal covers it: the statement that does so may have to wait.
  const removals = except(stored, goal).map((statement) => change(statement, isAllow(statement) ? 'removeAllow' : 'removeDeny'));
  return [...additions, ...removals];
}
