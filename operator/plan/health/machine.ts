/** Derives from a Node object whether its machine is lost or is being taken out of service. */
import type { ObservedNode } from '../snapshot.ts';

/** Labels that NVIDIA's operators write on a node while they upgrade its drivers, and their values while no upgrade runs. */
const DRIVER_UPGRADES = ['nvidia.com/gpu-driver-upgrade-state', 'nvidia.com/ofed-driver-upgrade-state'] as const;
const IDLE_UPGRADES: readonly string[] = ['', 'upgrade-required', 'upgrade-done'];

/** Taints with which autoscalers and cloud providers announce that a machine goes away. They do not cordon it. */
const REMOVAL_TAINTS: readonly string[] = [
  'karpenter.sh/disrupted',
  'karpenter.sh/disruption',
  'ToBeDeletedByClusterAutoscaler',
  'aws-node-termination-handler/spot-itn',
  'aws-node-termination-handler/scheduled-maintenance',
  'aws-node-termination-handler/asg-lifecycle-termination',
  'cloud.google.com/impending-node-termination',
  'node.cloudprovider.kubernetes.io/shutdown',
  'node.kubernetes.io/out-of-service',
];

/** Whether the Node is deleted or not ready. No pod can be restarted there. */
export function isLost({ node }: { readonly node: ObservedNode | undefined }): boolean {
  return node?.ready !== true;
}

/** Why the node may go out of service soon; undefined if nothing indicates it. */
export function whyLeaving(node: ObservedNode | undefined): string | undefined {
  if (node?.cordoned === true) return 'is cordoned';
  const taint = node?.taints?.find(({ key }) => REMOVAL_TAINTS.includes(key));
  if (taint !== undefined) return `is about to be removed (taint ${taint.key})`;
  for (const label of DRIVER_UPGRADES) {
    const state = node?.labels[label] ?? '';
    if (!IDLE_UPGRADES.includes(state)) return `has a driver upgrade in progress (${label}=${state})`;
  }
  return undefined;
}
