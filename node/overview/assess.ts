/** Turns the layout and what was observed of each member into the status of the cluster. Pure. */
import type { ClusterStatus, Problem, TrafficPoint } from '../cluster-api/contract.ts';
import { setsInUse } from '../layout/moves.ts';
import { summarizeRebalance } from '../layout/progress.ts';
import type { Layout } from '../layout/succession.ts';
import { writtenOffSets } from '../layout/write-off.ts';
import { summarizeTransfers } from '../text/transfer-summary.ts';
import { accessProblems } from './access-problems.ts';
import { activitiesOf } from './activities.ts';
import { bucketProblems } from './bucket-problems.ts';
import { capacityOf } from './capacity.ts';
import type { Facts } from './findings.ts';
import { mergeLoad } from './load/merge.ts';
import { assessMembers } from './members.ts';
import { nodeProblems } from './node-problems.ts';
import type { Observation } from './report.ts';
import { assessSets, clusterTolerance } from './safety.ts';
import { slowProblems } from './slow-problems.ts';
import { storageProblems } from './storage-problems.ts';
import { verdictOf } from './verdict.ts';
import { type Site, settingsOf } from './wording.ts';

export type Observed = {
  readonly nowMs: number;
  readonly site: Site;
  readonly layout: Layout;
  readonly members: readonly Observation[];
  readonly traffic: readonly TrafficPoint[];
};

export type Assessed = ClusterStatus & Required<Pick<ClusterStatus, 'load'>>;

const SEVERITIES: readonly Problem['severity'][] = ['critical', 'warning', 'info'];

export function assess({ nowMs, site, layout, members: observations, traffic }: Observed): Assessed {
  const writtenOff = writtenOffSets(layout.writeOffs);
  const placed = layout.sets.filter(({ id }) => !writtenOff.includes(id));
  const members = assessMembers(observations, placed);
  const all = assessSets(placed, members);
  // The sets of a pool that joins or has been drained do not affect clients.
  const used = new Set(setsInUse(layout).map(({ id }) => id));
  const sets = all.filter(({ set }) => used.has(set.id));
  const moves = members.flatMap(({ report }) =>
    report === undefined ? [] : [{ node: report.node, epoch: layout.epoch, clusterVersion: 0, sets: report.rebalance, drives: [] }],
  );
  const facts: Facts = { nowMs, site, members, sets, rebalance: summarizeRebalance(layout, moves) };
  const tolerance = { writes: clusterTolerance(sets, 'writes'), reads: clusterTolerance(sets, 'reads') };
  const problems = [nodeProblems, slowProblems, storageProblems, bucketProblems, accessProblems].flatMap((find) => find(facts));
  return {
    timeMs: nowMs,
    ...verdictOf(facts, tolerance),
    tolerance,
    problems: problems.toSorted((left, right) => SEVERITIES.indexOf(left.severity) - SEVERITIES.indexOf(right.severity)),
    capacity: capacityOf(sets, { isMoving: facts.rebalance !== undefined }),
    traffic,
    transfers: summarizeTransfers(
      members.map(({ report }) => report?.transfers),
      settingsOf(site),
    ),
    load: mergeLoad(observations.map(({ report, isCurrent }) => (isCurrent ? report?.load : undefined))),
    activities: activitiesOf(facts),
    nodes: members.map(({ status }) => status),
    sets: all.map(({ set: { id, data, parity, slots }, state: own }) => ({ id, data, parity, state: own, slots })),
  };
}
