/** What becomes of the settings that a bucket's spec omits, by `spec.omittedSettings`. The access plan removes the policy. */
import type { PlannedEvent } from '../../plan/actions.ts';
import type { Step } from '../access/state.ts';
import type { Bucket } from '../members.ts';
import { policyText } from '../policy-text.ts';
import { readIfAllowed } from './apply-settings.ts';
import { type BucketPass, removalWarning, reversionEvent } from './bucket-pass.ts';
import { hasOutline, isMarkOf, recordsValue, wasApplied } from './marks.ts';
import { type CompleteSpec, isEmpty, PARAMETERS, wantedSettings } from './wanted-settings.ts';

/** S3 cannot disable these again. */
const REMEDIES: Readonly<Record<string, string>> = {
  objectLock: 'Object Lock cannot be disabled: set the field to {}',
  versioning: 'versioning cannot be disabled: set the field to Enabled or Suspended',
};

/** The values that remove a setting. That of `objectLock` removes the default retention, but would enable a missing Object Lock. */
const EMPTY = { objectLock: {}, encryption: {}, quota: {}, rateLimit: {}, etag: 'none', lifecycle: [], cors: [], tags: {} } as const;

/** They expose or delete objects, so the status names them also if they are not the resource's. */
const HAZARDS: readonly string[] = ['lifecycle', 'policy'];

/** Whether an omitted setting is removed if the resource has applied it. */
export function isReverted(field: string, { spec, status, generation }: BucketPass['bucket']): boolean {
  if (field in spec || (spec.omittedSettings ?? 'Revert') !== 'Revert') return false;
  // Ending these rules harms no object and no request.
  if (field === 'lifecycle') return true;
  // Clients may depend on a setting that release 0.6.0 has left in effect, so it outlasts the upgrade, until the spec changes.
  return hasOutline(status.settings?.[field]) || status.observedGeneration !== generation || spec.omittedSettings === 'Revert';
}

/** The spec with an empty value for each omitted setting that is to be removed. */
export async function completeSpec(pass: BucketPass): Promise<CompleteSpec> {
  const { spec } = pass.bucket;
  if (spec.omittedSettings !== 'Remove') return { ...(await revertedValues(pass)), ...spec };
  const common = { encryption: {}, rateLimit: {}, cors: [], tags: {}, policy: {} };
  if (spec.cache !== undefined) return { ...common, ...spec };
  const isLocked = spec.objectLock === undefined && Boolean(await readIfAllowed(pass, PARAMETERS.objectLock));
  return { ...common, quota: {}, lifecycle: [], etag: 'none', ...(isLocked && { objectLock: {} }), ...spec };
}

async function revertedValues(pass: BucketPass): Promise<Partial<CompleteSpec>> {
  const { bucket } = pass;
  const values: Record<string, unknown> = {};
  for (const [field, parameter] of Object.entries(PARAMETERS)) {
    const mark = bucket.status.settings?.[field];
    if (!(field in EMPTY) || !recordsValue(mark) || !isReverted(field, bucket)) continue;
    const found = (await readIfAllowed(pass, parameter)) ?? '';
    if (!isEmpty(field, found) && wasApplied(mark, found)) values[field] = EMPTY[field as keyof typeof EMPTY];
  }
  return values;
}

/** Omitted fields whose settings are in effect. `retained`: the resource has applied them. `foreign`: an S3 client has. */
export type Leftovers = Readonly<Record<'retained' | 'foreign', readonly string[]>>;

export async function findLeftovers(pass: BucketPass): Promise<Leftovers> {
  const { spec, status } = pass.bucket;
  const marks = status.settings ?? {};
  const leftovers = { retained: [] as string[], foreign: [] as string[] };
  if (spec.omittedSettings === 'Keep') return leftovers;
  const declared = wantedSettings(spec).map(({ field }) => field);
  const [irreversible, hazards] = spec.cache === undefined ? [Object.keys(REMEDIES), HAZARDS] : [[], ['policy']];
  const suspects = spec.omittedSettings === 'Remove' ? irreversible : [...Object.keys(marks), ...hazards];
  for (const [field, parameter] of Object.entries(PARAMETERS)) {
    if (declared.includes(field) || !suspects.includes(field)) continue;
    const kind = judgeLeftover(field, { found: await readIfAllowed(pass, parameter), mark: marks[field] });
    if (kind !== undefined) leftovers[kind].push(field);
  }
  return leftovers;
}

type Found = Readonly<Record<'found' | 'mark', string | undefined>>;

function judgeLeftover(field: string, { found, mark }: Found): keyof Leftovers | undefined {
  // If a policy hides the setting, only the status can tell.
  if (found === undefined) return recordsValue(mark) ? 'retained' : undefined;
  if (field === 'versioning') return found.includes('<Status>') ? 'retained' : undefined;
  if (field === 'objectLock') return found === '' ? undefined : 'retained';
  if (isEmpty(field, found) || isMarkOf(mark, '', found)) return undefined;
  return wasApplied(mark, found) ? 'retained' : 'foreign';
}

export function describeRetained(fields: readonly string[]): readonly string[] {
  // Object Lock implies versioning.
  const named = fields.filter((field) => field !== 'versioning' || !fields.includes('objectLock'));
  return named.map((field) => {
    const remedy = REMEDIES[field] ?? 'the setting is still in effect: restore the field, or set spec.omittedSettings to Revert or Keep';
    return `spec.${field} is omitted, but ${remedy}`;
  });
}

export function describeForeign(fields: readonly string[]): readonly string[] {
  const named = fields.filter((field) => HAZARDS.includes(field));
  return named.map((field) => `the bucket has a ${field} setting that this resource has not applied`);
}

/** For those of the `foreign` settings that have replaced the resource's. */
export function replacementWarnings({ status }: BucketPass['bucket'], foreign: readonly string[]): readonly PlannedEvent[] {
  const replaced = foreign.filter((field) => recordsValue(status.settings?.[field]));
  return replaced.map((field) => {
    const message = `spec.${field} is omitted, but the setting stays, because it was changed outside this resource`;
    return { type: 'Warning', reason: 'SettingRetained', message };
  });
}

/** `steps`: those of the access plan that were applied to its bucket. */
export function policyEvents({ spec, status, isDeleted }: Bucket, steps: readonly Step[]): readonly PlannedEvent[] {
  const writes = steps.filter((step) => 'document' in step);
  const previous = writes[0]?.previous ?? '';
  if (isDeleted || writes.at(-1)?.document !== '' || policyText(spec.policy) !== '') return [];
  const removesAny = spec.omittedSettings === 'Remove' || spec.policy !== undefined;
  if (removesAny && !wasApplied(status.settings?.['policy'], previous)) return [removalWarning('policy')];
  return spec.policy === undefined ? [reversionEvent('policy', previous)] : [];
}
