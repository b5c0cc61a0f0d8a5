/** ListBucketUsage: the buckets that the caller may use or see, with the sizes of those that they may list. */
import { evaluate, isAllowed } from '../engine/access.ts';
import type { AccessTerms, ResourcePolicies, BucketUsage as StoredUsage } from '../engine/addon.ts';
import { unless } from '../engine/errors.ts';
import type { BucketRow, Primitives } from '../engine/primitives.ts';
import { s3Arn } from '../s3/access/authorization.ts';
import { NAMESPACE_SETTING } from '../s3/namespace/setting-authors.ts';
import { ENCRYPTION_SETTING } from '../s3/settings/encryption.ts';
import { LOGGING_SETTING } from '../s3/settings/logging.ts';
import { LOCK_SETTING } from '../s3/settings/object-lock.ts';
import { ACCESS_SETTING, parseAccess } from '../s3/settings/ownership.ts';
import { PUBLIC_ACCESS_SETTING } from '../s3/settings/public-access-block.ts';
import { accessTo, type BucketAccess, foldersIn } from './bucket-access.ts';
import { visibleLinks } from './bucket-links.ts';
import { BucketCache, policiesOf, settingOf } from './bucket-settings.ts';
import { type BucketUsage, type ClusterApi, STATUS_ACTION } from './contract.ts';

type Output = ClusterApi['ListBucketUsage']['output'];

const PAGE = 1000;
/** The subresource, the name under which it is stored, and the action that reads it. */
const SETTINGS = [
  ['cors', 'cors', 's3:GetBucketCORS'],
  ['encryption', ENCRYPTION_SETTING, 's3:GetEncryptionConfiguration'],
  ['etagConfiguration', 'etag', 's3:GetBucketETagConfiguration'],
  ['lifecycle', 'lifecycle', 's3:GetLifecycleConfiguration'],
  ['logging', LOGGING_SETTING, 's3:GetBucketLogging'],
  ['object-lock', LOCK_SETTING, 's3:GetBucketObjectLockConfiguration'],
  ['ownershipControls', ACCESS_SETTING, 's3:GetBucketOwnershipControls'],
  ['policy', 'policy', 's3:GetBucketPolicy'],
  ['publicAccessBlock', PUBLIC_ACCESS_SETTING, 's3:GetBucketPublicAccessBlock'],
  ['quota', 'quota', 's3:GetBucketQuota'],
  ['tagging', 'tagging', 's3:GetBucketTagging'],
  ['website', 'website', 's3:GetBucketWebsite'],
] as const;

export class BucketUsages {
  readonly #primitives: Primitives;
  readonly #policies: BucketCache<ResourcePolicies | undefined>;
  readonly #namespaces: BucketCache<string | undefined>;

  constructor(primitives: Primitives) {
    this.#primitives = primitives;
    this.#policies = new BucketCache((bucket) => policiesOf(primitives, bucket));
    this.#namespaces = new BucketCache((bucket) => settingOf(primitives, bucket, NAMESPACE_SETTING));
  }

  async list(terms: AccessTerms, named: string | undefined): Promise<Output> {
    const rows = await this.#rows(named);
    const seesAll = isAllowed(terms, { action: STATUS_ACTION, resource: '*' });
    const seesNames = isAllowed(terms, { action: 's3:ListAllMyBuckets', resource: s3Arn('*') });
    const policies = seesAll && named === undefined ? [] : await this.#policies.of(rows);
    const withPolicies = rows.map(({ name }, index) => ({ name, policies: policies[index] }));
    const access = seesAll ? rows.map((): BucketAccess => 'list') : await accessTo(terms, withPolicies);
    const usable = rows.filter((_, index) => access[index] !== 'none');
    const seesAny = usable.length > 0 || seesNames;
    const [usage, namespaces, reports] = await Promise.all([
      seesAny ? unless(['NoSuchBucket'], this.#primitives.usage(named)) : undefined,
      this.#namespaces.of(usable),
      seesAny && rows.length > 0 ? unless('any', this.#primitives.readLinks(named)) : [],
    ]);
    const links = await visibleLinks(reports ?? [], { terms, rows, policies: this.#policies });
    const sizes = new Map(usage?.buckets.map((one) => [one.name, one]));
    const namespaceOf = new Map(usable.map(({ name }, index) => [name, namespaces[index]]));
    const buckets = rows.flatMap(({ name, createdMs }, index): BucketUsage[] => {
      if (access[index] === 'none' && !seesNames) return [];
      const stored = sizes.get(name);
      const namespace = namespaceOf.get(name) ?? null;
      const [view, link] = [access[index] === 'list' ? viewOf(stored) : null, links.get(name)];
      return [{ name, createdMs, isCache: stored?.cache !== undefined, usage: view, namespace, ...(link && { link }) }];
    });
    const isComplete = reports !== undefined && (!access.includes('list') || (usage?.missingSets ?? 0) === 0);
    const [bucket] = buckets;
    if (named === undefined || bucket === undefined) return { buckets, isComplete };
    const inBucket = { ...terms, resource: policies[0] };
    const details = await this.#details(bucket, inBucket, usable.length > 0);
    return { buckets: [{ ...bucket, ...details, folders: await foldersIn(named, inBucket) }], isComplete };
  }

  async #rows(named: string | undefined): Promise<readonly BucketRow[]> {
    if (named !== undefined) {
      const { buckets } = await this.#primitives.listBuckets({ prefix: named, after: '', limit: 1 });
      return buckets.filter(({ name }) => name === named);
    }
    const rows: BucketRow[] = [];
    for (let after: string | undefined = ''; after !== undefined;) {
      const page = await this.#primitives.listBuckets({ prefix: '', after, limit: PAGE });
      rows.push(...page.buckets);
      after = page.next;
    }
    return rows;
  }

  /** Version IDs reveal versioning to any caller who uses objects. A setting is named only to those who may read it. */
  async #details(
    { name, isCache }: BucketUsage,
    terms: AccessTerms,
    isUsable: boolean,
  ): Promise<Pick<BucketUsage, 'versioning' | 'settings'>> {
    const permission = (action: string) => ({ action, resource: s3Arn(name) });
    const decisions = evaluate(
      terms,
      SETTINGS.map(([, , action]) => permission(action)),
    );
    const reads = SETTINGS.filter((_, index) => decisions[index]?.outcome === 'allow').map(async ([subresource, stored]) => {
      const text = await settingOf(this.#primitives, name, stored);
      // A bucket has ownership controls until they are deleted.
      return (stored === ACCESS_SETTING ? parseAccess(text).ownership !== 'none' : text !== undefined) ? [subresource] : [];
    });
    const settings: string[] = (await Promise.all(reads)).flat();
    if (isCache && isAllowed(terms, permission('s3:GetBucketCacheConfiguration'))) settings.unshift('cache');
    if (!isUsable && !isAllowed(terms, permission('s3:GetBucketVersioning'))) return { settings };
    return { settings, versioning: (await unless(['NoSuchBucket'], this.#primitives.readVersioning(name))) ?? 'Off' };
  }
}

/** A bucket that is newer than the last count is empty. */
function viewOf(stored: Partial<StoredUsage> = {}): BucketUsage['usage'] {
  const { objects = 0, bytes = 0, noncurrentVersions = 0, noncurrentVersionBytes = 0, uploadBytes = 0, cache } = stored;
  const sizes = { objects, bytes, noncurrentVersions, noncurrentVersionBytes, uploadBytes };
  const quota = { maxObjects: stored.maxObjects ?? null, maxBytes: stored.maxBytes ?? null };
  if (cache === undefined) return { ...sizes, ...quota, cache: null };
  const { hits, misses, lookupHits, lookupMisses, evictions, declined } = cache.counters;
  const counters = { hits, misses, lookupHits, lookupMisses, evictions, declined };
  const limits = { maxBytes: cache.limits.maxBytes, maxAgeSeconds: cache.limits.maxAgeSeconds || null };
  return { ...sizes, ...quota, cache: { ...limits, ...counters, unavailableDrives: cache.unavailableDrives } };
}
