/** Validation of an OpenLakeBucket beyond its schema. It mirrors the cluster's checks, so that a file can be validated offline. */
import type { Problem } from '../../node/config/check.ts';
import { bucketNameProblem } from '../../node/names/bucket-name.ts';
import { CACHE_AGE_FORMS, CACHE_SIZE_FORMS, readCacheAge, readCacheSize } from '../../node/text/cache-limits.ts';
import { parseJson } from '../../node/text/json.ts';
import { type Link, LinkOptionError, readLinkOptions } from '../../node/text/link-options.ts';
import { readSize, SIZE_FORMS } from '../../node/text/size.ts';
import { readDateTime } from '../../node/text/time.ts';
import { type BucketSpec, type LinkSpec, NOT_FOR_CACHES, ONLY_FOR_BACKUPS } from './bucket.ts';
import { checkRateLimit } from './rate-limit.ts';

type LifecycleRule = NonNullable<BucketSpec['lifecycle']>[number];

const DAY_MS = 86_400_000;
const METHODS: readonly string[] = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'];

/** `name` is that of the resource. */
export function checkBucketRules(name: string, spec: BucketSpec): readonly Problem[] {
  const { quota, lifecycle = [], cors = [], policy } = spec;
  return [
    ...checkBucketName(name, spec),
    ...unless(readSize(quota?.maxBytes ?? 0) !== undefined, { path: 'spec.quota.maxBytes', value: quota?.maxBytes, expected: SIZE_FORMS }),
    ...checkRateLimit('spec.rateLimit', spec.rateLimit),
    ...checkCache(spec),
    ...checkLinkSpec(spec),
    ...checkLock(spec),
    ...lifecycle.flatMap((rule, index) => checkLifecycleRule(rule, `spec.lifecycle[${index}]`)),
    ...cors.flatMap(({ allowedMethods: value }, index) =>
      unless(
        value.every((method) => METHODS.includes(method)),
        { path: `spec.cors[${index}].allowedMethods`, value, expected: `only ${METHODS.join(', ')}` },
      ),
    ),
    ...unless(isPolicy(policy), { path: 'spec.policy', value: policy, expected: 'a JSON object, as text or as YAML' }),
  ];
}

/** `name` is that of the resource. */
export function checkBucketName(name: string, { bucketName }: BucketSpec): readonly Problem[] {
  const problem = bucketNameProblem(bucketName ?? name);
  return unless(problem === undefined, {
    path: bucketName === undefined ? 'metadata.name' : 'spec.bucketName',
    value: bucketName ?? name,
    expected: `a valid bucket name (${problem})`,
  });
}

export function checkCache(spec: BucketSpec): readonly Problem[] {
  if (spec.cache === undefined) return [];
  const { maxBytes, maxAge } = spec.cache;
  return [
    ...unless(readCacheSize(maxBytes) !== undefined, { path: 'spec.cache.maxBytes', value: maxBytes, expected: CACHE_SIZE_FORMS }),
    ...unless(maxAge === undefined || readCacheAge(maxAge) !== undefined, {
      path: 'spec.cache.maxAge',
      value: maxAge,
      expected: CACHE_AGE_FORMS,
    }),
    ...NOT_FOR_CACHES.flatMap((field) =>
      unless(spec[field] === undefined, {
        path: `spec.${field}`,
        value: spec[field],
        expected: 'none, as a cache bucket does not support it',
      }),
    ),
  ];
}

/** Throws LinkOptionError. */
export function linkOf({ name, remoteExpirations: rules = [], ...options }: LinkSpec): Link {
  return readLinkOptions({ remote: name, ...options, remoteExpirations: rules.map(({ prefix = '', days }) => `${prefix}=${days}d`) });
}

export function checkLinkSpec(spec: BucketSpec): readonly Problem[] {
  const { remote } = spec;
  if (remote === undefined) return [];
  try {
    linkOf(remote);
  } catch (error) {
    if (!(error instanceof LinkOptionError)) throw error;
    return [{ path: `spec.remote.${error.option}`, value: error.value, expected: error.expected }];
  }
  const expected = `none, as only a link in the mode Backup supports it, and spec.remote.mode is ${remote.mode}`;
  return ONLY_FOR_BACKUPS.flatMap((field) =>
    unless(remote.mode === 'Backup' || spec[field] === undefined, { path: `spec.${field}`, value: spec[field], expected }),
  );
}

function checkLock({ objectLock: value, versioning }: BucketSpec): readonly Problem[] {
  if (value === undefined) return [];
  return [
    ...unless(countOf(value.days, value.years) === countOf(value.mode), {
      path: 'spec.objectLock',
      value,
      expected: 'mode with either days or years, or none of them',
    }),
    ...unless(versioning !== 'Suspended', { path: 'spec.versioning', value: versioning, expected: 'Enabled, which objectLock requires' }),
  ];
}

function checkLifecycleRule(rule: LifecycleRule, path: string): readonly Problem[] {
  const { expiration, noncurrentVersionExpiration, abortIncompleteMultipartUpload } = rule;
  const { days, date, expiredObjectDeleteMarker: markers } = expiration ?? {};
  const count = countOf(days, date, markers === true ? markers : undefined);
  const timeMs = date === undefined ? 0 : (readDateTime(date)?.timeMs ?? -1);
  return [
    ...unless(countOf(expiration, noncurrentVersionExpiration, abortIncompleteMultipartUpload) > 0, {
      path,
      value: rule,
      expected: 'expiration, noncurrentVersionExpiration or abortIncompleteMultipartUpload',
    }),
    ...unless(expiration === undefined || count === 1 || (count === 0 && markers === false), {
      path: `${path}.expiration`,
      value: expiration,
      expected: 'one of days, date and expiredObjectDeleteMarker',
    }),
    ...unless(timeMs >= 0 && timeMs % DAY_MS === 0, {
      path: `${path}.expiration.date`,
      value: date,
      expected: 'midnight UTC of a calendar day, such as 2030-01-01T00:00:00Z',
    }),
  ];
}

function isPolicy(policy: unknown): boolean {
  const value = typeof policy === 'string' ? parseJson(policy.trim() || '{}') : (policy ?? {});
  return typeof value === 'object' && !Array.isArray(value);
}

const unless = (isValid: boolean, problem: Problem): readonly Problem[] => (isValid ? [] : [problem]);
const countOf = (...values: readonly unknown[]): number => values.filter((value) => value !== undefined).length;
