/** The pools that a resource adds to a local cluster: their nodes, and the checks that run before the resource is accepted. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { PoolSpec } from '../../api/pool.ts';
import { type PoolsInput, proposePools } from '../../plan/pools/decide-pools.ts';
import type { LocalState } from '../directory/local-state.ts';
import { type DataPaths, OWN_NAMES } from '../directory/paths.ts';
import { LocalError } from '../local-error.ts';
import { localCandidates, poolNodeNames } from '../resource/localize.ts';
import { hasData } from './replace-member.ts';

/** The pools that have no members yet, and will get some. */
export function addedPools({ spec }: OpenLakeCluster, { members }: Pick<LocalState, 'members'>): PoolSpec[] {
  return spec.pools.filter(
    ({ name, weight, decommission }) => weight > 0 && decommission !== true && members.every(({ pool }) => pool !== name),
  );
}

/** The nodes of each pool, before they have addresses. */
export const unplacedCandidates: PoolsInput['candidatesOf'] = (pool) => localCandidates(poolNodeNames(pool), []);

/** Returns the IDs of the new members. Throws LocalError if a pool of `cluster`, which is localized, could not join. */
export function checkAddedPools(cluster: OpenLakeCluster, state: LocalState | undefined, paths: DataPaths): number[] {
  if (state?.layout === undefined) return [];
  const taken = new Set([...OWN_NAMES, ...state.members.map(({ nodeName }) => nodeName)]);
  for (const pool of addedPools(cluster, state)) {
    for (const name of poolNodeNames(pool)) {
      if (taken.has(name)) throw new LocalError(`Cannot add pool ${pool.name}: the name ${name} is in use: expected other nodes.names`);
      if (hasData(name, paths))
        throw new LocalError(`Cannot add pool ${pool.name}: ${paths.node(name).drives} has data: remove it, or choose another name`);
      taken.add(name);
    }
  }
  const { holds, added } = proposePools({ cluster, members: state.members, layout: state.layout, candidatesOf: unplacedCandidates });
  if (holds[0] !== undefined) throw new LocalError(`Cannot add pool ${holds[0].pool}: ${holds[0].message}`);
  return added.map(({ id }) => id);
}
