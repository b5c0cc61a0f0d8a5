/**
 * Prepares a data directory for its processes: secrets, addresses, folders and configurations.
 *
 * Before it changes anything, it checks whether the start will succeed (check-start.ts).
 */
import os from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { joinEndpoint } from '../../../node/config/check.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { whyWriteOffIsIgnored } from '../../desired/write-off.ts';
import { controlPort, type Reservation } from '../addresses.ts';
import { consoleUrl } from '../console-url.ts';
import { writeCaBundle } from '../directory/ca-bundle.ts';
import type { LocalState } from '../directory/local-state.ts';
import type { DataPaths } from '../directory/paths.ts';
import { leftoverNodes } from '../directory/running-nodes.ts';
import { ensureSecrets, type LocalSecrets, writeEnv } from '../directory/secrets.ts';
import { writeState } from '../directory/state-file.ts';
import { mountPod } from '../pods/mounts.ts';
import { type LocalPod, podsOf } from '../pods/pod.ts';
import { endProcesses, type ProcessIdentity } from '../process/identity.ts';
import { localize } from '../resource/localize.ts';
import { type CheckedStart, checkStart, reserve, type StartOptions } from './check-start.ts';
import { type LocalPlan, planLocally } from './local-plan.ts';
import { readRemotes } from './remotes.ts';
import { caFile } from './s3-tls.ts';
import { writeSecretFolders } from './secret-folders.ts';

export type PrepareOptions = StartOptions & { readonly print: (line: string) => void };

export type PreparedCluster = {
  readonly cluster: OpenLakeCluster;
  readonly secrets: LocalSecrets;
  readonly reservation: Reservation;
  readonly endpoint: string;
  readonly consoleUrl: string | undefined;
  readonly pods: readonly LocalPod[];
  readonly state: LocalState;
  /** The cluster as it was started, with the pools, the rebalance settings and the remotes of another resource. */
  readonly localized: (resource: OpenLakeCluster) => OpenLakeCluster;
  /** Writes the configurations and DIR/env again for a changed state, and returns its pods. */
  readonly reconfigure: (state: LocalState) => readonly LocalPod[];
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
  writeSecretFolders(paths, checked.givenSecrets);

  const bootstrapped = previous?.bootstrapped ?? false;
  const first = planLocally({
    cluster,
    secrets: { ...secrets, remotes: checked.remotes },
    names,
    addresses: placements.map(({ address }) => address),
    portOffsets,
    recorded: { members: previous?.members ?? [], layout: previous?.layout, bootstrapped },
  });
  const ignored = whyWriteOffIsIgnored(cluster.spec, first.layout, []);
  for (const warning of [...first.warnings, ...(ignored === undefined ? [] : [`no set is written off: ${ignored}`])])
    options.print(`warning: ${warning}`);

  const host = { ...options, paths, driveBytes };
  const pods = mountPods(first, { ...host, portOffsets }, { firstStart: previous?.layout === undefined });

  const scheme = checked.s3Tls?.mode === 'require' ? 'https' : 'http';
  const endpoint = `${scheme}://${firstNode(cluster.spec.network.s3Port)}`;
  const privateCa = caFile(cluster, paths);
  if (privateCa !== undefined) writeCaBundle(paths, { caFile: privateCa, ownRoots: process.env['SSL_CERT_FILE'] });
  const env = { secrets, endpoint, region: cluster.spec.region, hasPrivateCa: privateCa !== undefined };
  const firstConsole = consoleUrl({ cluster, portOffsets }, first.members[0], scheme);
  writeEnv(paths, { ...env, consoleUrl: firstConsole });
  const state: LocalState = {
    format: 1,
    cluster: checked.resource,
    lastReady: lastReady(checked),
    phase: 'Starting',
    supervisor,
    control: firstNode(controlPort(cluster.spec)),
    clusterId: secrets.clusterId,
    bootstrapped,
    members: first.members,
    portOffsets,
    layout: first.layout,
    driveBytes,
    pods: [],
  };
  writeState(paths, state);
  // `io` stays, although it follows from the number of nodes: a change would need a restart.
  const localized = (resource: OpenLakeCluster): OpenLakeCluster => {
    const machine = { cores: os.availableParallelism(), memoryBytes: os.totalmem() };
    const { pools, rebalance = {}, remotes = [] } = localize(resource, machine).cluster.spec;
    return { ...cluster, spec: { ...cluster.spec, pools, rebalance, remotes } };
  };
  const reconfigure = (now: LocalState): LocalPod[] => {
    const { members, portOffsets: offsetsNow } = now;
    const nodes = { names: members.map(({ nodeName }) => nodeName), addresses: members.map(({ address }) => address) };
    const local = localized(now.cluster);
    const { remotes } = readRemotes(local, { paths });
    const plan = planLocally({ cluster: local, secrets: { ...secrets, remotes }, ...nodes, portOffsets: offsetsNow, recorded: now });
    const port = cluster.spec.network.s3Port + (offsetsNow?.[nodes.names[0] ?? ''] ?? 0);
    writeEnv(paths, {
      ...env,
      endpoint: `${scheme}://${joinEndpoint(nodes.addresses[0] ?? '', port)}`,
      consoleUrl: consoleUrl({ cluster, portOffsets: offsetsNow }, members[0], scheme),
    });
    return mountPods(plan, { ...host, portOffsets: offsetsNow }, { firstStart: false });
  };
  return { cluster, secrets, reservation, endpoint, consoleUrl: firstConsole, pods, state, localized, reconfigure };
}

/** Creates the volumes of the plan's pods. The nodes of an added pool and that of a replaced member get blank drives, as at a first start. */
function mountPods(
  { members, children }: LocalPlan,
  host: Omit<Parameters<typeof podsOf>[1], 'addresses'>,
  { firstStart }: { readonly firstStart: boolean },
): LocalPod[] {
  const addresses = new Map(members.map((member) => [member.nodeName, member.address]));
  const pods = children.daemonSets.flatMap((daemonSet) => podsOf(daemonSet, { ...host, addresses }));
  for (const pod of pods) {
    const isNew = members.some(
      ({ nodeName, backfillPending, joining }) => nodeName === pod.name && (backfillPending === true || joining === true),
    );
    mountPod(pod, { config: children.config, firstStart: firstStart || isNew });
  }
  return pods;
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
  await endProcesses(nodes.map(({ process }) => process));
}
