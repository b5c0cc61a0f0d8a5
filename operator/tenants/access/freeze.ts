/** Keeps a user's access from growing: they then have what both the cluster and the spec grant. Pure. */
import { bucketArns } from '../../../node/names/namespace-protocol.ts';
import * as json from '../../../node/policy/json-statements.ts';
import type { Stored, WantedUser } from './state.ts';
import { isForeignBucket } from './wanted-policies.ts';

export type Freeze = {
  readonly user: WantedUser;
  readonly stored: Stored;
  /** The buckets to which no grant may grow. */
  readonly frozenBuckets: readonly string[];
  /** Whether no grant at all may grow. */
  readonly isTotal: boolean;
  /** The Allows that the user has now. */
  readonly presentAllows: readonly json.JsonStatement[];
};

export type Limited = {
  /** What remains of the statement. */
  readonly statements: readonly json.JsonStatement[];
  /** The frozen buckets on which the user lacks a part of it. */
  readonly held: readonly string[];
};

export function limitStatement(statement: json.JsonStatement, freeze: Freeze): Limited {
  const { isTotal, presentAllows } = freeze;
  const whole = { statements: [statement], held: [] };
  if (!json.isAllow(statement)) return whole;
  const held = frozenBucketsIn(statement, freeze);
  if (!isTotal && held.length === 0) return whole;
  if (presentAllows.some((allow) => json.covers(allow, statement))) return whole;
  const onOtherBuckets = isTotal ? [] : json.withoutResources(statement, held.flatMap(bucketArns));
  const alreadyGranted = presentAllows.flatMap((allow) => json.intersect(allow, statement));
  return { statements: [...onOtherBuckets, ...alreadyGranted], held };
}

/** The frozen buckets that hold up a change of this statement. */
export function frozenBucketsIn(statement: json.JsonStatement, freeze: Freeze): readonly string[] {
  return freeze.frozenBuckets.filter((name) => {
    const onWholeBucket = { ...statement, Resource: bucketArns(name) };
    // Another namespace must not hold up what a statement says about other buckets.
    if (isForeignBucket(name, freeze)) return json.covers(onWholeBucket, statement);
    return json.mayOverlap(json.scopeOf(statement), json.scopeOf(onWholeBucket));
  });
}
