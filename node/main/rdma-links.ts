/** Decides whether nodes use RDMA for bulk data, and on which addresses: one per NIC port. */
import { splitEndpoint } from '../config/check.ts';
import { mostCores } from '../config/memory-need.ts';
import type { NodeConfig } from '../config/schema.ts';
import type { EngineConfig } from '../engine/addon.ts';
import type { Pinning } from '../rdma/locked-memory.ts';
import { describeUses } from '../rdma/nic-uses.ts';
import { deviceNames, listNics } from '../rdma/nics.ts';
import type { Device } from '../rdma/ports.ts';

/** Links by RDMA, if there are any, and the reason either way. */
export type RdmaLinks = {
  readonly links?: EngineConfig['rdmaLinks'];
  readonly reason: string;
  /** What the NICs are used for, unless they all do the same. */
  readonly uses?: string | undefined;
};

/** What the configuration asks for, with these devices. Pure. */
export function rdmaLinks(config: NodeConfig, devices: readonly Device[]): RdmaLinks {
  const { rdma = 'auto', rdma_devices: names, rdma_links: wanted = 'auto' } = config.network ?? {};
  if (rdma === 'off') return { reason: 'network.rdma is off' };
  if (wanted === 'off') return { reason: 'network.rdma_links is off' };
  const nics = listNics(devices, names);
  const uses = describeUses(nics);
  const allowed = nics.flatMap(({ device, link }) => (link === undefined ? [] : [{ device, address: link.address }]));
  const always = wanted === 'always';
  if (allowed.length > 0) {
    const described = allowed.map((nic) => `${nic.device} (${nic.address})`).join(', ');
    return { links: { addresses: allowed.map((nic) => nic.address), always }, reason: `by ${described}`, uses };
  }
  const own = splitEndpoint(config.listen.peer)?.address ?? '';
  if (wanted === 'auto' || /^(0\.0\.0\.0|::)$/.test(own))
    return { reason: 'there is no RDMA device with an IPv4 address (InfiniBand needs one on its IPoIB interface)', uses };
  return { links: { addresses: [own], always }, reason: `without an RDMA NIC, by ${own}`, uses };
}

/** What the node pins memory for: every device that links or clients may use. */
export function pinningOf({ network = {}, io, drives, nodes }: NodeConfig, all: readonly Device[]): Pinning {
  const devices = network.rdma === 'off' ? 0 : deviceNames(listNics(all, network.rdma_devices)).length;
  return { memoryBytes: io.memory_bytes, cores: mostCores(io.cores, drives.length), devices, nodes: nodes.length };
}
