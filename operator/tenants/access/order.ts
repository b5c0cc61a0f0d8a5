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
import type { Holder } from './state.ts';

export type ChangingPolicy = {
  readonly holder: Holder;
  readonly name: string;
  /** Undefined for the policy of a bucket. */
  readonly userArn: string | undefined;
  readonly stored: readonly JsonStatement[];
  readonly goal: readonly JsonStatement[];
  readonly hasFailed: boolean;
};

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
  /** Whether it has failed, or waits for one that has. */
  readonly isStuck: boolean;
};

export function orderChanges(policies: readonly ChangingPolicy[]): readonly Change[] {
  const all = policies.flatMap(changesOf);
  let ordered: readonly Change[] = [];
  for (const stage of STAGES) {
    const earlier = ordered;
    const byHolder = Map.groupBy(earlier, ({ policy }) => policy.holder);
    const byBucket = Map.groupBy(earlier, ({ bucket }) => bucket);
    const decided = all
      .filter((change) => change.stage === stage)
      .map((change) => {
        const { policy, bucket } = change;
        const near = bucket === undefined ? earlier : [byBucket.get(bucket) ?? [], byBucket.get(undefined) ?? []].flat();
        const others = near.filter((other) => (other.policy.userArn === undefined) !== (policy.userArn === undefined));
        const awaited = [...(byHolder.get(policy.holder) ?? []), ...others].filter((other) => mustPrecede(other, change));
        return { ...change, waits: awaited.length > 0, isStuck: change.isStuck || awaited.some(({ isStuck }) => isStuck) };
      });
    // Nodes may reject one of a bucket's new Allow statements, and then none must be in effect.
    const waiting = new Map(
      decided.filter(({ waits }) => waits && stage === 'addBucketAllow').map(({ policy, isStuck }) => [policy, isStuck]),
    );
    ordered = [
      ...earlier,
      ...decided.map((one) =>
        waiting.has(one.policy) ? { ...one, waits: true, isStuck: one.isStuck || waiting.get(one.policy) === true } : one,
      ),
    ];
  }
  return ordered;
}

function mustPrecede(earlier: Change, later: Change): boolean {
  if (!mayOverlap(earlier.scope, later.scope)) return false;
  // One write makes both.
  if (earlier.policy === later.policy && !earlier.waits) return false;
  if (later.stage === 'removeAllow' && earlier.stage === 'addDeny') return false;
  if (earlier.policy.holder === later.policy.holder) return true;
  if (earlier.policy.userArn === undefined && earlier.stage !== 'removeAllow' && later.stage !== 'removeAllow') return true;
  // A revocation does not wait for the failure of another resource to end.
  if (later.stage === 'removeAllow' && earlier.isStuck) return false;
  const [ofBucket, ofUser] = later.policy.userArn === undefined ? [later, earlier] : [earlier, later];
  return mayConcern(ofBucket.statement, ofUser.policy.userArn ?? '');
}

function changesOf(policy: ChangingPolicy): readonly Change[] {
  const { stored, goal, userArn, name, hasFailed } = policy;
  const change = (statement: JsonStatement, stage: Change['stage']): Change => {
    // Nodes accept or reject a bucket's policy as a whole.
    const scope = scopeOf(userArn === undefined ? { Resource: bucketArns(name) } : statement);
    return { policy, statement, scope, bucket: bucketOf(scope), stage, waits: false, isStuck: hasFailed };
  };
  return [
    ...uncovered(goal, stored).map((one) =>
      change(one, isAllow(one) ? (userArn === undefined ? 'addBucketAllow' : 'addUserAllow') : 'addDeny'),
    ),
    ...except(stored, goal).map((one) => change(one, isAllow(one) ? 'removeAllow' : 'removeDeny')),
  ];
}
