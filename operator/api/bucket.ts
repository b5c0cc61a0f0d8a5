/** The OpenLakeBucket resource: a bucket and the settings that the operator manages on it. */

import { Type } from 'typebox';
import { EVICTIONS, GUARDS, LINK_MODES, MAX_EXPIRATION_DAYS, PROOFS } from '../../node/text/link-options.ts';
import { AllKeys } from './all-keys.ts';
import { GROUP } from './cluster.ts';
import { Strings } from './pod.ts';
import { SIZE_PATTERN } from './quantity.ts';
import { RateLimitField } from './rate-limit.ts';
import { RemoteBucket, RemoteName } from './remotes.ts';
import { ClusterReference, PolicyDocument, TENANT_VERSION, tenantStatus } from './tenant.ts';
import { guarded, refusesNull } from './unknown-fields.ts';

export const BUCKET_KIND = 'OpenLakeBucket';
export const BUCKET_PLURAL = 'openlakebuckets';

const closed = { additionalProperties: false } as const;
const days = (description: string) => Type.Optional(Type.Integer({ minimum: 1, maximum: 36_500, description }));

const Bytes = (minimum: number, description: string) =>
  Type.Unsafe<string | number>({
    anyOf: [
      { type: 'integer', minimum },
      { type: 'string', maxLength: 32, pattern: SIZE_PATTERN },
    ],
    expected: 'bytes such as 500Gi, 2Ti or 1000000000',
    description,
  });

/** The fields that a cache bucket cannot have. */
export const NOT_FOR_CACHES = ['versioning', 'objectLock', 'quota', 'lifecycle', 'etag', 'remote'] as const;

/** The fields that a linked bucket can have only in the mode Backup. */
export const ONLY_FOR_BACKUPS = ['versioning', 'objectLock'] as const;

/** The fields of S3's lifecycle API, in camelCase. */
const LifecycleRule = Type.Object(
  {
    id: Type.Optional(Type.String({ minLength: 1, maxLength: 255, description: 'Identifier of the rule.' })),
    status: Type.Enum(['Enabled', 'Disabled'], {
      ...refusesNull,
      default: 'Enabled',
      description: '`Enabled` or `Disabled`. A disabled rule is not applied.',
    }),
    filter: Type.Object(
      {
        prefix: Type.Optional(
          Type.String({ ...refusesNull, maxLength: 1024, description: 'Matches objects whose keys have this prefix.' }),
        ),
        allKeys: AllKeys('If `true`, matches all keys. A rule with `expiration.days` or `expiration.date` needs this or another filter.'),
        tags: Type.Optional(Strings(10, 'Matches objects that have all of these tags.', refusesNull)),
        objectSizeGreaterThan: Type.Optional(
          Type.Integer({ ...refusesNull, minimum: 0, description: 'Matches objects larger than this, in bytes.' }),
        ),
        objectSizeLessThan: Type.Optional(
          Type.Integer({ ...refusesNull, minimum: 1, description: 'Matches objects smaller than this, in bytes.' }),
        ),
      },
      { ...guarded, ...refusesNull, default: {} },
    ),
    expiration: Type.Optional(
      Type.Object(
        {
          days: days('Number of days after its creation at which an object expires.'),
          date: Type.Optional(Type.String({ maxLength: 40, description: 'Expiration date at midnight UTC: `2030-01-01T00:00:00Z`.' })),
          expiredObjectDeleteMarker: Type.Optional(Type.Boolean({ description: 'Removes delete markers with no noncurrent versions.' })),
        },
        guarded,
      ),
    ),
    noncurrentVersionExpiration: Type.Optional(
      Type.Object(
        {
          noncurrentDays: Type.Integer({
            minimum: 1,
            maximum: 36_500,
            description: 'Number of days after which a noncurrent version expires, counted from when it became noncurrent.',
          }),
          newerNoncurrentVersions: Type.Optional(
            Type.Integer({
              ...refusesNull,
              minimum: 1,
              maximum: 100,
              description: 'Number of noncurrent versions of each object to retain.',
            }),
          ),
        },
        guarded,
      ),
    ),
    abortIncompleteMultipartUpload: Type.Optional(
      Type.Object(
        {
          daysAfterInitiation: Type.Integer({
            minimum: 1,
            maximum: 36_500,
            description: 'Number of days after which an incomplete multipart upload is aborted.',
          }),
        },
        guarded,
      ),
    ),
  },
  guarded,
);

const Words = (description: string) =>
  Type.Array(Type.String({ minLength: 1, maxLength: 253 }), { minItems: 1, maxItems: 32, description });

const CorsRule = Type.Object(
  {
    id: Type.Optional(Type.String({ minLength: 1, maxLength: 255, description: 'Identifier of the rule.' })),
    allowedOrigins: Words('Origins that may send cross-origin requests, such as `https://app.example.com`, or `*`.'),
    allowedMethods: Words('Allowed HTTP methods: `GET`, `HEAD`, `PUT`, `POST`, `DELETE`.'),
    allowedHeaders: Type.Optional(Words('Request headers that a preflight request may ask for, or `*`.')),
    exposeHeaders: Type.Optional(Words('Response headers that scripts may read, such as `ETag`.')),
    maxAgeSeconds: Type.Optional(Type.Integer({ minimum: 0, maximum: 86_400, description: 'How long browsers may cache a preflight.' })),
  },
  closed,
);

const RemoteExpiration = Type.Object(
  {
    prefix: Type.Optional(Type.String({ ...refusesNull, maxLength: 512, description: "Prefix of the keys, relative to the link's." })),
    allKeys: AllKeys('If `true`, the rule is for all keys of the link. A new rule needs this or `prefix`.'),
    days: Type.Integer({ minimum: 1, maximum: MAX_EXPIRATION_DAYS, description: 'Age in days at which the remote deletes an object.' }),
  },
  guarded,
);

const Link = Type.Object(
  {
    name: RemoteName("Name of an entry of the cluster's `spec.remotes`, whose `allow` must permit this link."),
    bucket: RemoteBucket('Bucket at the remote.'),
    prefix: Type.Optional(Type.String({ ...refusesNull, maxLength: 512, description: 'Folder in that bucket.' })),
    allKeys: AllKeys('If `true`, links the whole bucket. A new link needs this or `prefix`.'),
    mode: Type.Enum(LINK_MODES, {
      description: '`Backup` uploads writes, `ReadOnly` serves remote objects, `WriteBack` does both. Can change only to `WriteBack`.',
    }),
    deletes: Type.Optional(
      Type.Enum(['Keep', 'Mirror'], {
        description: 'Whether a `Backup` deletes at the remote too: `Keep` (the default) or `Mirror`. `WriteBack` always mirrors.',
      }),
    ),
    maxBytes: Type.Optional(Bytes(0, 'Size above which objects that the remote has are evicted, such as `50Ti`. Not for `Backup`.')),
    maxPendingBytes: Type.Optional(Bytes(0, 'Size of the pending writes at which further writes get 503 SlowDown. Defaults to no limit.')),
    syncInterval: Type.Optional(
      Type.Unsafe<string | number>({
        anyOf: [{ type: 'integer' }, { type: 'string', maxLength: 32 }],
        expected: 'a duration such as 10m or 1h30m, or a number of seconds',
        description: 'How often changes at the remote are imported, such as `10m`, or in seconds. `0`: on request. Defaults to `1h`.',
      }),
    ),
    uploadLast: Type.Optional(
      Type.Array(Type.String({ minLength: 1, maxLength: 255 }), {
        maxItems: 32,
        description:
          'Suffixes of keys that are uploaded after earlier writes in their folder. `[]`: none. ' +
          'Defaults to `.metadata`, `_SUCCESS`, `.index.json` and `/config.json`; an existing link with only the first two keeps them.',
      }),
    ),
    pins: Type.Optional(
      Type.Array(Type.String({ minLength: 1, maxLength: 512 }), { maxItems: 32, description: 'Prefixes of keys that are never evicted.' }),
    ),
    guard: Type.Optional(
      Type.Enum(GUARDS, {
        description:
          'Which local copies are defended against losses at the remote: `Uploads`, or `All`, including fetched ones. `All` follows no ' +
          'loss or expiration without `openlake remote sync --force`. If omitted, the link ' +
          'keeps its value: `Uploads` for a new link, `All` for a `WriteBack` link that was stored without one. Not for `Backup`.',
      }),
    ),
    eviction: Type.Optional(
      Type.Enum(EVICTIONS, {
        description:
          '`LeastRecentlyUsed` (the default), or `KeepCached`: a full bucket serves misses without storing them. Not for `Backup`.',
      }),
    ),
    proof: Type.Optional(
      Type.Enum(PROOFS, {
        description:
          "How a guarded object is checked before its eviction: by the remote's `Checksum`, if it states one (the default), or always by " +
          'a `Download`. Not for `Backup`.',
      }),
    ),
    remoteExpirations: Type.Optional(
      Type.Array(RemoteExpiration, {
        maxItems: 32,
        description:
          "The remote's own expiration rules. An object that they have removed is neither reported nor repaired, and `ReadOnly` and " +
          '`WriteBack` delete it here too. After a change of the mode, a rule holds such deletions until it is confirmed.',
      }),
    ),
  },
  { ...guarded, description: 'Links the bucket to a remote bucket. Removing it unlinks the bucket, unless that would leave data behind.' },
);

export type LinkSpec = Type.Static<typeof Link>;

export const BucketSpecSchema = Type.Object(
  {
    clusterRef: ClusterReference,
    bucketName: Type.Optional(
      Type.String({
        pattern: '^[a-z0-9][-a-z0-9.]{1,61}[a-z0-9]$',
        maxLength: 63,
        expected: 'a bucket name of 3 to 63 lowercase letters, digits, "-" or "."',
        description: 'Name of the bucket. Defaults to the name of the resource. Immutable.',
      }),
    ),
    cache: Type.Optional(
      Type.Object(
        {
          maxBytes: Bytes(1024 ** 2, 'Total size above which objects are evicted, such as `200Gi`. At least 1Mi.'),
          maxAge: Type.Optional(
            Type.Unsafe<string | number>({
              anyOf: [{ type: 'integer' }, { type: 'string', maxLength: 32 }],
              expected: 'a duration such as 90s, 1h30m or 7d, or a number of seconds',
              description: 'Age at which objects are evicted, such as `1h`, or in seconds. From 1s to 365d. Defaults to no limit.',
            }),
          ),
        },
        {
          ...closed,
          description:
            'Makes it a cache bucket, which keeps one copy of each object and evicts the oldest. Cannot be added or removed later. ' +
            'Excludes `versioning`, `objectLock`, `quota`, `lifecycle`, `etag` and `remote`.',
        },
      ),
    ),
    versioning: Type.Optional(
      Type.Enum(['Enabled', 'Suspended'], { description: 'Versioning state of the bucket: `Enabled` or `Suspended`.' }),
    ),
    objectLock: Type.Optional(
      Type.Object(
        {
          mode: Type.Optional(
            Type.Enum(['GOVERNANCE', 'COMPLIANCE'], { description: 'Default retention mode. Requires `days` or `years`.' }),
          ),
          days: days('Default retention period in days.'),
          years: Type.Optional(Type.Integer({ minimum: 1, maximum: 100, description: 'Default retention period in years.' })),
        },
        {
          ...guarded,
          description: 'Enables Object Lock and versioning. Cannot be disabled again. `{}`: no default retention.',
        },
      ),
    ),
    encryption: Type.Optional(
      Type.Object(
        { algorithm: Type.Optional(Type.Enum(['AES256'], { description: '`AES256`: SSE-S3, with a master key of the cluster.' })) },
        { ...closed, description: 'Default encryption of new objects. `{}`: objects are encrypted only if the request asks for it.' },
      ),
    ),
    quota: Type.Optional(
      Type.Object(
        {
          maxBytes: Type.Optional(Bytes(0, 'Maximum total size, such as `500Gi`.')),
          maxObjects: Type.Optional(Type.Integer({ minimum: 0, description: 'Maximum number of objects.' })),
        },
        { ...guarded, description: 'Quota of the bucket. `{}`: no limits.' },
      ),
    ),
    rateLimit: Type.Optional(RateLimitField('Rate limit of the bucket, for all users but the root user together. `{}`: no limit.')),
    etag: Type.Optional(
      Type.Enum(['md5', 'crc64'], {
        description: 'ETag algorithm of new objects: `md5`, or `crc64`, which takes less CPU. Existing objects keep their ETags.',
      }),
    ),
    lifecycle: Type.Optional(Type.Array(LifecycleRule, { maxItems: 100, description: 'Lifecycle rules. `[]`: none.' })),
    policy: Type.Optional(PolicyDocument('Bucket policy in the IAM policy language, as a JSON string or as YAML. `{}`: no policy.')),
    cors: Type.Optional(Type.Array(CorsRule, { maxItems: 100, description: 'Cross-origin resource sharing (CORS) rules. `[]`: none.' })),
    tags: Type.Optional(Strings(50, 'Tags of the bucket. `{}`: none.')),
    remote: Type.Optional(Link),
    omittedSettings: Type.Optional(
      Type.Enum(['Revert', 'Remove', 'Warn', 'Keep'], {
        description:
          'What becomes of a setting that this spec omits. `Revert`, the default, removes it if the resource had applied it. ' +
          '`Remove` removes any. `Warn` reports what `Revert` would remove. `Keep` leaves it without a report.',
      }),
    ),
    deletionPolicy: Type.Enum(['Retain', 'Delete'], {
      default: 'Retain',
      description:
        '`Retain` keeps the bucket when the resource is deleted. `Delete` waits until the bucket is empty and deletes it. ' +
        "Both end the resource's lifecycle rules and public access.",
    }),
  },
  closed,
);

export type BucketSpec = Type.Static<typeof BucketSpecSchema>;

const count = (description: string) => Type.Integer({ minimum: 0, format: 'int64', description });
const time = (description: string) => Type.String({ maxLength: 40, format: 'date-time', description });

const LinkStatus = Type.Object(
  {
    target: Type.String({ maxLength: 1024, description: 'What the bucket is linked to, as `REMOTE/BUCKET/PREFIX`.' }),
    state: Type.String({
      maxLength: 32,
      description:
        '`Synced`, `Syncing`, `Importing`, `Diverged`, `Degraded`, `Stuck`, `Unavailable`, `Denied`, `Suspended` or `Unlinking`.',
    }),
    reason: Type.Optional(Type.String({ maxLength: 1024, description: 'What is wrong, if anything.' })),
    pendingObjects: count('Objects that have not reached the remote.'),
    pendingDeletes: count('Deletes that have not reached the remote.'),
    pendingBytes: count('Size of the pending objects.'),
    syncedThrough: Type.Optional(time('The recovery point: all earlier writes have reached the remote.')),
    lastVerification: Type.Optional(time('End of the last complete comparison with the remote.')),
    differentKeys: Type.Optional(count('Differences that the last verification or held import found.')),
    unreadableKeys: Type.Optional(count('Keys that cannot be read from the remote.')),
    lastUpdateTime: time('When these values last changed.'),
  },
  { description: 'The link that this resource manages.' },
);

export type LinkStatus = Type.Static<typeof LinkStatus>;

export const MAX_PENDING_PRINCIPALS = 100;

export const BucketStatusSchema = Type.Object({
  ...tenantStatus,
  bucketName: Type.Optional(Type.String({ maxLength: 63 })),
  endpoint: Type.Optional(Type.String({ maxLength: 300, description: 'S3 endpoint of the cluster.' })),
  remote: Type.Optional(LinkStatus),
  pendingPrincipals: Type.Optional(
    Type.Array(Type.String({ maxLength: 256 }), {
      maxItems: MAX_PENDING_PRINCIPALS,
      description: 'ARNs of the OpenLakeUsers that `policy` names and that do not exist yet.',
    }),
  ),
  deniedUsers: Type.Optional(
    Type.Array(Type.String({ maxLength: 256 }), {
      description: 'ARNs of the OpenLakeUsers that a `Deny` of `policy` names and that have existed, which rules out a misspelling.',
    }),
  ),
  settings: Type.Optional(
    Type.Unsafe<Readonly<Record<string, string>>>({
      type: 'object',
      additionalProperties: { type: 'string', maxLength: 64 },
      description: 'Hash of the desired and the stored value of each setting, used to detect drift and to revert the setting.',
    }),
  ),
});

export type BucketStatus = Type.Static<typeof BucketStatusSchema>;

export const BucketSchema = Type.Object({
  apiVersion: Type.Enum([`${GROUP}/${TENANT_VERSION}`]),
  kind: Type.Enum([BUCKET_KIND]),
  metadata: Type.Object({ name: Type.String({ minLength: 1, maxLength: 253 }) }),
  spec: BucketSpecSchema,
});
