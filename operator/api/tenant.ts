/** Schema parts that OpenLakeBucket and OpenLakeUser share: the cluster reference and the common status fields. */
import { Type } from 'typebox';
import { Condition } from './status.ts';

/** Differs from the API version of OpenLakeCluster. Stored resources have it, so it stays. */
export const TENANT_VERSION = 'v1alpha2';

const closed = { additionalProperties: false } as const;

export const ClusterReference = Type.Object(
  {
    name: Type.String({ minLength: 1, maxLength: 40, description: 'Name of the OpenLakeCluster.' }),
    namespace: Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: 63,
        description: "Namespace of the cluster, if different. The cluster's `allowedNamespaces` must permit this namespace.",
      }),
    ),
  },
  closed,
);

/** Fields of `status` that both have. */
export const tenantStatus = {
  observedGeneration: Type.Optional(Type.Integer()),
  conditions: Type.Optional(
    Type.Array(Condition, { maxItems: 8, 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['type'] }),
  ),
};

/** An IAM policy document, as a JSON string or as an object. */
export const PolicyDocument = (description: string) => Type.Unsafe<unknown>({ 'x-kubernetes-preserve-unknown-fields': true, description });
