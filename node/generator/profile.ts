/** Describes this node to a benchmark, and decides how much memory its load generator may use. */
import { createHash } from 'node:crypto';
import { statfsSync, statSync } from 'node:fs';
import os from 'node:os';
import { counterOf } from '../admin/heal.ts';
import type { NodeState } from '../admin/node-state.ts';
import { driveHealth } from '../admin/sets.ts';
import { ADDED_WORKLOADS, type DriveProfile, PROTOCOL, type Profile } from '../benchmark/contract.ts';
import { joinEndpoint, splitEndpoint } from '../config/check.ts';
import type { NodeConfig } from '../config/schema.ts';
import type { DriveStatus } from '../engine/addon.ts';
import { wallMs } from '../engine/clock.ts';
import { listNics } from '../rdma/nics.ts';
import { readDevices } from '../rdma/ports.ts';
import { firstCertificate } from '../tls/peer-certificates.ts';
import { machineId, memoryLimitBytes, nicOf } from './machine.ts';

/** The control plane and the kernel's socket buffers, which a memory limit covers besides the data plane's budget. */
const RUNTIME_BYTES = 512 * 2 ** 20;
/** Of the machine's available memory: what a benchmark plans with, and what a generator may use, since that amount changes. */
const FREE_SHARES = { planned: 1 / 4, allowed: 1 / 2 } as const;

/**
 * The generator shares the node's cgroup, in which the kernel may kill all processes together. So it gets only what remains of the limit if
 * the data plane uses its whole budget.
 */
export function generatorMemoryBytes({ io }: NodeConfig, purpose: keyof typeof FREE_SHARES): number {
  const withinLimit = (memoryLimitBytes() ?? Infinity) - io.memory_bytes - RUNTIME_BYTES;
  // macOS counts only unused pages as free, and keeps few of them.
  const availableBytes = process.platform === 'linux' ? os.freemem() : os.totalmem() / 2;
  return Math.floor(Math.min(withinLimit, availableBytes * FREE_SHARES[purpose]));
}

/** The address and port at which other nodes reach this node's S3 API. */
export function ownEndpoint({ listen, node }: NodeConfig): string {
  const { address = '', port = 0 } = splitEndpoint(listen.s3) ?? {};
  return joinEndpoint(['0.0.0.0', '::'].includes(address) ? node.address : address, port);
}

function filesystemOf(folder: string | undefined): Pick<DriveProfile, 'filesystem'> {
  if (folder === undefined) return {};
  try {
    const { bavail, bsize } = statfsSync(folder);
    return { filesystem: { device: statSync(folder).dev, freeBytes: bavail * bsize } };
  } catch {
    // The drive has failed, and takes no data.
    return {};
  }
}

function driveProfile({ sets, drives }: NodeConfig, drive: DriveStatus): DriveProfile {
  const set = sets.find(({ id }) => id === drive.set);
  const weights = sets.reduce((sum, { weight }) => sum + weight, 0);
  const { state, redundancy } = driveHealth(drive);
  return {
    index: drive.index,
    path: drive.path,
    isHealthy: state === 'Healthy' && redundancy === 'Redundant',
    capacityBytes: counterOf(drive, 'capacity_bytes'),
    usedBytes: counterOf(drive, 'used_bytes'),
    share: set === undefined ? 0 : set.weight / weights / set.data,
    ...(set && { shards: { read: set.data, written: set.slots.length } }),
    ...(state !== 'Failed' && filesystemOf(drives[drive.index]?.path)),
  };
}

/** The data plane's status cannot tell: it loads libfabric only for the first request that needs it. */
function rdmaObstacle({ network }: NodeConfig): Pick<Profile, 'withoutRdma'> {
  if (network?.rdma === 'off') return { withoutRdma: 'RDMA is turned off' };
  return listNics(readDevices(), network?.rdma_devices).length === 0 ? { withoutRdma: 'it has no usable RDMA NIC' } : {};
}

export async function ownProfile(state: NodeState): Promise<Profile> {
  const [config, status, tls, limitBytes] = [state.config(), await state.status(), state.s3Tls(), memoryLimitBytes()];
  const nic = nicOf(state.network?.().storageAddress ?? config.node.address);
  return {
    protocol: PROTOCOL,
    addedWorkloads: ADDED_WORKLOADS,
    id: config.node.id,
    name: config.node.name,
    cluster: config.cluster.name,
    version: state.version,
    endpoint: ownEndpoint(config),
    ...(tls && { certificateDigest: createHash('sha256').update(firstCertificate(tls.certificate).raw).digest('hex') }),
    machine: machineId(),
    cpus: os.availableParallelism(),
    cores: status.liveCores,
    ioEngine: status.engineKind,
    maxConnections: config.limits.max_connections,
    generatorMemoryBytes: generatorMemoryBytes(config, 'planned'),
    ...(limitBytes !== undefined && { memoryLimitBytes: limitBytes }),
    ...rdmaObstacle(config),
    ...(nic && { nic }),
    isRebalancing: config.moves !== undefined,
    drives: status.drives.map((drive) => driveProfile(config, drive)),
    wallMs: wallMs(),
  };
}
