/** The input and outcome of a pass over a bucket or user. */
import type { Reason } from '../api/reasons.ts';
import type { Finding } from '../plan/conditions.ts';
import type { FoundCluster } from './find-cluster.ts';
import type { StorageClient } from './storage-client.ts';

export type Tenant<Spec, Status> = {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly finalizers: readonly string[];
  readonly spec: Spec;
  readonly status: Status;
};

export type TenantEvent = { readonly type: 'Normal' | 'Warning'; readonly reason: Reason; readonly message: string };

export type Outcome<Status> = {
  /** The condition Ready: whether the spec is applied. */
  readonly ready: Finding;
  /** Whether an administrator must intervene. */
  readonly isStalled?: boolean;
  /** The reason of Stalled, if it is not that of Ready. */
  readonly stalledFor?: Reason | undefined;
  readonly status: Omit<Status, 'conditions' | 'observedGeneration'>;
  readonly events?: readonly TenantEvent[];
  /** Sooner than the next regular pass. */
  readonly requeueAfterMs?: number | undefined;
};

export type Removal = {
  readonly waitsFor: Finding | undefined;
  /** Whether that wait ends only if someone intervenes. */
  readonly isStalled?: boolean;
  readonly events: readonly TenantEvent[];
};

/** The reconciler of one of the two kinds. All calls may throw AwsError and NoAnswer. */
export type TenantKind<Spec, Status> = {
  readonly finalizer: string;
  /** Whether something has to be removed from the cluster when the resource is deleted. */
  readonly needsCleanup: (spec: Spec) => boolean;
  readonly apply: (tenant: Tenant<Spec, Status>, cluster: FoundCluster) => Promise<Outcome<Status>>;
  /** Revokes the namespace's access once the cluster no longer allows it. */
  readonly close?: (tenant: Tenant<Spec, Status>, cluster: FoundCluster) => Promise<void>;
  /** Revokes the access keys that are due, while the cluster accepts no other change. */
  readonly revokeKeys?: (
    tenant: Tenant<Spec, Status>,
    storage: StorageClient,
    state: { readonly isDeleted: boolean },
  ) => Promise<readonly TenantEvent[]>;
  /** Removes what the resource created. Returns what it waits for, if anything. */
  readonly remove: (tenant: Tenant<Spec, Status>, cluster: FoundCluster) => Promise<Removal>;
  /** Records that the cluster was deleted, with everything that the resource created in it. */
  readonly abandon: (tenant: Tenant<Spec, Status>) => readonly TenantEvent[];
};
