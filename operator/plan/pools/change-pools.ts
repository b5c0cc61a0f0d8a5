/**
 * The step that adds and decommissions pools, and reports the move. It changes only the status: the next pass reads members and layout
 * back and renders them, so no node ever sees an epoch that was not recorded.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { endedBy, type Reason } from '../../api/reasons.ts';
import { type Finding, no, yes } from '../conditions.ts';
import { BUSY_MS, type Draft } from '../draft.ts';
import { listMembers } from '../health/member-names.ts';
import { gatherMembers } from '../health/members.ts';
import { candidatesFor } from '../members/former-nodes.ts';
import type { PlacedCluster } from '../members/place-members.ts';
import { chooseRdma } from '../members/rdma.ts';
import { decidePools, type Hold, type PoolsDecision } from './decide-pools.ts';
import { describePools, describeRebalance, isChanging, withRoundedUsage } from './states.ts';

const isLasting = ({ reason }: Hold): boolean => endedBy(reason) === 'change';

/** `resource` has all pools of the spec. Without `mayChange`, the step only reports. */
export function changePools(
  draft: Draft,
  cluster: PlacedCluster,
  { resource, mayChange }: { readonly resource: OpenLakeCluster; readonly mayChange: boolean },
): void {
  const { snapshot, status, findings } = draft;
  const { layout, whyImpossible } = cluster;
  if (layout.provisional === true) return;
  const { pools } = resource.spec;
  const reports = [...snapshot.answers.values()].flatMap(({ rebalance }) => rebalance ?? []);
  const recorded = { members: status.members.map(({ member }) => member), layout };
  const isBusy = isChanging(pools, recorded);
  // A node that a replacement has claimed in this pass is not free.
  const nodes = snapshot.nodes.filter(({ name }) => status.members.every(({ pending }) => pending?.claimedNode !== name));
  const input = { ...recorded, cluster: resource };
  const decision =
    isBusy && mayChange && status.bootstrapped && !resource.spec.paused
      ? decidePools({ ...input, reports, candidatesOf: (pool) => candidatesFor(pool, { ...input, nodes }), whyImpossible })
      : undefined;
  status.pools = (decision?.pools ?? describePools(pools, recorded, reports)).map(withRoundedUsage);
  status.rebalance = describeRebalance(decision?.layout ?? layout, reports);
  const holds = decision?.holds ?? [];
  findings.Rebalancing = describeProgress(draft, { holds, isBusy });
  if (decision === undefined) return;
  const shortage = holds.find(({ reason }) => reason === 'NodesNotEligible');
  if (shortage !== undefined) findings.NodesEligible = no(shortage.reason, shortage.message);
  status.candidates = decision.rejected.map((candidate) => ({ ...candidate, reason: candidate.reason.slice(0, 1024) }));
  if (decision.hasChanged) record(draft, { resource, decision });
  else if (layout.moves === undefined && !holds.some(isLasting)) draft.requeueAfterMs = Math.min(draft.requeueAfterMs, BUSY_MS);
}

function record(draft: Draft, { resource, decision }: { readonly resource: OpenLakeCluster; readonly decision: PoolsDecision }): void {
  const { snapshot, status, findings, events } = draft;
  const { members, layout } = decision;
  // The nodes were compared with the previous epoch. Until they have the new one, their drives do not know a pool's new state.
  if (layout.epoch !== status.layout?.epoch)
    findings.ConfigApplied ??= no('ConfigPending', `no member has applied layout epoch ${layout.epoch} yet`);
  const before = new Map(status.members.map((observed) => [observed.member.id, observed]));
  const added = members.filter(({ id }) => !before.has(id));
  status.members = members.flatMap((member) => {
    const observed = before.get(member.id);
    return observed === undefined ? gatherMembers([member], snapshot) : [{ ...observed, member }];
  });
  status.layout = layout;
  const pools = resource.spec.pools.filter(({ name }) => added.some(({ pool }) => pool === name));
  status.rdma = [
    ...status.rdma.filter(({ pool }) => members.some((member) => member.pool === pool)),
    ...chooseRdma({ ...resource.spec, pools }, { members, nodes: snapshot.nodes, recorded: undefined }),
  ];
  const names = listMembers(added);
  if (added.length > 0) events.push({ type: 'Normal', reason: 'MembersChosen', message: `the new members are ${names}` });
  for (const message of decision.warnings) events.push({ type: 'Warning', reason: 'LayoutWarning', message });
  draft.requeueAfterMs = 0;
}

function describeProgress({ status }: Draft, { holds, isBusy }: { readonly holds: readonly Hold[]; readonly isBusy: boolean }): Finding {
  const { rebalance, pools = [] } = status;
  const lines = pools.flatMap(({ name, state, message }) =>
    message === undefined && (state === 'Active' || state === 'Decommissioned')
      ? []
      : [`pool ${name} is ${state}${message === undefined ? '' : `: ${message}`}`],
  );
  const message = [...(rebalance?.message === undefined ? [] : [rebalance.message]), ...lines].join('; ');
  const hold = holds.find(isLasting) ?? holds[0];
  const state = rebalance?.state as Reason | undefined;
  const reason = state !== undefined && state !== 'Purging' ? state : (hold?.reason ?? state);
  return reason === undefined && !isBusy ? no('Balanced') : yes(reason ?? 'WaitingForNodes', message);
}
