/** The remotes of a local cluster. Their Secrets come from the resource's file, or from DIR/secrets, where a start keeps those. */
import type { RemoteConfig } from '../../../node/config/remotes.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { secretsOfRemotes } from '../../api/remotes.ts';
import { describeUnusable, planRemotes } from '../../plan/secrets/remotes.ts';
import type { ObservedSecret } from '../../plan/snapshot.ts';
import type { DataPaths } from '../directory/paths.ts';
import { readNodeConfigs } from '../directory/rebuild.ts';
import { LocalError } from '../local-error.ts';
import { readSecretFolders } from './secret-folders.ts';

/**
 * `given`: the Secrets in the file that the user passed. With a file, an unusable remote throws LocalError. Without one it gets a note,
 * because a cluster that ran once must start again.
 */
export function readRemotes(
  cluster: OpenLakeCluster,
  { paths, given }: { readonly paths: DataPaths; readonly given?: readonly ObservedSecret[] | undefined },
): { readonly remotes: readonly RemoteConfig[]; readonly notes: readonly string[] } {
  const secrets = [...(given ?? []), ...readSecretFolders(paths, secretsOfRemotes(cluster.spec.remotes))];
  const applied = cluster.spec.remotes?.length ? appliedRemotes(paths) : [];
  const { remotes, problems, refusedRules } = planRemotes(cluster, { secrets, applied, isLocal: true, isRestored: given === undefined });
  if (refusedRules.length > 0) throw new LocalError(refusedRules.join('\n'));
  if (given === undefined || problems.length === 0) return { remotes, notes: problems.map(describeUnusable) };
  const lines = problems.map(({ name, finding }) => `Cannot use remote ${name}: ${finding.message}`);
  throw new LocalError(
    `${lines.join('\n')}\nOn this machine a Secret is a further document of the resource's file (kind: Secret, with stringData or data), ` +
      `or the directory ${paths.secret('NAME')} with one file for each key`,
  );
}

/** Those in the configurations of the nodes. */
export function appliedRemotes(paths: DataPaths): readonly RemoteConfig[] {
  return readNodeConfigs(paths)[0]?.remotes ?? [];
}
