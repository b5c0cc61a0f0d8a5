/**
 * Converts the topology, secrets and sizing of a node's configuration for the data plane. Plain settings bypass this file: see
 * node/config/settings.ts. Pure.
 */
import { joinEndpoint } from '../config/check.ts';
import { masterKeysOf } from '../config/master-keys.ts';
import type { PeerTls } from '../config/peer-tls.ts';
import type { S3Tls } from '../config/s3-tls.ts';
import type { DriveConfig, NodeConfig } from '../config/schema.ts';
import type { EngineConfig, LayoutConfig, LiveConfig } from './addon.ts';

/** Inputs that come from the node's environment. */
type Surroundings = {
  /** The content of the files of `[peer_tls]`. */
  readonly peerTls?: PeerTls | undefined;
  /** The same of `[s3_tls]`. */
  readonly s3Tls?: S3Tls | undefined;
  /** One more address for S3. */
  readonly listenS3Also?: string | undefined;
  /** Names in `network.rdma_devices`, and the devices behind those that are interfaces. */
  readonly rdmaDevices?: readonly string[];
  /** The number of RDMA NICs that the node may use. */
  readonly rdmaNics?: number;
  /** The budget that the size of the drives calls for. */
  readonly recommendedMemoryBytes?: number;
  /** RDMA between nodes. */
  readonly rdmaLinks?: EngineConfig['rdmaLinks'];
};

/** What `startEngine` is given. */
export function engineConfig(config: NodeConfig, surroundings: Surroundings = {}): EngineConfig {
  const { peerTls, s3Tls, listenS3Also, rdmaDevices, rdmaNics = 0, rdmaLinks, recommendedMemoryBytes } = surroundings;
  return {
    cluster: config.cluster.id,
    node: config.node.id,
    incarnation: config.node.incarnation ?? 0,
    bootstrap: config.cluster.bootstrap,
    joining: config.node.joining,
    ...liveConfig(config, { peerTls, s3Tls }),
    listenS3: config.listen.s3,
    listenS3Also,
    listenPeer: config.listen.peer,
    engine: config.io.engine,
    rdma: config.network?.rdma ?? 'auto',
    rdmaDevices: rdmaDevices ?? config.network?.rdma_devices ?? [],
    rdmaNics,
    rdmaLinks,
    cores: config.io.cores === 'auto' ? 0 : config.io.cores,
    memoryBytes: config.io.memory_bytes,
    ...(recommendedMemoryBytes !== undefined && { recommendedMemoryBytes }),
    drives: drivesInSlots(config),
    spares: config.drives.flatMap((drive, index) =>
      drive.spare === true ? [{ ...driveOptions(drive), index, set: 0, slot: 0, adoptBlank: true }] : [],
    ),
  };
}

/** The part that can be reloaded. */
export function liveConfig(config: NodeConfig, { peerTls, s3Tls }: Pick<Surroundings, 'peerTls' | 's3Tls'>): LiveConfig {
  const masterKeys = masterKeysOf(config.encryption?.keys).map(({ id, secret }) => ({ id, secret: secret.toString('hex') }));
  const rebalance = { paused: config.rebalance?.paused ?? false, rateBytesPerSecond: config.rebalance?.rate_bytes_per_second };
  return { peerSecrets: config.secrets.peer_secrets, peerTls, s3Tls, masterKeys, layout: layoutConfig(config), rebalance };
}

function layoutConfig(config: NodeConfig): LayoutConfig {
  return {
    epoch: config.layout.epoch,
    hash: config.layout.hash,
    writeOffs: config.layout.write_offs ?? [],
    placementEpoch: config.layout.placement_epoch,
    moves: config.moves,
    sets: config.sets.map(({ id, data, parity, write_quorum: writeQuorum, weight, slots }) => ({
      id,
      data,
      parity,
      writeQuorum,
      weight,
      slots,
    })),
    nodes: config.nodes.map(({ id, address, peer_port, incarnation = 0 }) => ({
      id,
      address: joinEndpoint(address, peer_port),
      incarnation,
    })),
  };
}

/** This node's drives with the slots that they fill; a drive without a slot is not opened. */
function drivesInSlots(config: NodeConfig): EngineConfig['drives'] {
  return config.drives.flatMap((drive, index) => {
    const place = slotOf(config, index);
    return place === undefined ? [] : [{ index, ...place, ...driveOptions(drive) }];
  });
}

function driveOptions(drive: DriveConfig): Omit<EngineConfig['drives'][number], 'index' | 'set' | 'slot'> {
  return {
    path: drive.path ?? drive.device ?? '',
    mustBeMount: drive.mount_check === 'strict',
    adoptBlank: drive.adopt_blank ?? false,
    capacityBytes: drive.capacity_bytes ?? 0,
  };
}

/** The set and slot that a drive of this node fills. */
export function slotOf(config: NodeConfig, drive: number): { readonly set: number; readonly slot: number } | undefined {
  for (const set of config.sets) {
    const slot = set.slots.findIndex((place) => place.node === config.node.id && place.drive === drive);
    if (slot >= 0) return { set: set.id, slot };
  }
  return undefined;
}
