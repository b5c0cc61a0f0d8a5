/** The pools of a cluster and its move, as `openlake status` and `kubectl openlake status` print them. */
import { formatSize } from '../../node/text/size.ts';
import { textTable } from '../../node/text/table.ts';
import type { PoolStatus, RebalanceStatus } from '../api/rebalance.ts';
import { describeMove } from '../plan/pools/preview.ts';

/** Empty for a cluster with one pool that does not change. */
export function poolLines(pools: readonly PoolStatus[], rebalance: RebalanceStatus | undefined): string[] {
  if (rebalance === undefined && pools.length < 2) return [];
  const rows = pools.map(({ name, state, usedBytes, capacityBytes }) => [name, state, sizeOf(usedBytes), sizeOf(capacityBytes)]);
  return [
    ...textTable([['POOL', 'STATE', 'USED', 'CAPACITY'], ...rows]).split('\n'),
    ...pools.flatMap(({ name, message }) => (message === undefined ? [] : [`pool ${name}: ${message}`])),
    ...(rebalance === undefined ? [] : describeMove(rebalance)),
  ];
}

function sizeOf(bytes: number | undefined): string {
  return bytes === undefined ? '-' : formatSize(bytes);
}
