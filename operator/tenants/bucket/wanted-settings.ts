/**
 * Converts the settings in a bucket's spec to S3 configuration documents. Pure.
 *
 * An empty value deletes its setting. omitted-settings.ts decides about those that the spec omits.
 */
import { RATE_LIMIT_ROOT, RATE_LIMIT_SETTING } from '../../../node/client/rate-limits.ts';
import { readCacheAge, readCacheSize } from '../../../node/text/cache-limits.ts';
import { readSize } from '../../../node/text/size.ts';
import { renderElement, type XmlContent } from '../../../node/xml/writer.ts';
import type { BucketSpec } from '../../api/bucket.ts';
import { policyText } from '../policy-text.ts';

/** `parameter`: the query parameter of the field's S3 subresource. An empty `document` deletes the setting. */
export type WantedSetting = { readonly field: string; readonly parameter: string; readonly document: string };

/** The subresource of each field, in the order of their writes. The policy is the last, as it may forbid to change the others. */
export const PARAMETERS = {
  cache: 'cache',
  versioning: 'versioning',
  objectLock: 'object-lock',
  encryption: 'encryption',
  quota: 'quota',
  rateLimit: RATE_LIMIT_SETTING,
  etag: 'etagConfiguration',
  lifecycle: 'lifecycle',
  cors: 'cors',
  tags: 'tagging',
  policy: 'policy',
} as const;

/** With an empty value for `etag`, which a resource cannot have. */
export type CompleteSpec = Omit<BucketSpec, 'etag'> & { readonly etag?: BucketSpec['etag'] | 'none' };

export function wantedSettings(spec: CompleteSpec): readonly WantedSetting[] {
  const { cache, versioning, objectLock, encryption, quota, rateLimit, etag, lifecycle, cors, tags, policy } = spec;
  const status = versioning ?? (objectLock && 'Enabled');
  const documents: Readonly<Record<string, string | undefined>> = {
    cache: cache && renderElement('CacheConfiguration', cacheLimits(cache)),
    versioning: status && renderElement('VersioningConfiguration', { Status: status }),
    objectLock: objectLock && lockDocument(objectLock),
    encryption: encryption && encryptionDocument(encryption),
    quota: quota && quotaDocument(quota),
    rateLimit: rateLimit && rateLimitDocument(rateLimit),
    etag: etag && (etag === 'none' ? '' : renderElement('ETagConfiguration', { Algorithm: etag.toUpperCase() })),
    lifecycle: lifecycle && rulesDocument('LifecycleConfiguration', 'Rule', lifecycle.map(lifecycleRule)),
    cors: cors && rulesDocument('CORSConfiguration', 'CORSRule', cors.map(corsRule)),
    tags: tags && (tagList(tags).length === 0 ? '' : renderElement('Tagging', { TagSet: { Tag: tagList(tags) } })),
    policy: policy === undefined ? undefined : policyText(policy),
  };
  const settings = Object.entries(PARAMETERS).map(([field, parameter]) => ({ field, parameter, document: documents[field] }));
  return settings.filter((setting): setting is typeof setting & WantedSetting => setting.document !== undefined);
}

/** Whether a desired or stored document sets nothing. Object Lock cannot be disabled, and the default ETag algorithm is reported. */
export function isEmpty(field: string, document: string): boolean {
  return document === '' || (field === 'objectLock' && !document.includes('<Rule>')) || (field === 'etag' && document.includes('>MD5<'));
}

/** A value that is out of range is passed on, so that the cluster refuses it. */
export function cacheLimits({ maxBytes, maxAge }: NonNullable<BucketSpec['cache']>): XmlContent {
  return { MaxBytes: readCacheSize(maxBytes) ?? maxBytes, MaxAgeSeconds: maxAge && (readCacheAge(maxAge) ?? maxAge) };
}

function quotaDocument({ maxBytes, maxObjects }: NonNullable<BucketSpec['quota']>): string {
  // The cluster reports an amount that is too large.
  const limits = { MaxBytes: maxBytes && (readSize(maxBytes) ?? maxBytes), MaxObjects: maxObjects };
  return (maxBytes ?? maxObjects) === undefined ? '' : renderElement('QuotaConfiguration', limits);
}

function rateLimitDocument({ requestsPerSecond, bytesPerSecond }: NonNullable<BucketSpec['rateLimit']>): string {
  // The cluster parses the size, and refuses one that is out of range.
  const rates = { RequestsPerSecond: requestsPerSecond, BytesPerSecond: bytesPerSecond };
  return (requestsPerSecond ?? bytesPerSecond) === undefined ? '' : renderElement(RATE_LIMIT_ROOT, rates);
}

function lockDocument({ mode, days, years }: NonNullable<BucketSpec['objectLock']>): string {
  // A period without a mode is sent too, so that the cluster refuses it.
  const rule = (mode ?? days ?? years) === undefined ? undefined : { DefaultRetention: { Mode: mode, Days: days, Years: years } };
  return renderElement('ObjectLockConfiguration', { ObjectLockEnabled: 'Enabled', Rule: rule });
}

function encryptionDocument({ algorithm }: NonNullable<BucketSpec['encryption']>): string {
  const rules = algorithm === undefined ? [] : [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: algorithm } }];
  return rulesDocument('ServerSideEncryptionConfiguration', 'Rule', rules);
}

function rulesDocument(root: string, element: string, rules: readonly XmlContent[]): string {
  return rules.length === 0 ? '' : renderElement(root, { [element]: rules });
}

type LifecycleRule = NonNullable<BucketSpec['lifecycle']>[number];

export const defaultRuleId = (index: number): string => `rule-${index + 1}`;

function lifecycleRule(rule: LifecycleRule, index: number): XmlContent {
  const { id, status, expiration, noncurrentVersionExpiration: noncurrent, abortIncompleteMultipartUpload: uploads } = rule;
  return {
    ID: id ?? defaultRuleId(index),
    Filter: lifecycleFilter(rule.filter),
    Status: status,
    Expiration: expiration && {
      Date: expiration.date,
      Days: expiration.days,
      ExpiredObjectDeleteMarker: expiration.expiredObjectDeleteMarker,
    },
    NoncurrentVersionExpiration: noncurrent && {
      NoncurrentDays: noncurrent.noncurrentDays,
      NewerNoncurrentVersions: noncurrent.newerNoncurrentVersions,
    },
    AbortIncompleteMultipartUpload: uploads && { DaysAfterInitiation: uploads.daysAfterInitiation },
  };
}

/** Several conditions must be wrapped in an And element. */
function lifecycleFilter(filter: LifecycleRule['filter']): XmlContent {
  const { prefix, tags = {}, objectSizeGreaterThan, objectSizeLessThan } = filter;
  const conditions = {
    Prefix: prefix,
    Tag: tagList(tags),
    ObjectSizeGreaterThan: objectSizeGreaterThan,
    ObjectSizeLessThan: objectSizeLessThan,
  };
  const count = [prefix, objectSizeGreaterThan, objectSizeLessThan].filter((value) => value !== undefined).length + conditions.Tag.length;
  return count > 1 ? { And: conditions } : conditions;
}

function corsRule(rule: NonNullable<BucketSpec['cors']>[number]): XmlContent {
  return {
    ID: rule.id,
    AllowedHeader: rule.allowedHeaders,
    AllowedMethod: rule.allowedMethods,
    AllowedOrigin: rule.allowedOrigins,
    ExposeHeader: rule.exposeHeaders,
    MaxAgeSeconds: rule.maxAgeSeconds,
  };
}

function tagList(tags: Readonly<Record<string, string>>): { readonly Key: string; readonly Value: string }[] {
  return Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
}
