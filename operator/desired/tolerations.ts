/** Tolerations of storage pods. A node with an untolerated taint cannot be a member. */
import type { ClusterSpec } from '../api/cluster.ts';

export type Toleration = NonNullable<ClusterSpec['pod']['tolerations']>[number];

export type Taint = { readonly key: string; readonly value?: string | undefined; readonly effect: string };

/** The tolerations of storage pods and guards: for taints of GPU nodes, and those that the resource adds. */
export function tolerationsOf(spec: ClusterSpec): Toleration[] {
  return [
    { key: 'nvidia.com/gpu', operator: 'Exists' },
    { key: 'amd.com/gpu', operator: 'Exists' },
    ...(spec.pod.tolerations ?? []).map((toleration) => ({ ...toleration })),
  ];
}

/** The first taint that blocks scheduling. Taints under node.kubernetes.io/ follow node conditions, and DaemonSet pods tolerate them. */
export function untoleratedTaint(taints: readonly Taint[], tolerations: readonly Toleration[]): Taint | undefined {
  return taints.find(
    (taint) =>
      taint.effect !== 'PreferNoSchedule' &&
      !taint.key.startsWith('node.kubernetes.io/') &&
      !tolerations.some((toleration) => tolerates(toleration, taint)),
  );
}

function tolerates(toleration: Toleration, taint: Taint): boolean {
  if (toleration.effect !== undefined && toleration.effect !== taint.effect) return false;
  if (toleration.operator === 'Exists') return toleration.key === undefined || toleration.key === taint.key;
  return toleration.key === taint.key && (toleration.value ?? '') === (taint.value ?? '');
}

/** The taint in the form of `kubectl taint`. */
export function taintText({ key, value, effect }: Taint): string {
  return `${key}${value === undefined || value === '' ? '' : `=${value}`}:${effect}`;
}
