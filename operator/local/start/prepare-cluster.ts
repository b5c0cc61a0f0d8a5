/**
 * Prepares a data directory for its processes: secrets, addresses, folders and configurations.
 *
 * Before it changes anything, it checks whether the start will succeed (check-start.ts).
 */
import { isDeepStrictEqual } from 'node:util';
import { joinEndpoint } from '../../../node/config/check.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { controlPort, type Reservation } from '../addresses.ts';
import type { LocalState } from '../directory/local-state.ts';
import type { DataPaths } from '../directory/paths.ts';
import { leftoverNodes } from '../directory/running-nodes.ts';
import { ensureSecrets, type LocalSecrets, writeEnv } from '../directory/secrets.ts';
import { writeState } from '../directory/state-file.ts';
import { mountPod } from '../pods/mounts.ts';
import { type LocalPod, podsOf } from '../pods/pod.ts';
import { endProcesses, type ProcessIdentity } from '../process/identity.ts';
import { type CheckedStart, checkStart, reserve, type StartOptions } from './check-start.ts';
import { type LocalPlan, planLocally } from './local-plan.ts';
import { caFile } from './s3-tls.ts';

export type PrepareOptions = StartOptions & { readonly print: (line: string) => void };

export type PreparedCluster = {
  readonly cluster: OpenLakeCluster;
  readonly secrets: LocalSecrets;
  readonly reservation: Reservation;
  readonly endpoint: string;
  readonly pods: readonly LocalPod[];
  readonly state: LocalState;
  /** Writes the configurations again, after all nodes were in service for the first time. */
  readonly markBootstrapped: () => void;
};

/** Throws LocalError if the cluster can't start. */
export async function prepareCluster(paths: DataPaths, supervisor: ProcessIdentity, options: PrepareOptions): Promise<PreparedCluster> {
  const checked = await checkStart(paths, options);
  const { previous, cluster, names, driveBytes } = checked;
  for (const note of checked.notes) options.print(`note: ${note}`);
  await endLeftovers(paths, { previous, print: options.print });
  const reservation = await reserve(checked);
  const { placements } = reservation;
  const offsets = names.map((name, index) => [name, placements[index]?.portOffset ?? 0] as const);
  const portOffsets = offsets.some(([, offset]) => offset !== 0) ? Object.fromEntries(offsets) : undefined;
  const firstNode = (port: number): string => joinEndpoint(placements[0]?.address ?? '', port + (placements[0]?.portOffset ?? 0));
  const secrets = { ...ensureSecrets(paths, cluster.spec.encryption.masterKey), peerTls: checked.peerTls, s3Tls: checked.s3Tls };

  const apply = (bootstrapped: boolean): LocalPlan =>
    planLocally({
      cluster,
      secrets,
      names,
      addresses: placements.map(({ address }) => address),
      portOffsets,
      recorded: { members: previous?.members ?? [], layout: previous?.layout, bootstrapped },
    });
  const bootstrapped = previous?.bootstrapped ?? false;
  const first = apply(bootstrapped);
  for (const warning of first.warnings) options.print(`warning: ${warning}`);

  const addresses = new Map(first.members.map((member) => [member.nodeName, member.address]));
  const host = { ...options, paths, driveBytes, addresses, portOffsets };
  const pods = first.children.daemonSets.flatMap((daemonSet) => podsOf(daemonSet, host));
  for (const pod of pods) mountPod(pod, { config: first.children.config, firstStart: previous?.layout === undefined });

  const scheme = checked.s3Tls?.mode === 'require' ? 'https' : 'http';
  const endpoint = `${scheme}://${firstNode(cluster.spec.network.s3Port)}`;
  writeEnv(paths, { secrets, endpoint, region: cluster.spec.region, caFile: caFile(cluster, paths) });
  const state: LocalState = {
    format: 1,
    cluster: checked.resource,
    lastReady: lastReady(checked),
    phase: 'Starting',
    supervisor,
    control: firstNode(controlPort(cluster.spec.network)),
    clusterId: secrets.clusterId,
    bootstrapped,
    members: first.members,
    portOffsets,
    layout: first.layout,
    driveBytes,
    pods: [],
  };
  writeState(paths, state);
  const markBootstrapped = (): void => {
    const { config } = apply(true).children;
    for (const pod of pods) mountPod(pod, { config, firstStart: false });
  };
  return { cluster, secrets, reservation, endpoint, pods, state, markBootstrapped };
}

/** The resource to roll back to if the nodes do not become ready with the new one. */
function lastReady({ previous, resource }: CheckedStart): OpenLakeCluster | undefined {
  if (previous?.bootstrapped !== true) return undefined;
  const known = previous.lastReady ?? previous.cluster;
  return isDeepStrictEqual(known, resource) ? undefined : known;
}

/** Stops nodes whose supervisor was killed, as they still use their drives and ports. */
async function endLeftovers(
  paths: DataPaths,
  from: { readonly previous: LocalState | undefined; readonly print: PrepareOptions['print'] },
): Promise<void> {
  const nodes = leftoverNodes(paths, from.previous?.pods ?? []);
  if (nodes.length === 0) return;
  const names = nodes.map(({ name, process }) => `${name} (pid ${process.pid})`).join(', ');
  from.print(`an earlier supervisor was killed and left ${nodes.length} nodes running; stopping them first: ${names}`);
  await endProcesses(
    nodes.map(({ process }) => process),
    30_000,
  );
}
