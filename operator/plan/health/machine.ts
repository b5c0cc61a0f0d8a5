/** Derives from a Node object whether its machine is lost, is being taken out of service, or will be removed with its drives. */
import { GKE_OPERATION } from '../../api/annotations.ts';
import type { MemberStatus } from '../../api/status.ts';
import type { ObservedNode } from '../snapshot.ts';

/** Labels that NVIDIA's operators write on a node while they upgrade its drivers, and their values while no upgrade runs. */
const DRIVER_UPGRADES = ['nvidia.com/gpu-driver-upgrade-state', 'nvidia.com/ofed-driver-upgrade-state'] as const;
const IDLE_UPGRADES: readonly string[] = ['', 'upgrade-required', 'upgrade-done'];

/** NVIDIA's Network Operator sets it to `true` until it has built and loaded the driver of the NICs. */
export const OFED_WAIT = 'network.nvidia.com/operator.mofed.wait';

export function isDriverLoading({ labels }: Pick<ObservedNode, 'labels'>): boolean {
  return labels[OFED_WAIT] === 'true';
}

/** Taints with which autoscalers and cloud providers announce that a machine goes away. They do not cordon it. */
const REMOVAL_TAINTS: readonly string[] = [
  'karpenter.sh/disrupted',
  'karpenter.sh/disruption',
  'ToBeDeletedByClusterAutoscaler',
  'aws-node-termination-handler/spot-itn',
  'aws-node-termination-handler/asg-lifecycle-termination',
];

export const COREWEAVE_STATE = 'node.coreweave.cloud/state';

const REMOVAL_LABELS = [
  // An upgrade or a resize drains the node next.
  ['operation.gke.io/type', 'drain'],
  // A surge node has taken its place.
  ['kubernetes.azure.com/upgrade-status', 'Quarantined'],
  // Unlike with `production-triage`, the node leaves the cluster.
  ['node.coreweave.cloud/pending-state', 'triage'],
  [COREWEAVE_STATE, 'triage'],
  ['qos.coreweave.cloud/pending-preemption', 'true'],
] as const;

/** A machine with one of these may stay, or return with its drives: a reboot and planned maintenance get them too. */
const OUTAGE_TAINTS: readonly string[] = [
  'node.cloudprovider.kubernetes.io/shutdown',
  'node.kubernetes.io/out-of-service',
  'remediator.kubernetes.azure.com/unschedulable',
  'aws-node-termination-handler/rebalance-recommendation',
  'aws-node-termination-handler/scheduled-maintenance',
  'cloud.google.com/impending-node-termination',
];

/** The node returns under its name. An immediate reboot enters these states without a pending state. */
const COREWEAVE_REBOOTS: readonly string[] = ['reboot', 'collect-reboot', 'powercycle', 'powerreset'].map((name) => `production-${name}`);

export const EKS_NODE_GROUP = 'eks.amazonaws.com/nodegroup';
const NO_LOAD_BALANCERS = 'node.kubernetes.io/exclude-from-external-load-balancers';

/** Whether the Node is deleted or not ready. No pod can be restarted there. */
export function isLost({ node }: { readonly node: ObservedNode | undefined }): boolean {
  return node?.ready !== true;
}

/** Why the node may go out of service soon; undefined if nothing indicates it. */
export function whyLeaving(node: ObservedNode | undefined): string | undefined {
  if (node === undefined) return undefined;
  if (node.cordoned) return 'is cordoned';
  const mark = findRemovalMark(node);
  if (mark !== undefined) return `is about to be removed (${mark})`;
  const taint = node.taints?.find(({ key }) => OUTAGE_TAINTS.includes(key));
  if (taint !== undefined) return `is being taken out of service (taint ${taint.key})`;
  const lifecycle = node.labels[COREWEAVE_STATE] ?? '';
  if (COREWEAVE_REBOOTS.includes(lifecycle)) return `is being rebooted (${COREWEAVE_STATE}=${lifecycle})`;
  for (const label of DRIVER_UPGRADES) {
    const state = node.labels[label] ?? '';
    if (!IDLE_UPGRADES.includes(state)) return `has a driver upgrade in progress (${label}=${state})`;
  }
  return undefined;
}

/** How the platform has marked the member's node for removal. The status remembers it, because the mark is deleted with the Node. */
export function removalMarkOf(observed: { readonly member: MemberStatus; readonly node: ObservedNode | undefined }): string | undefined {
  return observed.node === undefined ? observed.member.removalMark : findRemovalMark(observed.node);
}

function findRemovalMark({ taints = [], labels, annotations = {}, cordoned, deleting }: ObservedNode): string | undefined {
  const taint = taints.find(({ key, value }) => REMOVAL_TAINTS.includes(key) || (key === EKS_NODE_GROUP && value === 'unschedulable'));
  if (taint !== undefined) return `taint ${taint.key}`;
  const label = REMOVAL_LABELS.find(([key, value]) => labels[key] === value);
  if (label !== undefined) return `label ${label.join('=')}`;
  if (deleting === true) return 'deletionTimestamp';
  // The rest can be on nodes that stay, too.
  if (!cordoned) return undefined;
  if (annotations[GKE_OPERATION]?.includes('UPGRADE_NODES') === true) return `annotation ${GKE_OPERATION}`;
  return EKS_NODE_GROUP in labels && labels[NO_LOAD_BALANCERS] === 'true' ? `cordon and label ${NO_LOAD_BALANCERS}` : undefined;
}
