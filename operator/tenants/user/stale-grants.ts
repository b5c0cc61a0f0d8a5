/** Finds the users who may still have permissions that their resource no longer gives. Pure. */
import type { KubernetesObject } from '@kubernetes/client-node';
import type { Reason } from '../../api/reasons.ts';
import type { UserStatus } from '../../api/user.ts';

/** A pass that ends with one of these has observed the spec without applying it. */
const POSTPONED: ReadonlySet<string> = new Set<Reason>(['ClusterNotReady', 'StorageUnavailable']);

export function mayHaveStaleGrants({ metadata, status }: KubernetesObject & { readonly status?: UserStatus }): boolean {
  if (status?.accessKeyId === undefined) return false;
  const isPostponed = status.conditions?.some(({ reason }) => POSTPONED.has(reason)) === true;
  return isPostponed || metadata?.deletionTimestamp !== undefined || status.observedGeneration !== metadata?.generation;
}
