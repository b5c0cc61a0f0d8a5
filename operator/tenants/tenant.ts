/** The input and outcome of a pass over a bucket or user. */
import type { Reason } from '../api/reasons.ts';
import type { Finding } from '../plan/conditions.ts';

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
