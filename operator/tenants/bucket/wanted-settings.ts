/**
 * Converts the settings in a bucket's spec to S3 configuration documents. Pure.
 *
 * An empty value deletes its setting. omitted-settings.ts decides about those that the spec omits.
 */
import { readCacheAge, readCacheSize } from '../../../node/text/cache-limits.ts';
import { readSize } from '../../../node/text/size.ts';
import { renderElement, type XmlContent } from '../../../node/xml/writer.ts';
import type { BucketSpec } from '../../api/bucket.ts';
import { policyText } from '../policy-text.ts';

export type WantedSetting = {
  /** The field of the resource. */
  readonly field: string;
  /** The query parameter of the S3 subresource. */
  readonly parameter: string;
  /** Empty: the setting is deleted. */
  readonly document: string;
};

/** The subresource of each field. */
export const PARAMETERS = {
  cache: 'cache',
  versioning: 'versioning',
  objectLock: 'object-lock',
  encryption: 'encryption',
  quota: 'quota',
  etag: 'etagConfiguration',
  lifecycle: 'lifecycle',
  cors: 'cors',
  tags: 'tagging',
  policy: 'policy',
} as const;

/** With an empty value for `etag`, which a resource cannot have. */
export type CompleteSpec = Omit<BucketSpec, 'etag'> & { readonly etag?: BucketSpec['etag'] | 'none' };

/** In the order in which they are to be written. */
export function wantedSettings(spec: CompleteSpec): readonly WantedSetting[] {
  const { cache, versioning, objectLock, encryption, quota, etag, lifecycle, cors, tags, policy } = spec;
  const settings: WantedSetting[] = [];
  const want = (field: keyof typeof PARAMETERS, document: string): void => {
    settings.push({ field, parameter: PARAMETERS[field], document });
  };
  if (cache !== undefined) want('cache', renderElement('CacheConfiguration', cacheLimits(cache)));
  const status = versioning ?? (objectLock === undefined ? undefined : 'Enabled');
  if (status !== undefined) want('versioning', renderElement('VersioningConfiguration', { Status: status }));
  if (objectLock !== undefined) want('objectLock', lockDocument(objectLock));
  if (encryption !== undefined) want('encryption', encryptionDocument(encryption));
  if (quota !== undefined) {
    const { maxBytes, maxObjects } = quota;
    // The cluster reports an amount that is too large.
    const limits = { MaxBytes: maxBytes && (readSize(maxBytes) ?? maxBytes), MaxObjects: maxObjects };
    want('quota', maxBytes === undefined && maxObjects === undefined ? '' : renderElement('QuotaConfiguration', limits));
  }
  if (etag !== undefined) want('etag', etag === 'none' ? '' : renderElement('ETagConfiguration', { Algorithm: etag.toUpperCase() }));
  if (lifecycle !== undefined) want('lifecycle', rulesDocument('LifecycleConfiguration', 'Rule', lifecycle.map(lifecycleRule)));
  if (cors !== undefined) want('cors', rulesDocument('CORSConfiguration', 'CORSRule', cors.map(corsRule)));
  if (tags !== undefined) {
    const set = tagList(tags);
    want('tags', set.length === 0 ? '' : renderElement('Tagging', { TagSet: { Tag: set } }));
  }
  // The last one, as it may forbid to change the others.
  if (policy !== undefined) want('policy', policyText(policy));
  return settings;
}

/** Whether a desired or stored document sets nothing. Object Lock cannot be disabled, and the default ETag algorithm is reported. */
export function isEmpty(field: string, document: string): boolean {
  return document === '' || (field === 'objectLock' && !document.includes('<Rule>')) || (field === 'etag' && document.includes('>MD5<'));
}

/** A value that is out of range is passed on, so that the cluster refuses it. */
export function cacheLimits({ maxBytes, maxAge }: NonNullable<BucketSpec['cache']>): {
  readonly MaxBytes: string | number;
  readonly MaxAgeSeconds: string | number | undefined;
} {
  return { MaxBytes: readCacheSize(maxBytes) ?? maxBytes, MaxAgeSeconds: maxAge && (readCacheAge(maxAge) ?? maxAge) };
}

function lockDocument({ mode, days, years }: NonNullable<BucketSpec['objectLock']>): string {
  // A period without a mode is sent too, so that the cluster refuses it.
  const rule = (mode ?? days ?? years) === undefined ? undefined : { DefaultRetention: { Mode: mode, Days: days, Years: years } };
  return renderElement('ObjectLockConfiguration', { ObjectLockEnabled: 'Enabled', Rule: rule });
}

function encryptionDocument({ algorithm }: NonNullable<BucketSpec['encryption']>): string {
  if (algorithm === undefined) return '';
  const rule = { ApplyServerSideEncryptionByDefault: { SSEAlgorithm: algorithm } };
  return renderElement('ServerSideEncryptionConfiguration', { Rule: rule });
}

function rulesDocument(root: string, element: string, rules: readonly XmlContent[]): string {
  return rules.length === 0 ? '' : renderElement(root, { [element]: rules });
}

type LifecycleRule = NonNullable<BucketSpec['lifecycle']>[number];

function lifecycleRule(rule: LifecycleRule, index: number): XmlContent {
  const { id, status, expiration, noncurrentVersionExpiration: noncurrent, abortIncompleteMultipartUpload: uploads } = rule;
  return {
    ID: id ?? `rule-${index + 1}`,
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
