/** Leaves out the lifecycle rules that have an unknown field. Their stored form may be the one that deletes too much. Pure. */
import { within } from '../../api/unknown-fields.ts';
import type { BucketPass } from './bucket-pass.ts';
import { type CompleteSpec, defaultRuleId, type WantedSetting, wantedSettings } from './wanted-settings.ts';

type Bucket = BucketPass['bucket'];

/** The lifecycle rules without an unknown field. Each keeps the ID of its position. */
export function acceptedRules({ spec: { lifecycle = [] }, unknown = [] }: Bucket): NonNullable<CompleteSpec['lifecycle']> {
  return lifecycle
    .map((rule, index) => ({ id: defaultRuleId(index), ...rule }))
    .filter((_rule, index) => within(unknown, `spec.lifecycle[${index}]`).length === 0);
}

/** The settings of the completed spec, with only the accepted lifecycle rules. */
export function acceptedSettings(spec: CompleteSpec, bucket: Bucket): readonly WantedSetting[] {
  return wantedSettings(bucket.spec.lifecycle === undefined ? spec : { ...spec, lifecycle: acceptedRules(bucket) });
}
