/**
 * Decides whether nodes use RDMA for bulk data, and on which addresses: one per NIC port.
 *
 * RDMA traffic is not encrypted, so with peer TLS it must be enabled explicitly.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { splitEndpoint } from '../config/check.ts';
import type { NodeConfig } from '../config/schema.ts';
import type { EngineConfig } from '../engine/addon.ts';

/** A usable address of a NIC port. */
export type Nic = { readonly device: string; readonly port: string; readonly interface: string; readonly address: string };

/** Links by RDMA, if there are any, and the reason either way. */
export type RdmaLinks = { readonly links?: EngineConfig['rdmaLinks']; readonly reason: string };

/** What the configuration asks for, with these NICs. Pure. */
export function rdmaLinks(config: NodeConfig, nics: readonly Nic[]): RdmaLinks {
  const { rdma = 'auto', rdma_devices: devices, rdma_links: wanted = 'auto' } = config.network ?? {};
  if (rdma === 'off') return { reason: 'network.rdma is off' };
  if (wanted === 'off') return { reason: 'network.rdma_links is off' };
  if (wanted === 'auto' && config.peer_tls !== undefined)
    return { reason: 'peer TLS is enabled and RDMA is not encrypted: network.rdma_links = "always" enables it anyway' };
  const named = nics.filter((nic) => devices?.some((name) => name === nic.device || name === nic.interface) ?? true);
  // One address for each port. A port has several if there are VLANs over it.
  const allowed = [...Map.groupBy(named, ({ device, port }) => `${device}/${port}`).values()].flatMap((ofPort) => ofPort.slice(0, 1));
  const always = wanted === 'always';
  if (allowed.length > 0) {
    const names = allowed.map((nic) => `${nic.device} (${nic.address})`).join(', ');
    return { links: { addresses: allowed.map((nic) => nic.address), always }, reason: `by ${names}` };
  }
  const own = splitEndpoint(config.listen.peer)?.address ?? '';
  if (wanted === 'auto' || /^(0\.0\.0\.0|::)$/.test(own)) return { reason: 'there is no RDMA device with an IPv4 address' };
  return { links: { addresses: [own], always }, reason: `without an RDMA NIC, by ${own}` };
}

/** All IPv4 addresses of ports that are up, which RoCE v2 shows in their table of GIDs. A pod sees devices that it may not use. */
export function readNics(root = '/'): readonly Nic[] {
  const devices = join(root, 'sys/class/infiniband');
  const files = list(join(root, 'sys/class/infiniband_verbs')).filter((file) => existsSync(join(root, 'dev/infiniband', file)));
  const usable = files.map((file) => read(join(root, 'sys/class/infiniband_verbs', file, 'ibdev')));
  return usable.toSorted(byNumber).flatMap((device) =>
    list(join(devices, device, 'ports')).flatMap((port) => {
      const folder = join(devices, device, 'ports', port);
      if (!read(join(folder, 'state')).includes('ACTIVE')) return [];
      return list(join(folder, 'gids')).flatMap((index) => {
        const address = addressIn(read(join(folder, 'gids', index)));
        const isRoutable = read(join(folder, 'gid_attrs/types', index)).endsWith('v2');
        return address === undefined || !isRoutable
          ? []
          : [{ device, port, interface: read(join(folder, 'gid_attrs/ndevs', index)), address }];
      });
    }),
  );
}

/** The IPv4 address that a GID contains. */
function addressIn(gid: string): string | undefined {
  const [, high = '', low = ''] = /^(?:0000:){5}ffff:([0-9a-f]{4}):([0-9a-f]{4})$/.exec(gid) ?? [];
  if (high === '') return undefined;
  return [high.slice(0, 2), high.slice(2), low.slice(0, 2), low.slice(2)].map((byte) => Number.parseInt(byte, 16)).join('.');
}

function list(folder: string): readonly string[] {
  return existsSync(folder) ? readdirSync(folder).toSorted(byNumber) : [];
}

function byNumber(one: string, other: string): number {
  return one.localeCompare(other, 'en', { numeric: true });
}

/** The kernel answers with an error for entries that are not in use. */
function read(file: string): string {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch {
    return '';
  }
}
