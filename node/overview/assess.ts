/** Turns the layout and what was observed of each member into the status of the cluster. Pure. */
import type { ClusterStatus, HealthState, Problem, TrafficPoint } from '../cluster-api/contract.ts';
import { setsInUse } from '../layout/moves.ts';
import { summarizeRebalance } from '../layout/progress.ts';
import type { Layout } from '../layout/succession.ts';
import { writtenOffSets } from '../layout/write-off.ts';
import { activitiesOf } from './activities.ts';
import { capacityOf } from './capacity.ts';
import type { Facts } from './findings.ts';
import { assessMembers, partitioned } from './members.ts';
import { nodeProblems } from './node-problems.ts';
import type { Observation } from './report.ts';
import { assessSets, leastTolerance, worstState } from './safety.ts';
import { storageProblems } from './storage-problems.ts';
import { count, type Site } from './wording.ts';

export type Observed = {
  readonly nowMs: number;
  readonly site: Site;
  readonly layout: Layout;
  readonly members: readonly Observation[];
  readonly traffic: readonly TrafficPoint[];
};

const SEVERITIES: readonly Problem['severity'][] = ['critical', 'warning', 'info'];
const ONE_DISK = 'The drives of a local cluster share one disk: they fail with it, and the capacity counts its space once for each drive.';

export function assess({ nowMs, site, layout, members: observations, traffic }: Observed): ClusterStatus {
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
  const facts = { nowMs, site, members, sets, rebalance: summarizeRebalance(layout, moves) };
  const state = worstState(sets.map((set) => set.state));
  const tolerance = { writes: leastTolerance(sets.map(({ writes }) => writes)), reads: leastTolerance(sets.map(({ reads }) => reads)) };
  const { headline, summary } = verdictOf(state, tolerance, facts);
  const problems = [...nodeProblems(facts), ...storageProblems(facts)];
  return {
    timeMs: nowMs,
    state,
    headline,
    summary: site.platform === 'local' ? `${summary} ${ONE_DISK}` : summary,
    tolerance,
    problems: problems.toSorted((left, right) => SEVERITIES.indexOf(left.severity) - SEVERITIES.indexOf(right.severity)),
    capacity: capacityOf(sets, { isMoving: facts.rebalance !== undefined }),
    traffic,
    activities: activitiesOf(facts),
    nodes: members.map(({ status }) => status),
    sets: all.map(({ set: { id, data, parity, slots }, state: own }) => ({ id, data, parity, state: own, slots })),
  };
}

const NO_SPARE = ' One more failure could make objects unreadable.';

type Verdict = Pick<ClusterStatus, 'headline' | 'summary'>;

function verdictOf(state: HealthState, tolerance: ClusterStatus['tolerance'], { sets, members }: Facts): Verdict {
  const affected = sets.filter((set) => set.state === state);
  const isAll = affected.length === sets.length;
  const scope = isAll ? '' : ` in ${affected.length} of ${count(sets.length, 'erasure set')}`;
  const drives = sets.flatMap((set) => set.drives);
  if (state === 'Offline')
    return {
      headline: `${isAll ? 'Data' : 'Some data'} is unavailable`,
      summary: `Reads and writes fail${scope} until enough drives return.`,
    };
  if (state === 'ReadOnly') {
    const until = affected.every(({ isFull }) => isFull) ? 'space is freed' : 'enough drives return';
    return { headline: `${isAll ? 'Writes' : 'Some writes'} are unavailable`, summary: `Reads work. Writes fail${scope} until ${until}.` };
  }
  if (drives.some(({ report }) => (report?.unrecoverableObjects ?? 0) > 0))
    return { headline: 'Some objects are unrecoverable', summary: 'Reads and writes of all other objects work.' };
  const unknown = drives.filter(({ isVoting, report }) => isVoting && report === undefined).length;
  const caveat = unknown === 0 ? '' : ` The state of ${count(unknown, 'drive')} is unknown.`;
  if (partitioned(members).length > 0)
    return { headline: 'The network is partitioned', summary: `Requests to nodes that cannot reach their peers may fail.${caveat}` };
  const hasSpare = (tolerance.reads?.drives ?? 0) > 0;
  const isSafe = hasSpare && unknown === 0;
  if (state === 'Healthy') {
    if (!isSafe) return { headline: 'Your data is available', summary: `Reads and writes work.${caveat || NO_SPARE}` };
    const isWhole = members.flatMap((member) => member.drives).every(({ status }) => ['Healthy', 'Unused'].includes(status.state));
    const summary = isWhole ? 'All drives are in service, and every object is fully redundant.' : 'Every object is fully redundant.';
    return { headline: 'Your data is safe', summary };
  }
  if (state === 'Healing')
    return {
      headline: isSafe ? 'Your data is safe, and healing' : 'Your data is available, and healing',
      summary: `Reads and writes work. Full redundancy is being restored${scope}.${caveat}`,
    };
  const missing = `Reads and writes work without ${count(drives.filter(({ isVoting }) => !isVoting).length, 'drive')}.`;
  if (unknown > 0) return { headline: 'Your data is available, with less redundancy', summary: `${missing}${caveat}` };
  if (!hasSpare) return { headline: 'Your data is at risk', summary: `${missing}${NO_SPARE}` };
  const next = tolerance.writes?.nodes === 0 ? ' One more node failure could stop writes.' : '';
  return { headline: 'Your data is safe, with less redundancy', summary: `${missing}${next}` };
}
