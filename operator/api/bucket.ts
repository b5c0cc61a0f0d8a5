/** The OpenLakeBucket resource: a bucket, and those of its settings that the resource names. */

import { Type } from 'typebox';
import { GROUP } from './cluster.ts';
import { Strings } from './pod.ts';
import { SIZE_PATTERN } from './quantity.ts';
import { ClusterReference, PolicyDocument, TENANT_VERSION, tenantStatus } from './tenant.ts';

export const BUCKET_KIND = 'OpenLakeBucket';
export const BUCKET_PLURAL = 'openlakebuckets';

const closed = { additionalProperties: false } as const;
const days = (description: string) => Type.Optional(Type.Integer({ minimum: 1, maximum: 36_500, description }));

/** As S3's API has them, with the names written as Kubernetes writes names. */
const LifecycleRule = Type.Object(
  {
    id: Type.Optional(Type.String({ minLength: 1, maxLength: 255, description: 'Any name.' })),
    status: Type.Enum(['Enabled', 'Disabled'], { default: 'Enabled', description: '`Disabled`: the rule is kept, and does nothing.' }),
    filter: Type.Object(
      {
        prefix: Type.Optional(Type.String({ maxLength: 1024, description: 'Only objects whose keys begin so.' })),
        tags: Type.Optional(Strings(10, 'Only objects with all of these tags.')),
        objectSizeGreaterThan: Type.Optional(Type.Integer({ minimum: 0, description: 'Only objects with more bytes.' })),
        objectSizeLessThan: Type.Optional(Type.Integer({ minimum: 1, description: 'Only objects with fewer bytes.' })),
      },
      { ...closed, default: {} },
    ),
    expiration: Type.Optional(
      Type.Object(
        {
          days: days('Objects go after so many days.'),
          date: Type.Optional(Type.String({ maxLength: 40, description: 'Objects go at this midnight, such as `2030-01-01T00:00:00Z`.' })),
          expiredObjectDeleteMarker: Type.Optional(Type.Boolean({ description: 'Delete markers go that have no older version.' })),
        },
        closed,
      ),
    ),
    noncurrentVersionExpiration: Type.Optional(
      Type.Object(
        {
          noncurrentDays: Type.Integer({
            minimum: 1,
            maximum: 36_500,
            description: 'Older versions go so many days after they were replaced.',
          }),
          newerNoncurrentVersions: Type.Optional(
            Type.Integer({ minimum: 1, maximum: 100, description: 'So many older versions of each object stay.' }),
          ),
        },
        closed,
      ),
    ),
    abortIncompleteMultipartUpload: Type.Optional(
      Type.Object(
        {
          daysAfterInitiation: Type.Integer({
            minimum: 1,
            maximum: 36_500,
            description: 'Uploads that nobody completed go after so many days.',
          }),
        },
        closed,
      ),
    ),
  },
  closed,
);

const Words = (description: string) =>
  Type.Array(Type.String({ minLength: 1, maxLength: 253 }), { minItems: 1, maxItems: 32, description });

const CorsRule = Type.Object(
  {
    id: Type.Optional(Type.String({ minLength: 1, maxLength: 255, description: 'Any name.' })),
    allowedOrigins: Words('Websites whose scripts may use the bucket, such as `https://app.example.com`, or `*`.'),
    allowedMethods: Words('`GET`, `HEAD`, `PUT`, `POST`, `DELETE`.'),
    allowedHeaders: Type.Optional(Words('Headers that requests may have, or `*`.')),
    exposeHeaders: Type.Optional(Words('Headers of replies that scripts may read, such as `ETag`.')),
    maxAgeSeconds: Type.Optional(Type.Integer({ minimum: 0, maximum: 86_400, description: 'How long browsers may remember this.' })),
  },
  closed,
);

export const BucketSpecSchema = Type.Object(
  {
    clusterRef: ClusterReference,
    bucketName: Type.Optional(
      Type.String({
        pattern: '^[a-z0-9][-a-z0-9.]{1,61}[a-z0-9]$',
        maxLength: 63,
        expected: 'the name of a bucket: 3 to 63 lower-case letters, digits, "-" or "."',
        description: 'Name of the bucket. If absent, that of the resource. Immutable.',
      }),
    ),
    versioning: Type.Optional(
      Type.Enum(['Enabled', 'Suspended'], { description: 'Whether older versions of objects are kept: `Enabled` or `Suspended`.' }),
    ),
    objectLock: Type.Optional(
      Type.Object(
        {
          mode: Type.Optional(
            Type.Enum(['GOVERNANCE', 'COMPLIANCE'], { description: 'How new objects are locked. Needs `days` or `years`.' }),
          ),
          days: days('For how many days.'),
          years: Type.Optional(Type.Integer({ minimum: 1, maximum: 100, description: 'For how many years, instead of `days`.' })),
        },
        {
          ...closed,
          description:
            'Versions can be locked, which switches versioning on and can never be taken back. `{}`: only by uploads that ask for it.',
        },
      ),
    ),
    encryption: Type.Optional(
      Type.Object(
        { algorithm: Type.Optional(Type.Enum(['AES256'], { description: '`AES256`: under a master key of the cluster.' })) },
        { ...closed, description: 'How new objects are encrypted on the drives. `{}`: not at all, unless their upload asks for it.' },
      ),
    ),
    quota: Type.Optional(
      Type.Object(
        {
          maxBytes: Type.Optional(
            Type.Unsafe<string | number>({
              anyOf: [
                { type: 'integer', minimum: 0 },
                { type: 'string', maxLength: 32, pattern: SIZE_PATTERN },
              ],
              expected: 'bytes such as 500Gi, 2Ti or 1000000000',
              description: 'Bytes that it may hold, such as `500Gi`.',
            }),
          ),
          maxObjects: Type.Optional(Type.Integer({ minimum: 0, description: 'Objects that it may hold.' })),
        },
        { ...closed, description: 'What the bucket may hold. `{}`: no limits.' },
      ),
    ),
    lifecycle: Type.Optional(
      Type.Array(LifecycleRule, {
        maxItems: 100,
        description: 'Rules by which objects go by themselves. `[]`: none.',
      }),
    ),
    policy: Type.Optional(PolicyDocument("Who else may use the bucket, in AWS's language, as text or as YAML. `{}`: no policy.")),
    cors: Type.Optional(
      Type.Array(CorsRule, { maxItems: 100, description: 'Which websites may use the bucket from browsers. `[]`: none.' }),
    ),
    tags: Type.Optional(Strings(50, 'Tags of the bucket. `{}`: none.')),
    deletionPolicy: Type.Enum(['Retain', 'Delete'], {
      default: 'Retain',
      description: 'What happens to the bucket when the resource is deleted. `Delete` removes it if it is empty, and waits until it is.',
    }),
  },
  closed,
);

export type BucketSpec = Type.Static<typeof BucketSpecSchema>;

export const BucketStatusSchema = Type.Object({
  ...tenantStatus,
  bucketName: Type.Optional(Type.String({ maxLength: 63 })),
  endpoint: Type.Optional(Type.String({ maxLength: 300, description: 'Where S3 clients reach it.' })),
  settings: Type.Optional(
    Type.Unsafe<Readonly<Record<string, string>>>({
      type: 'object',
      additionalProperties: { type: 'string', maxLength: 64 },
      description: 'By setting: a hash of what was asked for and what the cluster made of it, by which changes of others are noticed.',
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
