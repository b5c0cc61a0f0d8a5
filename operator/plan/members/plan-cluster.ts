/**
 * Computes the members, layout and children of a resource, or the reason why that is impossible.
 *
 * Used by both the operator and `openlake up`. Recorded members and slots are an input and never change.
 */
import type { SetFacts } from '../../../node/layout/health.ts';
import { type LayoutStatus, MAX_SETS, type MemberStatus } from '../../api/status.ts';
import { bytesOf, type DesiredInput } from '../../desired/config.ts';
import { type Children, desiredChildren } from '../../desired/desired.ts';
import { desiredLayout, withPlacedPools } from '../../desired/layout.ts';
import { applyWriteOff } from '../../desired/write-off.ts';
import type { Candidate } from '../snapshot.ts';
import { chooseMembers, type Membership, type Rejection } from './choose-members.ts';

export type PlanInput = Omit<DesiredInput, 'clusterId' | 'bootstrapped' | 'members' | 'layout'> & {
  readonly candidates: readonly Candidate[];
  /** What the nodes report, if any run. */
  readonly sets?: readonly SetFacts[] | undefined;
  /** The recorded decisions. A new cluster has an ID, but no members or layout yet. */
  readonly recorded: {
    readonly clusterId: string;
    readonly bootstrapped: boolean;
    readonly members: readonly MemberStatus[];
    readonly layout: LayoutStatus | undefined;
  };
};

export type ClusterPlan =
  | {
      readonly kind: 'apply';
      readonly members: readonly MemberStatus[];
      readonly layout: LayoutStatus;
      readonly children: Children;
      readonly warnings: readonly string[];
    }
  | {
      readonly kind: 'blocked';
      readonly reason: 'NodesNotEligible' | 'LayoutImpossible';
      readonly message: string;
      readonly rejected: readonly Rejection[];
    };

/** A Secret holds 1 MiB, and what is added later must still fit, such as two S3 certificates that each name every node. */
function maximumConfigBytes(members: number): number {
  return 2 ** 20 - Math.max(16 * 1024, members * 128);
}

/** How many nodes with the same reason a message names. */
const NAMED_NODES = 5;

export function planCluster(input: PlanInput): ClusterPlan {
  const { recorded } = input;
  const cluster = withPlacedPools(input.cluster, recorded.layout);
  const membership = chooseMembers(cluster, { candidates: input.candidates, members: recorded.members });
  if (membership.kind === 'short')
    return { kind: 'blocked', reason: 'NodesNotEligible', message: describeShortage(membership), rejected: membership.rejected };
  const { pools, adopt } = cluster.spec;
  const isAdopting = adopt !== undefined && recorded.members.length === 0;
  const layout = desiredLayout(
    { pools, members: membership.members, isAdopting },
    applyWriteOff(cluster.spec, recorded.layout, input.sets),
  );
  if (layout.kind === 'impossible')
    return { kind: 'blocked', reason: 'LayoutImpossible', message: `pool ${layout.pool}: ${layout.message}`, rejected: [] };
  const children = desiredChildren({
    ...input,
    cluster,
    clusterId: recorded.clusterId,
    bootstrapped: recorded.bootstrapped,
    members: membership.members,
    layout: layout.layout,
  });
  const plan = { kind: 'apply', members: membership.members, layout: layout.layout, children, warnings: layout.warnings } as const;
  const message = recorded.layout === undefined ? whyTooLarge(plan) : undefined;
  return message === undefined ? plan : { kind: 'blocked', reason: 'LayoutImpossible', message, rejected: [] };
}

/** Why the configuration, with `spareBytes` more, does not fit into a Secret or the layout not into the status; undefined if both do. */
export function whyTooLarge({ members, layout, children }: Extract<ClusterPlan, { kind: 'apply' }>, spareBytes = 0): string | undefined {
  const bytes = bytesOf(children.config.stringData) + spareBytes;
  const limit = maximumConfigBytes(members.length);
  const advice = 'use larger sets (erasure.setSize) or fewer drives per node';
  if (bytes > limit)
    return `the configuration of ${members.length} nodes and ${layout.sets.length} sets has ${bytes} bytes, but the limit for a Secret is ${limit}: ${advice}`;
  return layout.sets.length > MAX_SETS ? `the layout has ${layout.sets.length} sets, but the limit is ${MAX_SETS}: ${advice}` : undefined;
}

export function describeShortage({ pool, found, wanted, rejected }: Extract<Membership, { kind: 'short' }>): string {
  return `pool ${pool} needs ${wanted} nodes, ${found} are eligible${list(rejected)}`;
}

/** Nodes with the same reason in one line, as a message is short. status.candidates has all of them. */
function list(rejected: readonly Rejection[]): string {
  return [...Map.groupBy(rejected, ({ reason }) => reason)]
    .map(([reason, nodes]) => {
      const named = nodes.slice(0, NAMED_NODES).map(({ nodeName }) => nodeName);
      const more = nodes.length > NAMED_NODES ? ` and ${nodes.length - NAMED_NODES} more` : '';
      return `\n  ${named.join(', ')}${more}: ${reason}`;
    })
    .join('');
}
