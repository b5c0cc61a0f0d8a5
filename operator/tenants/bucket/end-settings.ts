/**
 * Ends what a deleted resource has applied and what would go on deleting or exposing objects: its lifecycle rules, and the Allow statements
 * of its policy, which the access plan removes (access/ended-allows.ts). All that protects the objects stays.
 */
import { AwsError } from '../../../node/client/aws-client.ts';
import { hasReason } from '../../../node/client/error-reasons.ts';
import type { PlannedEvent } from '../../plan/actions.ts';
import { no } from '../../plan/conditions.ts';
import type { Converged } from '../access/converge.ts';
import type { Bucket, Outcome } from '../members.ts';
import { policyText } from '../policy-text.ts';
import { rulesWithIds } from './accepted-rules.ts';
import { isRefusal, readSetting, sendSetting } from './apply-settings.ts';
import type { BucketPass } from './bucket-pass.ts';
import { findOwner } from './claim-bucket.ts';
import { releaseManaged } from './managed-settings.ts';
import { recordsValue, wasApplied } from './marks.ts';
import { removeBucket } from './remove-bucket.ts';
import { withoutRules } from './stored-rules.ts';

type Settings = Pick<Bucket, 'spec' | 'status'>;

/** The fields whose settings a deletion has to end, according to the status. */
export function appliedHazards({ status }: Settings): readonly string[] {
  return ['lifecycle', 'policy'].filter((field) => recordsValue(status.settings?.[field]));
}

export function needsFinalizer(bucket: Settings): boolean {
  const { deletionPolicy, lifecycle = [], policy } = bucket.spec;
  return deletionPolicy === 'Delete' || lifecycle.length > 0 || policyText(policy) !== '' || appliedHazards(bucket).length > 0;
}

/** Returns what follows the access plan. That has no outcome once the deletion is complete. */
export async function beginDeletion(pass: BucketPass): Promise<(converged: Converged) => Promise<Outcome | undefined>> {
  const { bucket, name, storage } = pass;
  if ((await findOwner(storage, name))?.namespace !== bucket.namespace) return async () => undefined;
  await releaseManaged(storage, { ...bucket, storedName: name });
  const ofLifecycle = await endLifecycle(pass);
  return async (converged) => {
    const problems = [ofLifecycle, checkPolicyEnded(pass, converged)].filter((problem) => problem !== undefined);
    if (problems.length === 0) return bucket.spec.deletionPolicy === 'Delete' ? await removeBucket(pass) : undefined;
    const remedy = "have the root user change the bucket's policy";
    return { ready: no('RequestRefused', `${problems.join('; ')}: ${remedy}`), isStalled: true };
  };
}

/** Returns why the rules stay, if nodes refuse to remove them. */
async function endLifecycle(pass: BucketPass): Promise<string | undefined> {
  const { bucket, name, storage, rival, rivalSpec } = pass;
  const mark = bucket.status.settings?.['lifecycle'];
  // The status may be lost, or a write behind.
  const declared = rival === undefined ? rulesWithIds(bucket.spec).map(({ id }) => id) : [];
  if (rivalSpec?.lifecycle !== undefined || (declared.length === 0 && !recordsValue(mark))) return undefined;
  try {
    const found = await readSetting(storage, name, 'lifecycle');
    const document = wasApplied(mark, found) ? '' : withoutRules(found, ({ id }) => declared.includes(id));
    if (document === found) return undefined;
    await sendSetting(pass, { parameter: 'lifecycle', document });
    pass.record(endedEvent('lifecycle rules', name));
    return undefined;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return hasReason(error, 'SetByAdministrator') ? undefined : `the lifecycle rules cannot be ended (${error.message})`;
  }
}

/** Returns why the Allow statements stay, if nodes refuse to remove them. Throws while that is pending. */
function checkPolicyEnded({ name, rivalSpec, record }: BucketPass, { plan, stored, done }: Converged): string | undefined {
  // The resource that takes over replaces the policy.
  if (rivalSpec?.policy !== undefined) return undefined;
  const goal = plan.buckets.get(name);
  if (goal?.problem !== undefined) return goal.isRestricted === true ? undefined : `the policy cannot be ended (${goal.problem})`;
  const found = stored.buckets.get(name)?.policy;
  if (found === undefined || (goal !== undefined && goal.document !== found)) {
    const message = 'the policy is not ended yet';
    throw stored.failures.get(`bucket/${name}`) ?? new AwsError({ status: 503, code: 'ServiceUnavailable', message });
  }
  if (done.some(({ holder }) => holder === `bucket/${name}`)) record(endedEvent('Allow statements', name));
  return undefined;
}

function endedEvent(what: string, name: string): PlannedEvent {
  return { type: 'Normal', reason: 'SettingReverted', message: `removed the ${what} of this deleted resource from the bucket ${name}` };
}

/** Names what goes on transferring, deleting or exposing the objects of a resource that is gone. Without a finalizer, nothing has ended. */
export function retentionWarnings(bucket: Bucket): readonly PlannedEvent[] {
  const { spec, status, storedName, hasFinalizer } = bucket;
  const link = status.remote === undefined || spec.deletionPolicy === 'Delete' ? [] : [`link to ${status.remote.target}`];
  const kept = [...(hasFinalizer ? [] : appliedHazards(bucket)), ...link];
  const remedy = 'a new resource with spec.omittedSettings: Remove ends that';
  const message = `bucket ${storedName} is retained with its ${kept.join(' and ')}: ${remedy}`;
  return kept.length === 0 ? [] : [{ type: 'Warning', reason: 'BucketRetained', message }];
}

/** For a deleted resource whose cluster was deleted too. */
export function abandonmentWarnings(bucket: Bucket): readonly PlannedEvent[] {
  const fields = appliedHazards(bucket).join(' and ');
  const message = `the cluster no longer exists; if its drives are adopted, bucket ${bucket.storedName} still has its ${fields}`;
  return fields === '' ? [] : [{ type: 'Warning', reason: 'BucketRetained', message }];
}
