/** Selects the active pools: those of the recorded layout, because this release can neither add nor remove pools. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { ClusterStatus } from '../../api/status.ts';
import { type Finding, no } from '../conditions.ts';

export type PoolsCheck =
  | { readonly kind: 'stop'; readonly finding: Finding }
  /** The resource with its active pools. */
  | { readonly kind: 'go'; readonly cluster: OpenLakeCluster; readonly finding: Finding | undefined };

/** Stops the pass if a pool with data is missing from the resource; ignores pools that were added. */
export function checkPools(cluster: OpenLakeCluster, status: ClusterStatus): PoolsCheck {
  const known = status.layout?.pools.map((pool) => pool.name);
  if (known === undefined) return { kind: 'go', cluster, finding: undefined };
  const gone = known.filter((name) => !cluster.spec.pools.some((pool) => pool.name === name));
  if (gone.length > 0) {
    const message = `pool ${gone.join(', ')} was removed from the spec but holds data; it keeps running, and no changes are applied until it is restored`;
    return { kind: 'stop', finding: no('PoolNotDrained', message) };
  }
  const added = cluster.spec.pools.filter((pool) => !known.includes(pool.name));
  if (added.length === 0) return { kind: 'go', cluster, finding: undefined };
  const pools = cluster.spec.pools.filter((pool) => known.includes(pool.name));
  const message = `pool ${added.map((pool) => pool.name).join(', ')} is not used: this release cannot add pools to a cluster with data`;
  return { kind: 'go', cluster: { ...cluster, spec: { ...cluster.spec, pools } }, finding: no('ExpansionNotSupported', message) };
}
