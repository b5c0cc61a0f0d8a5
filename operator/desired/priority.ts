/**
 * The priority of storage pods and guards. It is above that of ordinary jobs, which depend on S3 and must not preempt a storage pod.
 */
import type { DesiredInput } from './config.ts';

/** The PriorityClass in the resource, or else the one that the operator's chart created, if any. */
export function priorityOf({ cluster, platform }: DesiredInput): { readonly priorityClassName?: string } {
  const name = cluster.spec.pod.priorityClassName ?? platform?.priorityClass;
  return name === undefined ? {} : { priorityClassName: name };
}
