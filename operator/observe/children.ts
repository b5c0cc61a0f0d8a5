/** Extracts what planning needs from a child of the resource. */
import type { KubernetesObject, V1DaemonSet, V1Deployment } from '@kubernetes/client-node';
import { IGNORED_RESTART, RESTART_FIELDS, RESTARTED_AT, REVISION } from '../api/annotations.ts';
import { isControlledBy } from '../desired/ownership.ts';
import type { ObservedChild, ObservedCluster } from '../plan/snapshot.ts';
import { devicesOf } from './pods.ts';

export function observeChild(child: KubernetesObject, cluster: ObservedCluster): ObservedChild {
  const { kind = '', metadata } = child;
  return {
    kind,
    name: metadata?.name ?? '',
    uid: metadata?.uid ?? '',
    isOrphan: !isControlledBy(child, cluster),
    ...(kind === 'DaemonSet' && templateOf(child as V1DaemonSet)),
    ...(kind === 'Deployment' && guardsOf(child as V1Deployment)),
  };
}

function templateOf({ spec }: V1DaemonSet): Partial<ObservedChild> {
  if (spec === undefined) return {};
  const { template } = spec;
  const annotations = template.metadata?.annotations ?? {};
  return {
    revision: annotations[REVISION],
    restartFields: annotations[RESTART_FIELDS],
    restartedAt: annotations[RESTARTED_AT],
    ignoredRestart: annotations[IGNORED_RESTART],
    image: template.spec?.containers[0]?.image,
    devices: devicesOf(template.spec),
  };
}

function guardsOf(deployment: V1Deployment): Partial<ObservedChild> {
  const probePath = deployment.spec?.template.spec?.containers[0]?.readinessProbe?.httpGet?.path;
  return { failure: failureOf(deployment), ...(probePath !== undefined && { probePath }) };
}

function failureOf({ metadata, status }: V1Deployment): string | undefined {
  const condition = status?.conditions?.find(({ type }) => type === 'ReplicaFailure');
  // Each attempt names another pod.
  const message = condition?.message?.replace(/^pods "[^"]*"/, 'the pod');
  return status?.observedGeneration === metadata?.generation && condition?.status === 'True' ? message : undefined;
}
