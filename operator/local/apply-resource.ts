/** `openlake up --file` for a cluster that is running: hands the resource to its supervisor, which applies changes of pools. */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterSpec, OpenLakeCluster } from '../api/cluster.ts';
import { askSupervisor } from './ask-supervisor.ts';
import type { LocalState } from './directory/local-state.ts';
import { alreadyRuns } from './directory/lock.ts';
import type { DataPaths } from './directory/paths.ts';
import { LocalError } from './local-error.ts';
import { chooseResource } from './resource/choose-resource.ts';
import type { ResourceSource } from './resource/read-resource.ts';
import { checkAddedPools } from './start/added-pools.ts';
import { readPeerTls } from './start/peer-tls.ts';
import type { PreparedCluster } from './start/prepare-cluster.ts';

/** Fields that a running cluster applies, and those that have no effect on local processes. */
const LIVE_FIELDS: readonly string[] = ['pools', 'rebalance', 'version', 'image'] satisfies readonly (keyof ClusterSpec)[];

/** Returns what was done. Throws LocalError if the resource is refused. */
export function applyResource(paths: DataPaths, { name, document }: ResourceSource): Promise<string> {
  return askSupervisor(paths, { kind: 'apply', name, document });
}

/** The resource that the supervisor runs from now on. Changes nothing. Throws LocalError if it is invalid, or needs a restart. */
export function acceptResource(
  source: ResourceSource,
  { state, paths, prepared }: { readonly state: LocalState; readonly paths: DataPaths; readonly prepared: PreparedCluster },
): OpenLakeCluster {
  const { cluster } = chooseResource(state, source);
  const running = state.supervisor === undefined ? '' : alreadyRuns(paths, state.supervisor);
  if (state.phase !== 'Ready' || isDeepStrictEqual(cluster.spec, state.cluster.spec)) throw new LocalError(running);
  const fields = restartFields(state.cluster.spec, cluster.spec);
  if (fields.length > 0) throw new LocalError(`Cannot change ${fields.join(', ')} without a restart: ${running}`);
  const local = prepared.localized(cluster);
  const memberIds = checkAddedPools(local, state, paths);
  // The certificate must be valid for the new nodes too.
  if (memberIds.length > 0) readPeerTls(local, { paths, memberIds, nowMs: Date.now() });
  return cluster;
}

function restartFields(before: ClusterSpec, after: ClusterSpec): string[] {
  const keys = [...new Set([...Object.keys(before), ...Object.keys(after)])] as (keyof ClusterSpec)[];
  const changed = keys.filter((key) => !LIVE_FIELDS.includes(key) && !isDeepStrictEqual(before[key], after[key]));
  const pools = after.pools.filter(({ name, drives }) =>
    before.pools.some((pool) => pool.name === name && !isDeepStrictEqual(pool.drives, drives)),
  );
  return [...changed.map((key) => `spec.${key}`), ...pools.map(({ name }) => `spec.pools[${name}].drives`)];
}
