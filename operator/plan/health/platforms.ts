/**
 * Recognizes the platforms on which a PodDisruptionBudget only delays the removal of a node, by what they write on their Nodes.
 *
 * Their settings are not visible in a Node, so only an administrator can say that they are safe. docs/operating/platforms.md has the sources.
 */
import type { ClusterSpec } from '../../api/cluster.ts';
import { KARPENTER_TAINTS } from '../../api/drain-taints.ts';
import type { NodePlatform } from '../../api/update.ts';
import type { Taint } from '../../desired/tolerations.ts';
import type { Candidate } from '../snapshot.ts';
import { COREWEAVE_STATE, EKS_NODE_GROUP } from './machine.ts';
import { isProviderManaged } from './providers.ts';

type Platform = {
  readonly name: NodePlatform;
  /** Each as `KEY` or `KEY=VALUE`. One suffices. */
  readonly labels: readonly string[];
  readonly hazard: string;
  readonly remedy: string;
  /** It deletes a node without waiting for the pods that tolerate one of these. */
  readonly drainTaints?: readonly Taint[];
};

/**
 * The first match counts: Auto Mode is built on Karpenter, which also runs on AKS and with the labels of node groups, and CoreWeave's
 * Slurm charts need its label on other clouds too.
 */
const MANAGERS: readonly Platform[] = [
  {
    name: 'EKSAutoMode',
    labels: ['eks.amazonaws.com/compute-type=auto'],
    hazard: 'EKS Auto Mode deletes every node within 21 days, and waits only for its terminationGracePeriod (24 hours by default)',
    remedy: 'no setting stops that, so link every bucket to a remote',
    drainTaints: KARPENTER_TAINTS,
  },
  {
    name: 'Karpenter',
    labels: ['karpenter.sh/nodepool', 'karpenter.sh/provisioner-name'],
    hazard: 'Karpenter deletes expired and drifted nodes after their terminationGracePeriod',
    remedy:
      'use a new NodePool that has expireAfter: Never and no terminationGracePeriod from the start, ' +
      'because setting them in an existing one starts the replacement of its nodes',
    drainTaints: KARPENTER_TAINTS,
  },
  {
    name: 'EKS',
    labels: [EKS_NODE_GROUP],
    hazard: 'EKS ignores budgets in a forced update, a scale-in and zone rebalancing',
    remedy: 'give the node group a fixed size and one zone, disable its node repair, and never update it with --force',
  },
  {
    name: 'GKE',
    labels: ['cloud.google.com/gke-nodepool'],
    hazard: 'GKE honors a budget for one hour when it upgrades or repairs a node',
    remedy:
      'give the node pool a maintenance exclusion and --no-enable-autorepair, ' +
      'and move to a new pool before the end of support for its version, when GKE upgrades it anyway',
  },
  {
    name: 'AKS',
    labels: ['kubernetes.azure.com/agentpool'],
    hazard: 'AKS reimages nodes regardless of budgets in a forced upgrade and an auto-repair',
    remedy:
      'set --node-os-upgrade-channel None and --auto-upgrade-channel none, never use --enable-force-upgrade, ' +
      'and move to a new pool before the end of support for its version, after which AKS can force an upgrade',
  },
  {
    name: 'CoreWeave',
    labels: [COREWEAVE_STATE],
    hazard: 'CoreWeave erases local drives at every reboot, and reboots or replaces a faulty node without waiting',
    remedy: 'no setting stops that, so link every bucket to a remote',
  },
];

const OTHER: Platform = {
  name: 'Other',
  labels: [],
  hazard: 'a cloud provider or Cluster API can replace the machine, and its local drives, in an upgrade, a repair or a scale-in',
  remedy: 'disable automatic upgrades, repairs and autoscaling for these nodes, and set no drain timeout',
};

const SPOT: Platform = {
  name: 'Spot',
  labels: [
    'cloud.google.com/gke-spot=true',
    'cloud.google.com/gke-preemptible=true',
    'eks.amazonaws.com/capacityType=SPOT',
    'karpenter.sh/capacity-type=spot',
    'kubernetes.azure.com/scalesetpriority=spot',
    'kubernetes.azure.com/priority=spot',
    'cloud.google.com/gke-provisioning=spot',
    'oci.oraclecloud.com/oke-is-preemptible=true',
    'cluster.x-k8s.io/interruptible',
    'machine.openshift.io/interruptible-instance',
    'node-role.kubernetes.io/spot-worker',
    'node.kubernetes.io/lifecycle=spot',
  ],
  hazard: 'Spot instances are reclaimed within minutes, often together',
  remedy: 'use on-demand or reserved capacity',
};

export type PlatformNode = Pick<Candidate, 'name' | 'labels' | 'providerId' | 'machineName'>;

function hasLabelOf({ labels }: PlatformNode, platform: Platform): boolean {
  return platform.labels.some((label) => {
    const [key = '', value] = label.split('=');
    return value === undefined ? key in labels : labels[key] === value;
  });
}

export function isSpot(node: PlatformNode): boolean {
  return hasLabelOf(node, SPOT);
}

export function platformsOf(node: PlatformNode): Platform[] {
  const manager = MANAGERS.find((platform) => hasLabelOf(node, platform)) ?? (isProviderManaged(node) ? OTHER : undefined);
  return [...(manager === undefined ? [] : [manager]), ...(isSpot(node) ? [SPOT] : [])];
}

export function unacknowledgedPlatforms(node: PlatformNode, { disruption }: ClusterSpec): Platform[] {
  return platformsOf(node).filter(({ name }) => disruption.acknowledgedPlatforms?.includes(name) !== true);
}

export function describeHazards(platforms: readonly Platform[]): string {
  return platforms.map(({ hazard, remedy }) => `${hazard}: ${remedy}`).join('; ');
}

export function howToAcknowledge(platforms: readonly Platform[]): string {
  return `see platforms.md in the manual, then add ${platforms.map(({ name }) => name).join(', ')} to spec.disruption.acknowledgedPlatforms`;
}

/** Why the node gets no new member; undefined if its platform keeps it, or is acknowledged. */
export function whyPlatformIsRefused(node: PlatformNode, spec: ClusterSpec): string | undefined {
  const platforms = unacknowledgedPlatforms(node, spec);
  // The field comes first, because the message of a pool is short.
  return platforms.length === 0
    ? undefined
    : `can be erased by its platform (${howToAcknowledge(platforms)}): ${describeHazards(platforms)}`;
}
