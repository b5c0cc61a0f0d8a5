/** Reads the host's RDMA devices when a node starts, logs how it will use them, and gives the data plane its settings. */
import type { NodeConfig } from '../config/schema.ts';
import type { EngineConfig } from '../engine/addon.ts';
import { withDevices } from '../rdma/device-names.ts';
import { lockShortage, readLockLimit } from '../rdma/locked-memory.ts';
import { readDevices } from '../rdma/ports.ts';
import type { Log } from './log.ts';
import { pinningOf, type RdmaLinks, rdmaLinks } from './rdma-links.ts';

type PreparedRdma = Pick<EngineConfig, 'rdmaDevices' | 'rdmaNics' | 'rdmaLinks'> & Pick<RdmaLinks, 'uses'>;

export function prepareRdma(config: NodeConfig, log: Log): PreparedRdma {
  const devices = readDevices();
  const { links, reason, uses } = rdmaLinks(config, devices);
  const message = links === undefined ? 'links between nodes without RDMA' : 'links between nodes with RDMA';
  log.info(message, { reason, uses });
  const pinning = pinningOf(config, devices);
  const shortage = lockShortage(readLockLimit(), pinning);
  if (shortage !== undefined) log.warn('the locked memory limit is too low for RDMA', { reason: shortage });
  return { rdmaDevices: withDevices(config.network?.rdma_devices ?? []), rdmaNics: pinning.devices, rdmaLinks: links, uses };
}
