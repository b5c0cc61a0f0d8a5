/** Which of a cluster's children to apply and which to remove, as actions in their order. */
import type { KubernetesObject, V1DaemonSet } from '@kubernetes/client-node';
import { REVISION } from '../../api/annotations.ts';
import type { RolloutStatus } from '../../api/status.ts';
import type { Children } from '../../desired/desired.ts';
import type { Action } from '../actions.ts';
import { isLost } from '../health/machine.ts';
import type { ObservedMember } from '../health/members.ts';
import type { ObservedChild } from '../snapshot.ts';

/** Deletion order. Workload controllers go first, or they would replace the terminating pods. */
const REMOVAL_ORDER = [
  'DaemonSet',
  'Deployment',
  'PodDisruptionBudget',
  'Ingress',
  'EndpointSlice',
  'Service',
  'ServiceAccount',
  'Secret',
] as const;

/** Applies all desired children except those `held` back, then removes what is there and not desired. */
export function childActions(children: Children, observed: readonly ObservedChild[], held: ReadonlySet<KubernetesObject>): Action[] {
  const objects: KubernetesObject[] = [
    children.config,
    ...(children.serviceAccount === undefined ? [] : [children.serviceAccount]),
    ...children.services,
    ...children.daemonSets,
    ...children.guards.flatMap(({ deployment, budget }) => [deployment, budget]),
  ];
  const wanted = new Set([...objects, ...children.console].map((object) => `${object.kind}/${object.metadata?.name}`));
  const surplus = observed.filter((child) => !wanted.has(`${child.kind}/${child.name}`));
  const written = objects.filter((object) => !held.has(object));
  const orphans = new Set(observed.filter(({ isOrphan }) => isOrphan).map(({ kind, name }) => `${kind}/${name}`));
  const adopted = [...held].filter((object) => orphans.has(`${object.kind}/${object.metadata?.name}`));
  const optional: Action[] =
    children.console.length === 0 ? [] : [{ kind: 'try-apply', objects: children.console, reason: 'ConsoleNotExposed' }];
  return [
    ...written.map((object): Action => ({ kind: 'apply', object, owned: true })),
    ...adopted.map((object): Action => ({ kind: 'adopt', object })),
    ...optional,
    ...removeChildren(surplus),
  ];
}

/**
 * DaemonSets that must keep their old template while restarts have to wait: a pod that ends for another reason would come back with the new
 * one. But if a node gets no pod at all, the old template may be the cause, so the new one is applied.
 */
export function heldTemplates(
  children: Children,
  observed: readonly ObservedChild[],
  { members, rollout }: { readonly members: readonly ObservedMember[]; readonly rollout: RolloutStatus | undefined },
): ReadonlySet<KubernetesObject> {
  const lacksPod = members.some(({ pod, member, node }) => pod === undefined && member.reason === 'NoPod' && !isLost({ node }));
  if (rollout?.blockedReason === undefined || lacksPod) return new Set();
  const isOlder = ({ metadata, spec }: V1DaemonSet): boolean => {
    const revision = observed.find(({ kind, name }) => kind === 'DaemonSet' && name === metadata?.name)?.revision;
    return revision !== undefined && revision !== spec?.template.metadata?.annotations?.[REVISION];
  };
  return new Set(children.daemonSets.filter(isOlder));
}

const place = (child: ObservedChild): number => REMOVAL_ORDER.findIndex((kind) => kind === child.kind);

export function removeChildren(observed: readonly ObservedChild[]): Action[] {
  return observed
    .toSorted((left, right) => place(left) - place(right))
    .map(({ kind, name, uid }): Action => ({ kind: 'delete-child', childKind: kind, name, uid }));
}
