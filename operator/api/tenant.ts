/** What the resources for buckets and users share: the cluster that they are about, and how their status says how it stands. */
import { Type } from 'typebox';
import { Condition } from './status.ts';

/**
 * Another version than that of OpenLakeCluster, as 0.1.0 of the operator takes the first kind of a version for its own. If it were
 * this one, it would wait for another definition, and do nothing.
 */
export const TENANT_VERSION = 'v1alpha2';

const closed = { additionalProperties: false } as const;

export const ClusterReference = Type.Object(
  {
    name: Type.String({ minLength: 1, maxLength: 40, description: 'Name of the OpenLakeCluster.' }),
    namespace: Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: 63,
        description: 'Its namespace, if it is another one. The cluster has to allow that.',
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

/** A policy in AWS's language: as text, or as the object that the text stands for. */
export const PolicyDocument = (description: string) => Type.Unsafe<unknown>({ 'x-kubernetes-preserve-unknown-fields': true, description });
