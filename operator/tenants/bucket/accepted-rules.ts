/** Leaves out the lifecycle rules that have an unknown field or lack a filter. Their stored form may be the one that deletes too much. Pure. */
import type { Problem } from '../../../node/config/check.ts';
import { checkScope } from '../../api/all-keys.ts';
import type { BucketSpec } from '../../api/bucket.ts';
import { within } from '../../api/unknown-fields.ts';
import type { BucketPass } from './bucket-pass.ts';
import { storedRules } from './stored-rules.ts';
import { type CompleteSpec, defaultRuleId, type WantedSetting, wantedSettings } from './wanted-settings.ts';

type Bucket = BucketPass['bucket'];
type Rule = NonNullable<BucketSpec['lifecycle']>[number];

/** A rule without an ID gets that of its position. */
export function rulesWithIds({ lifecycle = [] }: BucketSpec): Rule[] {
  return lifecycle.map((rule, index) => ({ id: defaultRuleId(index), ...rule }));
}

export function acceptedRules(bucket: Bucket): Rule[] {
  return rulesWithIds(bucket.spec).filter((rule, index) => problemsOf(rule, index, bucket).length === 0);
}

/** Why the other rules are refused. */
export function ruleProblems(bucket: Bucket): readonly Problem[] {
  return rulesWithIds(bucket.spec).flatMap((rule, index) => problemsOf(rule, index, bucket));
}

/** Its other actions remove no current object. */
export function expiresObjects({ status, expiration }: Rule): boolean {
  return status !== 'Disabled' && (expiration?.days ?? expiration?.date) !== undefined;
}

function problemsOf(rule: Rule, index: number, { unknown = [] }: Bucket): readonly Problem[] {
  const path = `spec.lifecycle[${index}]`;
  const unknownFields = within(unknown, path);
  if (unknownFields.length > 0) return unknownFields;
  return checkScope(rule.filter, { path: `${path}.filter`, isLimited: hasFilter(rule) || !expiresObjects(rule) });
}

/** An empty prefix and a size of 0 are what templates make of unset values. */
function hasFilter({ filter: { prefix, tags = {}, objectSizeGreaterThan = 0, objectSizeLessThan } }: Rule): boolean {
  if (prefix !== undefined) return prefix !== '';
  return Object.keys(tags).length > 0 || objectSizeGreaterThan > 0 || objectSizeLessThan !== undefined;
}

/** Why the rules must not replace the stored document `found`, if so. A merge patch removes an unset prefix, and leaves the rest of its filter. */
export function lostPrefix(bucket: Bucket, found: string): string | undefined {
  const stored = storedRules(found);
  for (const rule of acceptedRules(bucket).filter((one) => expiresObjects(one) && !one.filter.prefix && one.filter.allKeys !== true)) {
    const prefix = stored.find(({ id }) => id === rule.id)?.prefix;
    if (prefix)
      return `the rule ${rule.id} has lost its prefix ${JSON.stringify(prefix)}: restore it, or add allKeys: true to mean all keys`;
  }
  return undefined;
}

/** The settings of the completed spec, with only the accepted lifecycle rules. */
export function acceptedSettings(spec: CompleteSpec, bucket: Bucket): readonly WantedSetting[] {
  return wantedSettings(bucket.spec.lifecycle === undefined ? spec : { ...spec, lifecycle: acceptedRules(bucket) });
}
