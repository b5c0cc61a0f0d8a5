/** Builds this node's report from its state, its history and a status of its data plane. */
import { randomUUID } from 'node:crypto';
import type { BucketNames } from '../admin/bucket-names.ts';
import { counterOf } from '../admin/heal.ts';
import { viewLinks } from '../admin/links.ts';
import { nicNames, shortageOf } from '../admin/memory-advice.ts';
import type { NodeState } from '../admin/node-state.ts';
import { viewSet } from '../admin/rebalance.ts';
import { driveHealth } from '../admin/sets.ts';
import { slowMembersField } from '../admin/slow-members.ts';
import type { DriveStatus, EngineStatus, RdmaStatus } from '../engine/addon.ts';
import { monotonicMs, wallMs } from '../engine/clock.ts';
import type { Certificates } from './certificates.ts';
import type { History } from './history.ts';
import type { NodeLoad } from './load/node-load.ts';
import type { DriveReport, Report } from './report.ts';

const RUN = randomUUID();

/** The end of the last interval that the caller has, in the run of the process that sent it. */
export type Cursor = { readonly run: string; readonly afterMs: number };

export type Sources = {
  readonly state: NodeState;
  readonly history: History;
  readonly certificates: Certificates;
  readonly names: BucketNames;
  readonly load: NodeLoad;
};

/** `status` is undefined until the data plane runs. Without a cursor, the report has no traffic. */
export function ownReport(sources: Sources, status: EngineStatus | undefined, cursor?: Cursor): Report {
  const { state, history, certificates, names, load } = sources;
  const config = state.config();
  const { ready, reason } = state.readiness();
  const { refusal, restartKeys } = state.configState();
  const nowMs = monotonicMs();
  const uses = state.nicUses?.();
  const memoryShortage = status && shortageOf(config, status);
  const viewDrive = ({ path, device, spare }: (typeof config.drives)[number], index: number): DriveReport[] => {
    const drive = status?.drives.find((candidate) => candidate.index === index);
    if (drive !== undefined) return [driveReport(drive, history)];
    return status === undefined || spare === true ? [] : [{ ...UNUSED, index, path: path ?? device ?? '' }];
  };
  return {
    node: config.node.id,
    name: config.node.name,
    version: state.version,
    run: RUN,
    wallMs: wallMs(),
    monotonicMs: nowMs,
    uptimeSeconds: Math.floor(state.uptimeSeconds()),
    waitsFor: ready ? '' : reason,
    ioEngine: status?.engineKind ?? '',
    cores: status?.liveCores ?? 0,
    rdma:
      status === undefined ? { state: 'off', devices: [], reason } : { ...rdmaReport(status.rdma), ...(uses !== undefined && { uses }) },
    ...(state.network && { network: state.network() }),
    s3Tls: tlsMode(config.s3_tls),
    peerTls: tlsMode(config.peer_tls),
    certificates: certificates.validities(wallMs()),
    configRefusal: refusal,
    restartKeys: [...restartKeys],
    lostPeers: history.lostPeers(nowMs),
    ...(status && slowMembersField(status)),
    drives: config.drives.flatMap(viewDrive),
    rebalance: status?.rebalance.map((set) => viewSet(set, names)) ?? [],
    links: viewLinks(status ?? {}),
    unrestrictedRoles: [...(state.unrestrictedRoles?.() ?? [])],
    transfers: status === undefined ? [] : state.recentTransfers(status),
    load: load.report(),
    ...(memoryShortage && { memoryShortage }),
    traffic: cursor === undefined ? [] : history.trafficAfter(cursor.run === RUN ? cursor.afterMs : -Infinity),
  };
}

const UNUSED: Omit<DriveReport, 'index' | 'path'> = {
  state: 'Unused',
  reason: 'no set uses this drive',
  warnings: [],
  redundancy: 'Redundant',
  capacityBytes: 0,
  usedBytes: 0,
  cacheBytes: 0,
  isFull: false,
  unrecoverableObjects: 0,
};

function driveReport(drive: DriveStatus, history: History): DriveReport {
  const health = driveHealth(drive);
  const growth = history.growth(drive.index);
  const healing = {
    doneBytes: history.healedBytes(drive),
    leftBytes: counterOf(drive, 'heal_bytes_left'),
    secondsLeft: counterOf(drive, 'heal_seconds_left') || null,
    waitsFor: drive.healReason,
  };
  return {
    ...health,
    path: drive.path,
    warnings: [...drive.warnings],
    capacityBytes: counterOf(drive, 'capacity_bytes'),
    usedBytes: counterOf(drive, 'used_bytes'),
    cacheBytes: counterOf(drive, 'borrowed_bytes'),
    ...(growth && { growth }),
    ...(health.redundancy !== 'Redundant' && { healing }),
  };
}

function rdmaReport(rdma: RdmaStatus): Report['rdma'] {
  const { loaded, reason } = rdma;
  if (!loaded) return { state: 'off', devices: [], reason };
  const nics = nicNames(rdma);
  return { state: nics.length > 0 ? 'hardware' : 'software', devices: nics, reason };
}

function tlsMode(table: { readonly mode: 'require' | 'accept' } | undefined): Report['s3Tls'] {
  if (table === undefined) return 'off';
  return table.mode === 'require' ? 'required' : 'offered';
}
