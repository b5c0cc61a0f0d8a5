/**
 * Selects the resource to run: the one that the user specifies, or else the one that last ran in the data directory.
 *
 * A cluster that ran once must always start again. An unsupported change is therefore rejected before any file is modified, and a changed
 * resource replaces the previous one only after its nodes were ready.
 */
import type { Problem } from '../../../node/config/check.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { validateCluster } from '../../api/validate.ts';
import { possibleCodings } from '../../desired/layout.ts';
import { describePools } from '../../plan/pools/states.ts';
import type { ObservedSecret } from '../../plan/snapshot.ts';
import type { LocalState } from '../directory/local-state.ts';
import { LocalError } from '../local-error.ts';
import { localDriveNames } from './localize.ts';
import { allowLinks, readOtherDocuments } from './other-documents.ts';
import { describeProblems, type ResourceSource, readResource } from './read-resource.ts';

export type ChosenResource = {
  readonly cluster: OpenLakeCluster;
  /** Those in the given file; absent without one. */
  readonly secrets?: readonly ObservedSecret[];
  /** What the user should know about the choice. */
  readonly notes: readonly string[];
};

/** Throws LocalError if there is no resource, or if the data in the directory does not fit it. */
export function chooseResource(previous: LocalState | undefined, given: ResourceSource | undefined): ChosenResource {
  if (given === undefined) {
    if (previous === undefined) throw new LocalError('Cannot start: no resource was given and the directory has none; use --file');
    if (previous.lastReady === undefined) return { cluster: previous.cluster, notes: [] };
    const notes = ['the most recent resource never became ready, so the previous one is used; pass it with --file to try again'];
    return { cluster: previous.lastReady, notes };
  }
  const { buckets, secrets } = readOtherDocuments(given);
  const cluster = allowLinks(readResource(given), buckets);
  if (previous === undefined) return { cluster, secrets, notes: [] };
  const problems = [...checkName(cluster, previous), ...checkChanges(given, { cluster, previous })];
  if (problems.length > 0) throw new LocalError(refusal(given, { problems, previous }));
  return { cluster, secrets, notes: noteKept(cluster, previous) };
}

function checkName(cluster: OpenLakeCluster, previous: LocalState): Problem[] {
  const { name } = previous.cluster.metadata;
  if (cluster.metadata.name === name) return [];
  return [{ path: 'metadata.name', value: cluster.metadata.name, expected: `${name}, whose data is in this directory` }];
}

/**
 * Checks immutable fields, except those that matter only on Kubernetes. Ports may change, because all nodes start together, and so may the
 * drives' parent path, because drives are in the data directory. `erasure` may be added or omitted if the result is the same. After a move,
 * sets no longer have the weight of their pool, so a state that was rebuilt from them does not know it.
 */
function checkChanges(
  given: ResourceSource,
  { cluster, previous }: { readonly cluster: OpenLakeCluster; readonly previous: LocalState },
): readonly Problem[] {
  const { spec } = previous.cluster;
  const pools = spec.pools.map((pool) => {
    const now = cluster.spec.pools.find((candidate) => candidate.name === pool.name);
    if (now === undefined) return pool;
    const sameDrives = localDriveNames(pool.drives).join('/') === localDriveNames(now.drives).join('/');
    const set = previous.layout?.sets.find((candidate) => candidate.pool === pool.name);
    const sameCoding = possibleCodings(now).some(
      ({ data, parity, writeQuorum }) => data === set?.data && parity === set.parity && writeQuorum === set.writeQuorum,
    );
    const { erasure, ...rest } = {
      ...pool,
      ...(sameCoding ? { erasure: now.erasure } : {}),
      ...(previous.layout?.placementEpoch === undefined ? {} : { weight: now.weight }),
      ...(sameDrives ? { drives: now.drives } : {}),
    };
    return { ...rest, ...(erasure === undefined ? {} : { erasure }) };
  });
  const { members, layout } = previous;
  const status = { observedGeneration: -1, pools: layout === undefined ? [] : describePools(spec.pools, { members, layout }) };
  const result = validateCluster(given.document, { ...previous.cluster, spec: { ...spec, pools, network: cluster.spec.network }, status });
  return result.kind === 'ok' ? [] : result.problems;
}

function refusal(given: ResourceSource, found: { readonly problems: readonly Problem[]; readonly previous: LocalState }): string {
  const way = found.previous.bootstrapped
    ? 'Run this resource in a separate directory (--data) and copy the objects there (`aws s3 sync`)'
    : 'This directory never had all its nodes ready: remove it if nothing in it is needed, or use another one (--data)';
  return `${describeProblems(given.name, found.problems)}\nNothing was changed. ${way}`;
}

/** Notes on changed fields that have no effect after nodes and erasure sets were chosen. */
function noteKept(cluster: OpenLakeCluster, previous: LocalState): string[] {
  return cluster.spec.pools.flatMap(({ name, nodes, weight }) => {
    const members = previous.members.filter((member) => member.pool === name).map((member) => member.nodeName);
    const replaced = previous.members.filter((member) => member.pool === name && (member.incarnation ?? 0) > 0);
    const renamed = members.length > 0 && (nodes.names ?? []).filter((node) => !members.includes(node)).length > replaced.length;
    const set = previous.layout?.sets.find((candidate) => candidate.pool === name && candidate.weight > 0);
    return [
      ...(renamed ? [`pool ${name}: the nodes keep their names (${members.join(', ')}), under which their data is stored`] : []),
      ...(set !== undefined && previous.layout?.placementEpoch === undefined && set.weight !== weight
        ? [`pool ${name}: its weight remains ${set.weight}, because object placement depends on it`]
        : []),
    ];
  });
}
