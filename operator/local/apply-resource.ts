/** `openlake up --file` for a cluster that is running: hands the resource to its supervisor, which applies changes of pools and remotes. */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterSpec, OpenLakeCluster } from '../api/cluster.ts';
import { hashOf } from '../desired/hash.ts';
import { withTlsDefaults } from '../desired/tls-mode.ts';
import { askSupervisor } from './ask-supervisor.ts';
import type { LocalState } from './directory/local-state.ts';
import { alreadyRuns } from './directory/lock.ts';
import type { DataPaths } from './directory/paths.ts';
import { LocalError } from './local-error.ts';
import { chooseResource } from './resource/choose-resource.ts';
import { joinDocuments, readOtherDocuments } from './resource/other-documents.ts';
import { type ResourceSource, sourceOf } from './resource/read-resource.ts';
import { checkAddedPools } from './start/added-pools.ts';
import { readPeerTls } from './start/peer-tls.ts';
import type { PreparedCluster } from './start/prepare-cluster.ts';
import { appliedRemotes, readRemotes } from './start/remotes.ts';
import { writeSecretFolders } from './start/secret-folders.ts';

/** Fields that a running cluster applies, and those that have no effect on local processes. */
const LIVE_FIELDS: readonly string[] = ['pools', 'rebalance', 'remotes', 'version', 'image'] satisfies readonly (keyof ClusterSpec)[];

/** Returns what was done. Throws LocalError if the resource is refused. */
export async function applyResource(paths: DataPaths, source: ResourceSource): Promise<string> {
  const { buckets, secrets } = readOtherDocuments(source);
  const document = joinDocuments(source, { buckets: buckets.filter(({ spec }) => spec.remote !== undefined), secrets });
  const done = await askSupervisor(paths, { kind: 'apply', name: source.name, document });
  return buckets.length === 0 ? done : `${done}\nnote: the buckets in the file are applied only when the cluster starts with it`;
}

/** The resource that the supervisor runs from now on. Stores its Secrets. Throws LocalError if it is invalid, or needs a restart. */
export function acceptResource(
  { name, document }: { readonly name: string; readonly document?: unknown },
  { state, paths, prepared }: { readonly state: LocalState; readonly paths: DataPaths; readonly prepared: PreparedCluster },
): OpenLakeCluster {
  const { cluster, secrets } = chooseResource(state, sourceOf(name, [{ line: 1, value: document }]));
  const running = state.supervisor === undefined ? '' : alreadyRuns(paths, state.supervisor);
  const local = prepared.localized(cluster);
  const { remotes } = readRemotes(local, { paths, given: secrets });
  const isSame = isDeepStrictEqual(cluster.spec, state.cluster.spec) && hashOf(remotes) === hashOf(appliedRemotes(paths));
  if (state.phase !== 'Ready' || isSame) throw new LocalError(running);
  const fields = restartFields(withTlsDefaults(state.cluster, {}).spec, withTlsDefaults(cluster, {}).spec);
  if (fields.length > 0) throw new LocalError(`Cannot change ${fields.join(', ')} without a restart: ${running}`);
  const memberIds = checkAddedPools(local, state, paths);
  // The certificate must be valid for the new nodes too.
  if (memberIds.length > 0) readPeerTls(local, { paths, memberIds, nowMs: Date.now() });
  writeSecretFolders(paths, secrets);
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
