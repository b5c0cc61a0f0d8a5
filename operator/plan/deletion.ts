/**
 * Deletion of a resource: pods and children are deleted; drives, NAME-identity, NAME-root and the user's Secrets are retained.
 *
 * The Kubernetes garbage collector does that, so deletion works without an operator, which may have been uninstalled first or be in the
 * same terminating namespace. This plan is for a resource that a third party's finalizer keeps.
 */
import { FINALIZER } from '../api/annotations.ts';
import type { Action } from './actions.ts';
import { removeChildren } from './children/children.ts';
import type { ObservedPod, Snapshot } from './snapshot.ts';

/** How long to wait after a pod's grace period (its deletion timestamp). A lost kubelet never reports that a pod terminated. */
const TERMINATION_TIMEOUT_MS = 60_000;

export type DeletionPlan = { readonly actions: readonly Action[]; readonly waitingFor: readonly string[]; readonly done: boolean };

/** Pods that are running or terminating. */
export function livingPods({ pods, nowMs }: Pick<Snapshot, 'pods' | 'nowMs'>): ObservedPod[] {
  return pods.filter((pod) => pod.deletedAtMs === undefined || nowMs - pod.deletedAtMs < TERMINATION_TIMEOUT_MS);
}

export function planDeletion(snapshot: Snapshot): DeletionPlan {
  const release: readonly Action[] = snapshot.cluster.finalizers.includes(FINALIZER) ? [{ kind: 'remove-finalizer' }] : [];
  // With `--cascade=orphan` the children stay. The garbage collector removes their owner, and then this finalizer.
  const owned = snapshot.children.filter(({ isOrphan }) => isOrphan !== true);
  if (snapshot.cluster.finalizers.includes('orphan') || (owned.length === 0 && snapshot.children.length > 0))
    return { actions: release, waitingFor: [], done: true };
  const alive = livingPods(snapshot);
  const controllers = owned.filter((child) => child.kind === 'DaemonSet' || child.kind === 'Deployment');
  if (controllers.length > 0 || alive.length > 0) {
    return { actions: removeChildren(controllers), waitingFor: alive.map((pod) => pod.name), done: false };
  }
  return { actions: [...removeChildren(owned), ...release], waitingFor: [], done: true };
}
