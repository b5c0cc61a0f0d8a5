/**
 * Settings for the pods of storage nodes.
 *
 * This is not a full PodSpec: the CRD would be too large for client-side apply, and most of the fields would break the node.
 */
import { Type } from 'typebox';

const closed = { additionalProperties: false } as const;

/** A number or a quantity such as 500m or 8Gi. */
const Quantity = Type.Unsafe<string | number>({
  anyOf: [{ type: 'integer' }, { type: 'string', maxLength: 32 }],
  expected: 'a number or a quantity such as 500m or 8Gi',
});

const Quantities = Type.Unsafe<Readonly<Record<string, string | number>>>({
  type: 'object',
  additionalProperties: Quantity,
  maxProperties: 16,
});

export const Resources = (description: string) =>
  Type.Object({ requests: Type.Optional(Quantities), limits: Type.Optional(Quantities) }, { ...closed, description });

/** A map of strings, such as labels. `options` apply to the map and to each of its values. */
export const Strings = (maxProperties: number, description?: string, options: { readonly nullable?: true } = {}) =>
  Type.Unsafe<Readonly<Record<string, string>>>({
    ...options,
    type: 'object',
    additionalProperties: { ...options, type: 'string', maxLength: 4096 },
    maxProperties,
    ...(description === undefined ? {} : { description }),
  });

const SeLinuxWord = Type.String({ minLength: 1, maxLength: 128 });

const Toleration = Type.Object(
  {
    key: Type.Optional(Type.String({ maxLength: 316 })),
    operator: Type.Optional(Type.Enum(['Exists', 'Equal'])),
    value: Type.Optional(Type.String({ maxLength: 63 })),
    effect: Type.Optional(Type.Enum(['NoSchedule', 'PreferNoSchedule', 'NoExecute'])),
    tolerationSeconds: Type.Optional(Type.Integer({ minimum: 0 })),
  },
  closed,
);

export const PodSettings = Type.Object(
  {
    resources: Type.Optional(Resources('Resource requests and limits. Default requests: 1 CPU, and the memory that `io.memory` requires.')),
    tolerations: Type.Optional(
      Type.Array(Toleration, {
        maxItems: 32,
        description: 'Tolerations in addition to the built-in ones for the taints of GPU nodes. They must not cover the taints of a drain.',
      }),
    ),
    priorityClassName: Type.Optional(
      Type.String({
        maxLength: 253,
        description: "PriorityClass of storage and guard pods. Defaults to the class from the operator's chart, above ordinary jobs.",
      }),
    ),
    seccompProfile: Type.Optional(
      Type.Enum(['Unconfined', 'RuntimeDefault', 'Localhost'], {
        description:
          'Seccomp profile type. Defaults to `RuntimeDefault` with `io.engine: Poll`, otherwise to `Unconfined`, because the ' +
          'default profiles of container runtimes block io_uring.',
      }),
    ),
    localhostProfile: Type.Optional(
      Type.String({
        pattern: '^[A-Za-z0-9][-._A-Za-z0-9]*(/[A-Za-z0-9][-._A-Za-z0-9]*)*$',
        maxLength: 256,
        expected: "a path relative to the kubelet's seccomp directory, without '.' and '..' parts",
        description:
          "Path of the `Localhost` profile in the kubelet's seccomp directory. Defaults to `openlake/node.json`, which the " +
          "operator's chart can install.",
      }),
    ),
    seLinuxOptions: Type.Optional(
      Type.Object(
        {
          user: Type.Optional(SeLinuxWord),
          role: Type.Optional(SeLinuxWord),
          type: Type.Optional(SeLinuxWord),
          level: Type.Optional(SeLinuxWord),
        },
        { ...closed, description: 'SELinux context of the containers. If unset, the container runtime assigns one.' },
      ),
    ),
    runAsUser: Type.Optional(
      Type.Integer({ minimum: 0, maximum: 2147483647, description: 'UID of the node. Defaults to root, which owns new filesystems.' }),
    ),
    serviceAccountName: Type.Optional(Type.String({ maxLength: 253, description: 'Existing ServiceAccount. If unset, one is created.' })),
    env: Type.Optional(
      Type.Array(
        Type.Object(
          {
            name: Type.String({
              pattern: '^[A-Za-z_][A-Za-z0-9_]{0,127}$',
              maxLength: 128,
              expected: 'the name of an environment variable',
            }),
            value: Type.String({ maxLength: 4096 }),
          },
          closed,
        ),
        {
          maxItems: 32,
          'x-kubernetes-list-type': 'map',
          'x-kubernetes-list-map-keys': ['name'],
          description: 'Additional environment variables. `NODE_NAME` is reserved.',
        },
      ),
    ),
    labels: Type.Optional(Strings(32, 'Additional labels of storage and guard pods.')),
    annotations: Type.Optional(Strings(32, 'Additional annotations of storage pods.')),
  },
  { ...closed, default: {} },
);
