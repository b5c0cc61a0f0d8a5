/** Plans a local cluster as the operator plans one on Kubernetes, with addresses of this machine. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { MemberStatus } from '../../api/status.ts';
import type { ClusterSecrets } from '../../desired/config.ts';
import { withPlacedPools } from '../../desired/layout.ts';
import { type ClusterPlan, planCluster } from '../../plan/members/plan-cluster.ts';
import type { LocalState } from '../directory/local-state.ts';
import { LocalError } from '../local-error.ts';
import { localCandidates, poolNodeNames } from '../resource/localize.ts';

export type LocalPlan = Extract<ClusterPlan, { readonly kind: 'apply' }>;

/** The names of a cluster's nodes: of its members, or of those that it will get. */
export function nodeNames(cluster: OpenLakeCluster, members: readonly MemberStatus[]): string[] {
  return members.length === 0
    ? withPlacedPools(cluster, undefined).spec.pools.flatMap(poolNodeNames)
    : members.map((member) => member.nodeName);
}

/** Throws LocalError if the cluster can't be made. */
export function planLocally(input: {
  readonly cluster: OpenLakeCluster;
  readonly secrets: ClusterSecrets & { readonly clusterId: string };
  readonly names: readonly string[];
  /** In the order of `names`. */
  readonly addresses: readonly string[];
  readonly recorded: Pick<LocalState, 'members' | 'layout' | 'bootstrapped'>;
  readonly portOffsets?: LocalState['portOffsets'];
}): LocalPlan {
  const { names, addresses, recorded, secrets } = input;
  // Addresses may have changed since the last start. Ids and slots stay.
  const members = recorded.members.map(
    (member): MemberStatus => ({ ...member, address: addresses[names.indexOf(member.nodeName)] ?? member.address }),
  );
  const result = planCluster({
    cluster: input.cluster,
    candidates: localCandidates(names, addresses),
    secrets,
    portOffsets: input.portOffsets,
    recorded: { ...recorded, members, clusterId: secrets.clusterId },
  });
  if (result.kind === 'blocked') throw new LocalError(`Cannot start: ${result.message}`);
  return result;
}
