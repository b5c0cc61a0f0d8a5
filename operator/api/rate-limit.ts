/** The rate limit of an OpenLakeBucket or OpenLakeUser, and those that an administrator lists in an OpenLakeCluster. */
import { Type } from 'typebox';
import type { Problem } from '../../node/config/check.ts';
import { BYTE_RATE_FORMS, type RateLimit, readByteRate } from '../../node/text/rate-limit.ts';
import { SIZE_PATTERN } from './quantity.ts';
import { guarded } from './unknown-fields.ts';

const rates = {
  requestsPerSecond: Type.Optional(Type.Integer({ minimum: 1, description: 'Maximum rate of S3 requests, across all nodes.' })),
  // Without a minimum, which the API server could not check: a resource that breaks its schema is not applied at all, revocations included.
  bytesPerSecond: Type.Optional(
    Type.Unsafe<string | number>({
      anyOf: [{ type: 'integer' }, { type: 'string', maxLength: 32, pattern: SIZE_PATTERN }],
      expected: BYTE_RATE_FORMS,
      description: 'Maximum rate of reads plus writes, across all nodes, such as `500Mi`. At least 64Ki.',
    }),
  ),
};

export const RateLimitField = (description: string) => Type.Object(rates, { ...guarded, description });
export type RateLimitSpec = Type.Static<ReturnType<typeof RateLimitField>>;

export const ClusterRateLimits = Type.Array(
  Type.Object(
    {
      kind: Type.Enum(['User', 'Role', 'Bucket'], { description: '`User`, `Role` or `Bucket`.' }),
      name: Type.String({
        pattern: '^[-A-Za-z0-9_+=,.@]{1,64}$',
        maxLength: 64,
        expected: 'the name of a user, role or bucket, such as vision.trainer',
        description: 'Name in the cluster, as the console shows it. The user of an OpenLakeUser is named `NAMESPACE.NAME`.',
      }),
      ...rates,
    },
    guarded,
  ),
  {
    maxItems: 256,
    'x-kubernetes-list-type': 'map',
    'x-kubernetes-list-map-keys': ['kind', 'name'],
    description: 'Rate limits of users, roles and buckets of any namespace, which no tenant can lift. Removing an entry lifts its limit.',
  },
);
export type ClusterRateLimit = Type.Static<typeof ClusterRateLimits>[number];

/** `path` is that of the limit. */
export function checkRateLimit(path: string, { bytesPerSecond: value }: RateLimitSpec = {}): readonly Problem[] {
  return value === undefined || readByteRate(value) !== undefined
    ? []
    : [{ path: `${path}.bytesPerSecond`, value, expected: BYTE_RATE_FORMS }];
}

/** For a spec that `checkRateLimit` accepts. */
export function rateLimitOf({ requestsPerSecond, bytesPerSecond }: RateLimitSpec = {}): RateLimit {
  return { requestsPerSecond, bytesPerSecond: bytesPerSecond === undefined ? undefined : readByteRate(bytesPerSecond) };
}
