/** Derives from a Node object whether its machine is lost or is being taken out of service. */
import type { ObservedNode } from '../snapshot.ts';

/** Labels that NVIDIA's operators write on a node while they upgrade its drivers, and their values while no upgrade runs. */
const DRIVER_UPGRADES = ['nvidia.com/gpu-driver-upgrade-state', 'nvidia.com/ofed-driver-upgrade-state'] as const;
const IDLE_UPGRADES: readonly string[] = ['', 'upgrade-required', 'upgrade-done'];

/** Whether the Node is deleted or not ready. No pod can be restarted there. */
export function isLost({ node }: { readonly node: ObservedNode | undefined }): boolean {
  return node?.ready !== true;
}

/** Why the node may go out of service soon; undefined if nothing indicates it. */
export function whyLeaving(node: ObservedNode | undefined): string | undefined {
  if (node?.cordoned === true) return 'is cordoned';
  for (const label of DRIVER_UPGRADES) {
    const state = node?.labels[label] ?? '';
    if (!IDLE_UPGRADES.includes(state)) return `has a driver upgrade in progress (${label}=${state})`;
  }
  return undefined;
}
