/** Finds the users whose resources have yet to be applied. Pure. */
import type { KubernetesObject } from '@kubernetes/client-node';
import type { Reason } from '../../api/reasons.ts';
import type { UserStatus } from '../../api/user.ts';

/** A pass that ends with one of these has observed the spec without applying it. */
const POSTPONED: ReadonlySet<string> = new Set<Reason>(['ClusterNotReady', 'StorageUnavailable']);

type User = KubernetesObject & { readonly status?: UserStatus };

/** Whether the user's next pass creates them. */
export function isAboutToExist({ metadata, status }: User): boolean {
  const ready = status?.conditions?.find(({ type }) => type === 'Ready');
  return status?.arn === undefined && metadata?.deletionTimestamp === undefined && (ready === undefined || POSTPONED.has(ready.reason));
}

/** Whether the user may still have permissions that their resource no longer gives. */
export function mayHaveStaleGrants({ metadata, status }: User): boolean {
  if (status?.accessKeyId === undefined) return false;
  const isPostponed = status.conditions?.some(({ reason }) => POSTPONED.has(reason)) === true;
  return isPostponed || metadata?.deletionTimestamp !== undefined || status.observedGeneration !== metadata?.generation;
}
