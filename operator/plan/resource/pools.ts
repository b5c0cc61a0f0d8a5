/** Checks that the resource still has every pool of the recorded layout. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { ClusterStatus } from '../../api/status.ts';
import { type Finding, no } from '../conditions.ts';

/** Why the resource cannot be applied; undefined if it can. */
export function checkPools(cluster: OpenLakeCluster, status: ClusterStatus): Finding | undefined {
  const known = status.layout?.pools.map((pool) => pool.name) ?? [];
  const gone = known.filter((name) => !cluster.spec.pools.some((pool) => pool.name === name));
  if (gone.length === 0) return undefined;
  const message = `pool ${gone.join(', ')} was removed from the spec before it was decommissioned; it keeps running, and no changes are applied until it is restored`;
  return no('PoolNotDrained', message);
}
