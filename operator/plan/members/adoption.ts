/**
 * Adoption of drives from an earlier cluster: detects which cluster owns them, and whether member IDs can be recovered without the identity
 * Secret.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { identitySecretName } from '../../desired/names.ts';
import { type Finding, no } from '../conditions.ts';
import type { ObservedMember } from '../health/members.ts';
import type { ObservedNode } from '../snapshot.ts';
import { whyNotEligible } from './choose-members.ts';

/** Matches the message with which a node rejects a drive (native/drive/src/device/ownership.rs). */
const OWNER = /belongs to cluster ([0-9a-f]{32})/;

/** What to do about drives with the data of another cluster; undefined if no node reports one. */
export function checkDriveOwners(members: readonly ObservedMember[], clusterId: string): Finding | undefined {
  const found = members.flatMap(({ member, pod, answer }) => {
    const words = [pod?.trouble ?? '', pod?.terminationMessage ?? '', ...(answer?.info?.drives ?? []).map((drive) => drive.reason)];
    // The last termination message stays, also after the cluster was adopted.
    const owner = words.map((text) => OWNER.exec(text)?.[1]).find((id) => id !== undefined && id !== clusterId);
    return owner === undefined ? [] : [{ owner, nodeName: member.nodeName }];
  });
  const owners = [...Map.groupBy(found, ({ owner }) => owner)].toSorted(([, left], [, right]) => right.length - left.length);
  if (owners.length === 0) return undefined;
  const texts = owners.map(([owner, nodes]) => {
    const names = nodes.map(({ nodeName }) => nodeName).join(', ');
    return `drives on ${names} hold the data of cluster ${owner}: set spec.adopt to ${owner} to serve it, or wipe them to start empty`;
  });
  return no('DrivesHoldData', texts.join('; '));
}

/**
 * Why the machines to adopt are unknown; undefined if they are known. If the drives store no layout, IDs follow the order of the matching
 * nodes, so exactly the same nodes must match as at cluster creation, or the resource must list them.
 */
export function whyAmbiguous(cluster: OpenLakeCluster, nodes: readonly ObservedNode[]): string | undefined {
  const secret = identitySecretName({ name: cluster.metadata.name });
  for (const pool of cluster.spec.pools) {
    if (pool.nodes.names !== undefined) continue;
    const matching = nodes.filter(
      (node) => node.holder === undefined && whyNotEligible({ ...node, unfit: undefined, taints: [] }, pool) === undefined,
    );
    if (matching.length <= pool.nodes.count) continue;
    return (
      `without the old Secret ${secret}, it is unknown which ${pool.nodes.count} of ${matching.length} nodes were the members of pool ${pool.name}: ` +
      'list them in nodes.names, in the order of their IDs'
    );
  }
  return undefined;
}
