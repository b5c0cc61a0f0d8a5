/** What a change of pools would do, for `openlake plan` and `kubectl openlake plan`. */
import { describeMovePlan, planMoves } from '../../../node/layout/move-plan.ts';
import { type DriveReport, describeStuck } from '../../../node/layout/progress.ts';
import { formatDuration } from '../../../node/text/duration.ts';
import { formatSize } from '../../../node/text/size.ts';
import { parseBytes } from '../../api/quantity.ts';
import type { PoolStatus, RebalanceStatus } from '../../api/rebalance.ts';
import type { LayoutStatus } from '../../api/status.ts';
import { decodeLayout } from '../../desired/layout.ts';
import { listMembers } from '../health/member-names.ts';
import { type PoolsInput, proposePools } from './decide-pools.ts';
import { isChanging } from './states.ts';

export type Preview = {
  /** Empty if the pools are as the resource wants them. */
  readonly lines: readonly string[];
  /** Whether a pool could not join, or a move would not begin. */
  readonly isRefused: boolean;
};

export function previewPools(
  input: Omit<PoolsInput, 'reports'> & { readonly drives: readonly DriveReport[]; readonly rebalance: RebalanceStatus | undefined },
): Preview {
  const { cluster, drives, rebalance } = input;
  const unreported = input.layout.moves === undefined ? [] : ['a move is unfinished, and continues when the nodes run'];
  const running = rebalance === undefined ? unreported : describeMove(rebalance);
  if (!isChanging(cluster.spec.pools, input)) return { lines: running, isRefused: false };
  const { wishes, added, holds, warnings } = proposePools(input);
  const rate = cluster.spec.rebalance?.ratePerSecond;
  const rateBytesPerSecond = rate === undefined ? undefined : parseBytes(rate);
  const plan = planMoves({ layout: decodeLayout(input.layout), wishes, drives, rateBytesPerSecond });
  const members = [...Map.groupBy(added, ({ pool }) => pool)].map(([pool, own]) => `members of pool ${pool} would be ${listMembers(own)}`);
  return {
    lines: [
      ...running,
      ...holds.map(({ pool, message }) => `pool ${pool} would wait: ${message}`),
      ...members,
      ...[...warnings.values()].flat().map((warning) => `warning: ${warning}`),
      ...describeMovePlan(plan),
      ...(running.length > 0 && plan.moves.length > 0
        ? ['Note: these sizes include copies that the previous move has not purged yet']
        : []),
      ...(cluster.spec.rebalance?.paused === true ? ['no object moves while spec.rebalance.paused is true'] : []),
    ],
    isRefused: holds.some(({ reason }) => reason === 'LayoutImpossible') || plan.moves.some(({ refusal }) => refusal !== undefined),
  };
}

/** The move that is in progress, and a line for each object that it cannot move. */
export function describeMove({ state, message, movedBytes, plannedBytes, bytesPerSecond, secondsLeft, stuck }: RebalanceStatus): string[] {
  const parts = [
    ...(state === 'Purging' ? [] : [`${formatSize(movedBytes)} of about ${formatSize(plannedBytes)} moved`]),
    ...(secondsLeft === undefined ? [] : [`${formatSize(bytesPerSecond)}/s, about ${formatDuration(secondsLeft)} left`]),
    ...(message === undefined ? [] : [message]),
  ];
  return [`rebalance: ${state}: ${parts.join('; ')}`, ...stuck.map(describeStuck)];
}

/** One drive for each set, with an equal share of its pool's usage in the status. */
export function averageDrives({ sets }: LayoutStatus, pools: readonly PoolStatus[]): DriveReport[] {
  return pools.flatMap(({ name, usedBytes, liveBytes, recordBytes = 0, capacityBytes }) => {
    if (usedBytes === undefined || capacityBytes === undefined) return [];
    const own = sets.filter(({ pool }) => pool === name);
    const shares = own.reduce((sum, { data }) => sum + data, 0);
    return own.map(({ id }) => ({
      setId: id,
      slot: 0,
      serving: true,
      fullyRedundant: true,
      capacityBytes: capacityBytes / shares,
      usedBytes: usedBytes / shares,
      liveBytes: (liveBytes ?? usedBytes) / shares,
      recordBytes: recordBytes / shares,
    }));
  });
}
