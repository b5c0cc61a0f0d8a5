/**
 * Removes pools from the state that an earlier release added to a cluster with data, although that release could not grow a cluster.
 *
 * The nodes of such a pool never served, and kept all other nodes from serving. So the pool holds no data.
 */
import { closeSync, existsSync, openSync, readdirSync, readSync } from 'node:fs';
import type { LocalState } from './local-state.ts';
import type { DataPaths, NodePaths } from './paths.ts';

/** Part of the line that a storage node logs when it begins to serve. */
const SERVES = ' ready s3=';
const PIECE_BYTES = 1024 * 1024;

/** The state without pools that never served, and their names. */
export function forgetUnusedPools(
  state: LocalState | undefined,
  paths: DataPaths,
): { readonly state: LocalState | undefined; readonly forgotten: readonly string[] } {
  // Only an added pool can have made a second epoch.
  if (state?.layout === undefined || state.layout.epoch < 2) return { state, forgotten: [] };
  // This release adds sets with weight 0, and fills them by a move.
  if (state.layout.placementEpoch !== undefined || state.layout.sets.some(({ weight }) => weight === 0)) return { state, forgotten: [] };
  const served = new Set(state.members.filter(({ nodeName }) => mayHaveServed(paths.node(nodeName))).map((member) => member.pool));
  const forgotten = [...new Set(state.members.map(({ pool }) => pool))].filter((name) => !served.has(name));
  if (forgotten.length === 0 || served.size === 0) return { state, forgotten: [] };
  const used = (pool: string): boolean => !forgotten.includes(pool);
  const withUsed = (cluster: LocalState['cluster']): LocalState['cluster'] => ({
    ...cluster,
    spec: { ...cluster.spec, pools: cluster.spec.pools.filter((pool) => used(pool.name)) },
  });
  const { layout, lastReady } = state;
  return {
    forgotten,
    state: {
      ...state,
      cluster: withUsed(state.cluster),
      lastReady: lastReady === undefined ? undefined : withUsed(lastReady),
      members: state.members.filter((member) => used(member.pool)),
      // A changed layout needs a new epoch. Its hash is computed when the layout is planned.
      layout: {
        ...layout,
        epoch: layout.epoch + 1,
        sets: layout.sets.filter((set) => used(set.pool)),
        pools: layout.pools.filter((pool) => used(pool.name)),
      },
    },
  };
}

/** Whether a node may ever have served: its log shows it, or it has no log but its drives are not empty. */
function mayHaveServed(node: NodePaths): boolean {
  let descriptor: number;
  try {
    descriptor = openSync(node.log, 'r');
  } catch {
    return existsSync(node.drives) && readdirSync(node.drives).length > 0;
  }
  try {
    const piece = Buffer.alloc(PIECE_BYTES);
    for (let rest = ''; ;) {
      const count = readSync(descriptor, piece);
      if (count === 0) return false;
      const text = rest + piece.toString('latin1', 0, count);
      if (text.includes(SERVES)) return true;
      rest = text.slice(-SERVES.length);
    }
  } finally {
    closeSync(descriptor);
  }
}
