/** Why a member would get no new pod if its present one were deleted. */
import type { V1PodSpec } from '@kubernetes/client-node';
import { SKIP_ADMISSION_CHECK } from '../../api/annotations.ts';
import type { ClusterSpec } from '../../api/cluster.ts';
import { readQuantity } from '../../api/quantity.ts';
import { podMebibytes } from '../../desired/daemonset.ts';
import { stallingTaint, taintText, tolerationsOf, untoleratedTaint } from '../../desired/tolerations.ts';
import type { ObservedMember } from '../health/members.ts';
import type { ObservedNode, ObservedPod } from '../snapshot.ts';

export type Successor = {
  readonly spec: ClusterSpec;
  readonly template: V1PodSpec | undefined;
  /** What the API server answered to a dry run of such a pod. */
  readonly refusal: string | undefined;
};

export function findObstacle({ node, pod }: ObservedMember, { spec, template, refusal }: Successor): string | undefined {
  if (node === undefined || pod === undefined) return undefined;
  const taints = node.taints ?? [];
  const taint = untoleratedTaint(taints, tolerationsOf(spec));
  if (taint !== undefined) return `node ${node.name} has the taint ${taintText(taint)}: remove it, or add it to spec.pod.tolerations`;
  const pressure = stallingTaint(taints, spec);
  if (pressure !== undefined) return `node ${node.name} has the taint ${taintText(pressure)}, under which no new pod starts`;
  const shortage = findShortage(node, { spec, template });
  if (shortage !== undefined || refusal === undefined || fitsQuota(refusal, pod, template)) return shortage;
  return `the API server refuses the new pod (annotation ${SKIP_ADMISSION_CHECK}=true skips this check): ${refusal}`;
}

/** The requests of other pods do not count, because a storage pod preempts them. health/devices.ts omits RDMA devices that a node lacks. */
export function findShortage({ name, allocatable }: ObservedNode, { spec, template }: Omit<Successor, 'refusal'>): string | undefined {
  if (allocatable === undefined) return undefined;
  const { requests, limits } = template?.containers[0]?.resources ?? {};
  const excess = Object.entries({ ...limits, ...requests }).find(
    ([resource, amount]) =>
      resource in { ...spec.pod.resources?.requests, ...spec.pod.resources?.limits, cpu: 0, memory: 0 } &&
      readQuantity(amount) > readQuantity(allocatable[resource] ?? '0'),
  );
  if (excess) return `the new pod requests ${excess[1]} of ${excess[0]}, and node ${name} has ${allocatable[excess[0]] ?? 'none'}`;
  // A lower request gets the pod scheduled, but the node still uses its budget.
  const isShort = podMebibytes(spec.io) * 2 ** 20 > readQuantity(allocatable['memory'] ?? '');
  return isShort
    ? `with io.memory of ${spec.io.memory}, the pod needs ${podMebibytes(spec.io)}Mi, and node ${name} has ${allocatable['memory']}`
    : undefined;
}

/** The requests and limits that the new pod raises, named as in a ResourceQuota. */
export function grownResources({ usage = {} }: ObservedPod, template: V1PodSpec | undefined): string[] {
  return (['requests', 'limits'] as const).flatMap((kind) =>
    Object.entries(template?.containers[0]?.resources?.[kind] ?? {})
      .filter(([name, amount]) => readQuantity(amount) > (usage[`${kind}.${name}`] ?? Number.POSITIVE_INFINITY))
      .map(([name]) => `${kind}.${name}`),
  );
}

/** A dry run is charged to a ResourceQuota in addition to the pod that it would replace. */
function fitsQuota(refusal: string, pod: ObservedPod, template: V1PodSpec | undefined): boolean {
  const [, ...lists] = /exceeded quota: .*, requested: (\S+), used: (\S+), limited: (\S+)/.exec(refusal) ?? [];
  const [requested, used, limited] = lists.map((list) => new Map(list.split(',').map((entry) => entry.split('=') as [string, string])));
  if (requested === undefined) return false;
  // The answer names only the first quota that is exceeded. Another one may limit what the pod needs more of.
  if (grownResources(pod, template).some((name) => !requested.has(name) && !requested.has(name.replace(/^requests\./, '')))) return false;
  const { usage = {} } = pod;
  return [...requested].every(([name, amount]) => {
    const freed = name.endsWith('pods') ? 1 : (usage[name] ?? usage[`requests.${name}`] ?? 0);
    const total = readQuantity(amount) + readQuantity(used?.get(name) ?? '0') - freed;
    // Quantities have a precision of a thousandth.
    return total < readQuantity(limited?.get(name) ?? '0') + 0.0005;
  });
}
