/** What becomes of the settings that a bucket's spec omits, by `spec.omittedSettings`, and of all of them when its resource is deleted. */
import type { PlannedEvent } from '../../plan/actions.ts';
import type { Step } from '../access/state.ts';
import type { Bucket } from '../members.ts';
import { policyText } from '../policy-text.ts';
import { isMarkOf, readIfAllowed, wasApplied } from './apply-settings.ts';
import { type BucketPass, removalWarning } from './bucket-pass.ts';
import { type CompleteSpec, PARAMETERS, wantedSettings } from './wanted-settings.ts';

/** S3 cannot disable these again. */
const REMEDIES: Readonly<Record<string, string>> = {
  objectLock: 'Object Lock cannot be disabled: set the field to {}',
  versioning: 'versioning cannot be disabled: set the field to Enabled or Suspended',
};

/** With `Remove`, an omitted setting is the same as an empty one. */
export async function completeSpec(pass: BucketPass): Promise<CompleteSpec> {
  const { spec } = pass.bucket;
  if (spec.omittedSettings !== 'Remove') return spec;
  const common = { encryption: {}, rateLimit: {}, cors: [], tags: {}, policy: {} };
  if (spec.cache !== undefined) return { ...common, ...spec };
  // An empty value would enable Object Lock. Where it is enabled, that removes the default retention.
  const isLocked = spec.objectLock === undefined && Boolean(await readIfAllowed(pass, PARAMETERS.objectLock));
  return { ...common, quota: {}, lifecycle: [], etag: 'none', ...(isLocked && { objectLock: {} }), ...spec };
}

/** The omitted fields whose settings are still in effect, although the resource does not ask to keep them. */
export async function findRetained(pass: BucketPass): Promise<readonly string[]> {
  const { spec, status } = pass.bucket;
  const marks = status.settings ?? {};
  if (spec.omittedSettings === 'Keep') return [];
  const declared = wantedSettings(spec).map(({ field }) => field);
  const irreversible = spec.cache === undefined ? Object.keys(REMEDIES) : [];
  const suspects = spec.omittedSettings === 'Remove' ? irreversible : Object.keys(marks);
  const retained: string[] = [];
  for (const [field, parameter] of Object.entries(PARAMETERS)) {
    if (declared.includes(field) || !suspects.includes(field)) continue;
    const found = await readIfAllowed(pass, parameter);
    // If a policy hides the setting, only the status can tell.
    const isRetained = found === undefined ? field in marks : isStillSet(field, { found, mark: marks[field] });
    if (isRetained) retained.push(field);
  }
  return retained;
}

function isStillSet(field: string, { found, mark }: { readonly found: string; readonly mark: string | undefined }): boolean {
  if (found === '') return false;
  if (field === 'versioning') return found.includes('<Status>');
  // An administrator's limit has replaced the resource's.
  if (field === 'rateLimit' && !wasApplied(mark, found)) return false;
  // A bucket without an ETag setting reports the default one.
  return !isMarkOf(mark, '', found);
}

export function describeRetained(fields: readonly string[]): readonly string[] {
  // Object Lock implies versioning.
  const named = fields.filter((field) => field !== 'versioning' || !fields.includes('objectLock'));
  return named.map((field) => {
    const remedy = REMEDIES[field] ?? 'the setting is still in effect: restore the field, or set spec.omittedSettings to Remove or Keep';
    return `spec.${field} is omitted, but ${remedy}`;
  });
}

/** `steps`: those of the access plan that were applied to its bucket. */
export function policyWarnings({ spec, status }: Bucket, steps: readonly Step[]): readonly PlannedEvent[] {
  const writes = steps.filter((step) => 'document' in step);
  const isRemoved = writes.at(-1)?.document === '' && policyText(spec.policy) === '';
  return isRemoved && !wasApplied(status.settings?.['policy'], writes[0]?.previous ?? '') ? [removalWarning('policy')] : [];
}

/** Names the fields of a deleted resource that go on exposing, deleting or transferring the objects of its retained bucket. */
export function retentionWarnings({ spec, status }: Bucket): readonly PlannedEvent[] {
  // The status also has settings that left the spec, but not the bucket.
  const isApplied = (field: string): boolean => status.settings?.[field] !== undefined && !isMarkOf(status.settings[field], '', '');
  const fields = [
    ((spec.lifecycle ?? []).length > 0 || isApplied('lifecycle')) && 'lifecycle',
    (policyText(spec.policy) !== '' || isApplied('policy')) && 'policy',
    (spec.remote ?? status.remote) !== undefined && 'remote',
  ].filter((field) => field !== false);
  if (fields.length === 0 || status.bucketName === undefined || spec.deletionPolicy === 'Delete') return [];
  const remedy = 'apply the resource without them and with spec.omittedSettings: Remove, and then delete it';
  const message = `bucket ${status.bucketName} is retained with these settings in effect: ${fields.join(', ')}. To remove them, ${remedy}`;
  return [{ type: 'Warning', reason: 'BucketRetained', message }];
}
