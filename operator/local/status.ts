/** The status of a local cluster: processes from the state file, drives and erasure sets from the nodes' admin API. */
import type { DriveView, LinkView, RdmaView } from '../../node/admin/schemas.ts';
import { joinEndpoint } from '../../node/config/check.ts';
import { mergeSlowMembers } from '../../node/layout/slow-members.ts';
import type { LoadSummary } from '../../node/text/load-summary.ts';
import type { SlowMember } from '../../node/text/slow-member.ts';
import { summarizeTransfers, type TransferCount, type TransferSummary } from '../../node/text/transfer-summary.ts';
import type { PoolStatus, RebalanceStatus } from '../api/rebalance.ts';
import { drivesPerNode } from '../api/rules.ts';
import type { MemberStatus } from '../api/status.ts';
import { portsOf } from '../desired/config.ts';
import { type AdminAccess, fetchInfo, fetchLoad, fetchReports, fetchViews } from '../observe/admin-client.ts';
import { isWritable, mergeSetViews, type SetHealth, withObjects, withStoppedNodes } from '../plan/health/sets.ts';
import { describePools, describeRebalance } from '../plan/pools/states.ts';
import { consoleUrl } from './console-url.ts';
import { readAdminTls } from './directory/admin-tls.ts';
import type { ClusterPhase, LastExit, LocalState, PodPhase, PodState } from './directory/local-state.ts';
import { lockHolder } from './directory/lock.ts';
import type { DataPaths } from './directory/paths.ts';
import { readSecrets } from './directory/secrets.ts';
import { noCluster, readState } from './directory/state-file.ts';
import { isAlive } from './process/identity.ts';

export type DriveReport = {
  readonly index: number;
  readonly path: string | null;
  /** The state that the node reports, or Unreachable if it does not answer. */
  readonly state: string;
  readonly reason: string | null;
  /** Risks that the node reports, such as drives on the same disk. The drive serves. */
  readonly warnings: readonly string[];
  readonly setId: number | null;
  readonly slot: number | null;
  /** Whether it rejects writes until data is deleted. */
  readonly full: boolean;
  readonly capacityBytes: number | null;
  readonly usedBytes: number | null;
};

export type NodeReport = {
  readonly name: string;
  readonly id: number;
  readonly pool: string;
  readonly pid: number | null;
  readonly phase: PodPhase;
  readonly ready: boolean;
  readonly restarts: number;
  readonly stoppedOnPurpose: boolean;
  readonly lastExit: LastExit | null;
  readonly endpoints: { readonly s3: string; readonly peer: string; readonly admin: string; readonly console: string | null };
  readonly version: string | null;
  /** The I/O engine that the node uses. */
  readonly engine: string | null;
  readonly engineReason: string | null;
  /** The devices for S3 over RDMA, or why it is unavailable. */
  readonly rdma: RdmaView | null;
  readonly drives: readonly DriveReport[];
  /** The linked buckets that it leads, if any. */
  readonly links?: readonly LinkView[];
  /** The roles that any token of an OpenID provider can assume. */
  readonly unrestrictedRoles?: readonly string[];
  /** Its bytes of the recent period by path and reason. Absent if it does not report them. */
  readonly transfers?: readonly TransferCount[];
  readonly log: string;
};

export type StatusReport = {
  readonly name: string;
  /** `Full`: an erasure set rejects new data. All others can be read and written. */
  readonly phase: ClusterPhase | 'Full';
  readonly running: boolean;
  readonly dataDirectory: string;
  readonly clusterId: string;
  readonly bootstrapped: boolean;
  readonly supervisor: { readonly pid: number } | null;
  readonly endpoint: string;
  /** Null if the console is disabled. */
  readonly console: string | null;
  readonly layout: { readonly epoch: number; readonly hash: string } | null;
  readonly nodes: readonly NodeReport[];
  readonly sets: readonly SetHealth[];
  /** Absent if no node or drive is slow. */
  readonly slowMembers?: readonly SlowMember[];
  readonly pools: readonly PoolStatus[];
  /** Absent if no objects are moved or purged, or the cluster is not running. */
  readonly rebalance?: RebalanceStatus;
  /** Absent if the cluster is not running. */
  readonly transfers?: TransferSummary;
  /** The busiest users and buckets. Only after `withLoad`, and if a node has answered. */
  readonly load?: LoadSummary;
  /** Problems with the files of the data directory. */
  readonly warnings: readonly string[];
};

/** Throws LocalError if there is no cluster in the directory. */
export async function localStatus(paths: DataPaths): Promise<StatusReport> {
  const warnings: string[] = [];
  const state = readState(paths, (line) => warnings.push(line));
  const secrets = readSecrets(paths, (line) => warnings.push(line));
  if (state === undefined || secrets === undefined) throw noCluster(paths);
  const supervisor = lockHolder(paths);
  const { network } = state.cluster.spec;
  const { layout, members, portOffsets } = state;
  const access = adminAccess(paths, { state, token: secrets.adminToken });
  const scheme = access.tls?.isRequired === true ? 'https' : 'http';
  const running = supervisor !== undefined || state.pods.some((pod) => isAlive(pod.process));
  const [nodes, views, reports] = await Promise.all([
    Promise.all(members.map((member) => nodeReport(member, { state, paths, access, isWatched: supervisor !== undefined }))),
    layout === undefined ? [] : fetchViews(members, access),
    running ? fetchReports(members, access) : [],
  ]);
  const reported = layout === undefined ? [] : mergeSetViews(layout, { views, nowMs: access.nowMs(), nodes: members.length });
  const slowMembers = mergeSlowMembers(views);
  const stopped = nodes.filter(({ pid }) => running && pid === null).map(({ id }) => id);
  const sets = withStoppedNodes(reported, { stopped, bootstrapped: state.bootstrapped });
  const pools = layout === undefined ? [] : describePools(state.cluster.spec.pools, { members, layout }, reports);
  const rebalance = layout === undefined || !running ? undefined : describeRebalance(layout, reports);
  const counts = nodes.map(({ transfers }) => transfers);
  return {
    name: state.cluster.metadata.name,
    phase: running ? phaseNow(state, { nodes, sets: withObjects(sets, layout) }) : state.phase === 'Failed' ? 'Failed' : 'Stopped',
    running,
    dataDirectory: paths.root,
    clusterId: state.clusterId,
    bootstrapped: state.bootstrapped,
    supervisor: supervisor === undefined ? null : { pid: supervisor.pid },
    endpoint: `${scheme}://${joinEndpoint(members[0]?.address ?? '', portsOf(network, portOffsets?.[members[0]?.nodeName ?? '']).s3Port)}`,
    console: consoleUrl(state, members[0], scheme) ?? null,
    layout: layout === undefined ? null : { epoch: layout.epoch, hash: layout.hash },
    nodes,
    sets,
    ...(slowMembers.length > 0 && { slowMembers }),
    pools: pools.map((pool) => {
      const message = state.holds?.[pool.name];
      return message === undefined ? pool : { ...pool, message };
    }),
    ...(rebalance === undefined ? {} : { rebalance }),
    ...(running && { transfers: summarizeTransfers(counts, 'resource') }),
    warnings,
  };
}

/** It makes one node ask all others, which those who only wait for a state do not need. */
export async function withLoad(paths: DataPaths, report: StatusReport): Promise<StatusReport> {
  // The report has the warnings about these files.
  const [state, secrets] = [readState(paths, () => undefined), readSecrets(paths, () => undefined)];
  if (state === undefined || secrets === undefined) return report;
  const serving = state.members.filter(({ id }) => report.nodes.some((node) => node.id === id && node.ready));
  const load = await fetchLoad(serving, adminAccess(paths, { state, token: secrets.adminToken }));
  return load === undefined ? report : { ...report, load };
}

export function adminAccess(paths: DataPaths, { state, token }: { readonly state: LocalState; readonly token: string }): AdminAccess {
  const { adminPort } = state.cluster.spec.network;
  return { adminPort, token, timeoutMs: 2_000, nowMs: Date.now, tls: readAdminTls(paths), portOffsets: state.portOffsets };
}

/** `Ready` if every erasure set has write quorum. The state file records only the supervisor's last action. */
function phaseNow(
  state: LocalState,
  seen: { readonly nodes: readonly NodeReport[]; readonly sets: readonly SetHealth[] },
): StatusReport['phase'] {
  if (state.phase === 'Starting' || state.phase === 'Stopping') return state.phase;
  if (!seen.nodes.some((node) => node.ready) || !seen.sets.every((set) => isWritable(set) || set.full)) return 'Failed';
  return seen.sets.some((set) => set.full) ? 'Full' : 'Ready';
}

async function nodeReport(
  member: MemberStatus,
  from: { readonly state: LocalState; readonly paths: DataPaths; readonly access: AdminAccess; readonly isWatched: boolean },
): Promise<NodeReport> {
  const { state, paths, access } = from;
  const scheme = access.tls?.isRequired === true ? 'https' : 'http';
  const process = processReport(state.pods.find((pod) => pod.name === member.nodeName));
  const info = process.pid === null ? { error: 'the node is not running' } : await fetchInfo(member, access);
  const { s3Port, peerPort, adminPort } = portsOf(state.cluster.spec.network, state.portOffsets?.[member.nodeName]);
  const endpoints = {
    s3: `${scheme}://${joinEndpoint(member.address, s3Port)}`,
    peer: joinEndpoint(member.address, peerPort),
    admin: `${scheme}://${joinEndpoint(member.address, adminPort)}`,
    console: consoleUrl(state, member, scheme) ?? null,
  };
  const base = { name: member.nodeName, id: member.id, pool: member.pool, ...process, endpoints, log: paths.node(member.nodeName).log };
  if ('error' in info) {
    return {
      ...base,
      ready: false,
      version: null,
      engine: null,
      engineReason: null,
      rdma: null,
      drives: unreachableDrives(member, { state, error: info.error }),
    };
  }
  return {
    ...base,
    // Without a supervisor no probes run, so the node's own answer counts.
    ready: info.ready && (process.ready || !from.isWatched),
    version: info.version,
    engine: info.engine.kind,
    engineReason: info.engine.reason,
    rdma: info.rdma ?? null,
    drives: info.drives.map(driveReport),
    ...(info.links && { links: info.links }),
    ...(info.unrestrictedRoles && { unrestrictedRoles: info.unrestrictedRoles }),
    ...(info.transfers && { transfers: info.transfers }),
  };
}

/** What the supervisor wrote last. It may be gone, so the process itself is checked too. */
function processReport(
  pod: PodState | undefined,
): Pick<NodeReport, 'pid' | 'phase' | 'ready' | 'restarts' | 'stoppedOnPurpose' | 'lastExit'> {
  if (pod === undefined) return { pid: null, phase: 'Stopped', ready: false, restarts: 0, stoppedOnPurpose: false, lastExit: null };
  const alive = pod.process !== undefined && isAlive(pod.process);
  return {
    pid: alive ? (pod.process?.pid ?? null) : null,
    phase: alive || pod.phase === 'BackOff' ? pod.phase : 'Stopped',
    ready: alive && pod.ready,
    restarts: pod.restarts,
    stoppedOnPurpose: pod.stoppedOnPurpose,
    lastExit: pod.lastExit ?? null,
  };
}

function driveReport(drive: DriveView): DriveReport {
  const { index, path, state, reason, warnings = [], setId, slot, full = false, capacityBytes, usedBytes } = drive;
  return { index, path, state, reason: reason === '' ? null : reason, warnings, setId, slot, full, capacityBytes, usedBytes };
}

/** The drives of a node that does not answer, by the layout. */
function unreachableDrives(member: MemberStatus, from: { readonly state: LocalState; readonly error: string }): DriveReport[] {
  const pool = from.state.cluster.spec.pools.find((candidate) => candidate.name === member.pool);
  const count = pool === undefined ? 0 : drivesPerNode(pool);
  return Array.from({ length: count }, (_, index) => {
    const name = `${member.id}/${index}`;
    const set = from.state.layout?.sets.find((candidate) => candidate.slots.includes(name));
    const place = { setId: set?.id ?? null, slot: set?.slots.indexOf(name) ?? null };
    const unknown = { path: null, warnings: [], full: false, capacityBytes: null, usedBytes: null };
    return { index, state: 'Unreachable', reason: from.error, ...place, ...unknown };
  });
}
