/** Says what the access plan has done with a bucket's policy, in the terms of its other settings. Pure. */

import { AwsError } from '../../../node/client/aws-client.ts';
import type { BucketSpec, BucketStatus } from '../../api/bucket.ts';
import type { Converged } from '../access/converge.ts';
import type { Step } from '../access/state.ts';
import { policyText } from '../policy-text.ts';
import type { Tenant, TenantEvent } from '../tenant.ts';
import { isMarkOf, markOf, wasApplied } from './apply-settings.ts';
import { bucketNameOf, type PlannedPolicy } from './bucket.ts';
import { removalWarning } from './omitted-settings.ts';

type Bucket = Tenant<BucketSpec, BucketStatus>;

/** Throws if the policy is neither in effect nor rejected. */
export function plannedPolicy(bucket: Bucket, { plan, stored }: Converged, done: readonly Step[]): PlannedPolicy {
  const { spec, status } = bucket;
  const name = bucketNameOf(bucket);
  const [goal, found] = [plan.buckets.get(name), stored.buckets.get(name)?.policy];
  if (goal === undefined || (goal.document !== found && goal.problem === undefined))
    throw (
      stored.failures.get(`bucket/${name}`) ??
      new AwsError({ status: 503, code: 'ServiceUnavailable', message: "spec.policy waits for a change of a user's policies" })
    );
  const { document, expected, problem, isRestricted = false } = goal;
  const [text, known] = [policyText(spec.policy), status.settings?.['policy']];
  const isWritten = done.some(({ holder }) => holder === `bucket/${name}`);
  const isApplied = problem === undefined && (spec.policy !== undefined || spec.omittedSettings === 'Remove');
  return {
    marks: isApplied ? { policy: markOf(text, document) } : {},
    restored: isApplied && isWritten && isMarkOf(known, text, document) ? ['policy'] : [],
    refused: problem === undefined ? [] : [{ field: 'policy', message: problem, isRestricted }],
    held: [],
    expected,
    isWritten,
    // The Deny statements that were added are the resource's too.
    partialMark: problem !== undefined && isWritten && found !== undefined ? markOf(text, found) : undefined,
  };
}

/** `steps`: those that were applied to its bucket. */
export function removalWarnings({ spec, status }: Bucket, steps: readonly Step[]): readonly TenantEvent[] {
  const writes = steps.filter((step) => 'document' in step);
  const isRemoved = policyText(spec.policy) === '' && writes.at(-1)?.document === '';
  return isRemoved && !wasApplied(status.settings?.['policy'], writes[0]?.previous ?? '') ? [removalWarning('policy')] : [];
}
