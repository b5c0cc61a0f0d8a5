/** What becomes of the settings that a bucket's spec omits, by `spec.omittedSettings`. */
import type { BucketSpec, BucketStatus } from '../../api/bucket.ts';
import { policyText } from '../policy-text.ts';
import type { StorageClient } from '../storage-client.ts';
import type { TenantEvent } from '../tenant.ts';
import { isRemoved, readIfAllowed } from './apply-settings.ts';
import { type CompleteSpec, PARAMETERS, wantedSettings } from './wanted-settings.ts';

type Bucket = { readonly name: string; readonly spec: BucketSpec };

/** S3 cannot disable these again. */
const REMEDIES: Readonly<Record<string, string>> = {
  objectLock: 'Object Lock cannot be disabled: set the field to {}',
  versioning: 'versioning cannot be disabled: set the field to Enabled or Suspended',
};

/** With `Remove`, an omitted setting is the same as an empty one. */
export async function completeSpec(storage: StorageClient, { name, spec }: Bucket): Promise<CompleteSpec> {
  if (spec.omittedSettings !== 'Remove') return spec;
  const common = { encryption: {}, cors: [], tags: {}, policy: {} };
  if (spec.cache !== undefined) return { ...common, ...spec };
  // An empty value would enable Object Lock. Where it is enabled, that removes the default retention.
  const isLocked = spec.objectLock === undefined && Boolean(await readIfAllowed(storage, name, PARAMETERS.objectLock));
  return { ...common, quota: {}, lifecycle: [], etag: 'none', ...(isLocked && { objectLock: {} }), ...spec };
}

/** The omitted fields whose settings are still in effect, although the resource does not ask to keep them. */
export async function findRetained(
  storage: StorageClient,
  { name, spec, marks }: Bucket & { readonly marks: Readonly<Record<string, string>> },
): Promise<readonly string[]> {
  if (spec.omittedSettings === 'Keep') return [];
  const declared = wantedSettings(spec).map(({ field }) => field);
  const irreversible = spec.cache === undefined ? Object.keys(REMEDIES) : [];
  const suspects = spec.omittedSettings === 'Remove' ? irreversible : Object.keys(marks);
  const retained: string[] = [];
  for (const [field, parameter] of Object.entries(PARAMETERS)) {
    if (declared.includes(field) || !suspects.includes(field)) continue;
    const found = await readIfAllowed(storage, name, parameter);
    if (found === undefined ? field in marks : isInEffect(field, { found, mark: marks[field] })) retained.push(field);
  }
  return retained;
}

function isInEffect(field: string, { found, mark }: { readonly found: string; readonly mark: string | undefined }): boolean {
  if (field === 'versioning') return found.includes('<Status>');
  // A bucket without an ETag setting reports the default one.
  return found !== '' && !isRemoved(mark, found);
}

export function describeRetained(fields: readonly string[]): readonly string[] {
  // Object Lock implies versioning.
  const named = fields.filter((field) => field !== 'versioning' || !fields.includes('objectLock'));
  return named.map((field) => {
    const remedy = REMEDIES[field] ?? 'the setting is still in effect: restore the field, or set spec.omittedSettings to Remove or Keep';
    return `spec.${field} is omitted, but ${remedy}`;
  });
}

export function removalWarning(field: string, what = `${field === 'objectLock' ? 'default retention' : field} setting`): TenantEvent {
  const message = `removing the bucket's ${what}, which this resource never applied: declare it in spec.${field} to restore it`;
  return { type: 'Warning', reason: 'SettingRemoved', message };
}

/** The fields of a deleted resource that go on exposing, deleting or transferring the objects of its retained bucket. */
export function activeFields({ lifecycle = [], policy = {}, remote }: BucketSpec, status: BucketStatus): readonly string[] {
  // The status also has settings that left the spec, but not the bucket.
  const isApplied = (field: string): boolean => status.settings?.[field] !== undefined && !isRemoved(status.settings[field], '');
  const active = {
    lifecycle: lifecycle.length > 0 || isApplied('lifecycle'),
    policy: policyText(policy) !== '' || isApplied('policy'),
    remote: (remote ?? status.remote) !== undefined,
  };
  return Object.entries(active).flatMap(([field, isActive]) => (isActive ? [field] : []));
}
