/** The OpenLakeUser resource: an IAM user, their bucket permissions, and the Secret with their access key. */
import { Type } from 'typebox';
import { GROUP } from './cluster.ts';
import { RateLimitField } from './rate-limit.ts';
import { ClusterReference, PolicyDocument, TENANT_VERSION, tenantStatus } from './tenant.ts';
import { guarded } from './unknown-fields.ts';

export const USER_KIND = 'OpenLakeUser';
export const USER_PLURAL = 'openlakeusers';

const closed = { additionalProperties: false } as const;

export const ACCESS_LEVELS = ['ReadOnly', 'WriteOnly', 'ReadWrite'] as const;

export const UserSpecSchema = Type.Object(
  {
    clusterRef: ClusterReference,
    buckets: Type.Array(
      Type.Object(
        {
          name: Type.String({ minLength: 1, maxLength: 253, description: 'Name of an OpenLakeBucket in the same namespace.' }),
          access: Type.Enum([...ACCESS_LEVELS], {
            description: '`ReadOnly`: list and read. `WriteOnly`: upload. `ReadWrite`: both, and delete (not noncurrent versions).',
          }),
        },
        guarded,
      ),
      {
        maxItems: 32,
        default: [],
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['name'],
        description: 'Buckets that the user may access.',
      },
    ),
    policies: Type.Optional(
      Type.Array(PolicyDocument('An IAM policy document, as a JSON string or as YAML.'), {
        maxItems: 10,
        description: "Additional IAM policies. Allowed only in the cluster's namespace, because they can grant any permission.",
      }),
    ),
    rateLimit: Type.Optional(
      RateLimitField("Rate limit of the user, for all their keys together. An administrator's lower rate takes precedence."),
    ),
    secretName: Type.Optional(
      Type.String({
        pattern: '^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$',
        maxLength: 253,
        expected: 'the name of a Secret',
        description: 'Name of the Secret that receives the access key. Defaults to the name of the resource.',
      }),
    ),
    keys: Type.Object(
      {
        rotation: Type.Optional(Type.String({ maxLength: 64, description: 'Any string. Changing it rotates the access key.' })),
        gracePeriodSeconds: Type.Integer({
          minimum: 0,
          maximum: 31_536_000,
          default: 86_400,
          description: 'How long the previous access key remains valid after a rotation.',
        }),
      },
      { ...guarded, default: {} },
    ),
  },
  closed,
);

export type UserSpec = Type.Static<typeof UserSpecSchema>;

export const UserStatusSchema = Type.Object({
  ...tenantStatus,
  userName: Type.Optional(Type.String({ maxLength: 64, description: 'IAM user name in the cluster.' })),
  arn: Type.Optional(Type.String({ maxLength: 256, description: 'ARN of the user, for use as a principal in bucket policies.' })),
  secretName: Type.Optional(Type.String({ maxLength: 253 })),
  accessKeyId: Type.Optional(Type.String({ maxLength: 128, description: 'ID of the access key in the Secret.' })),
  rotation: Type.Optional(Type.String({ maxLength: 64, description: 'Value of `keys.rotation` when the access key was created.' })),
  keptAllows: Type.Optional(
    Type.Array(
      Type.Object({
        policy: Type.String({ maxLength: 32, description: 'The rejected policy, such as `spec.policies[0]`.' }),
        statement: Type.String({ description: 'The statement, as JSON.' }),
      }),
      { description: 'Each `Allow` that stays in effect in place of a rejected policy, until that is corrected or removed.' },
    ),
  ),
  oldKey: Type.Optional(
    Type.Object(
      { accessKeyId: Type.String({ maxLength: 128 }), until: Type.String({ maxLength: 40, format: 'date-time' }) },
      { description: 'The previous access key, and when it is revoked.' },
    ),
  ),
});

export type UserStatus = Type.Static<typeof UserStatusSchema>;

export const UserSchema = Type.Object({
  apiVersion: Type.Enum([`${GROUP}/${TENANT_VERSION}`]),
  kind: Type.Enum([USER_KIND]),
  metadata: Type.Object({ name: Type.String({ minLength: 1, maxLength: 253 }) }),
  spec: UserSpecSchema,
});
