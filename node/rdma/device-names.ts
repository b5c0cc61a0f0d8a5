/** Maps network interfaces to RDMA devices: a configuration may name either, but libfabric accepts only device names. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { interfacesOf } from './frames.ts';

/** The names, and the devices of those that are interfaces. `root` is / but in tests. */
export function withDevices(names: readonly string[], root = '/'): readonly string[] {
  const devices = path.join(root, 'sys/class/infiniband');
  if (names.length === 0 || !existsSync(devices)) return names;
  const isNamed = (device: string): boolean => {
    const folder = path.join(devices, device);
    return [...interfacesOf(folder), ...interfacesInTables(folder)].some((name) => names.includes(name));
  };
  return [...new Set([...names, ...readdirSync(devices).toSorted().filter(isNamed)])];
}

/** The interfaces in the GID tables of a device's ports, including VLAN interfaces. */
function interfacesInTables(device: string): readonly string[] {
  const ports = path.join(device, 'ports');
  if (!existsSync(ports)) return [];
  return readdirSync(ports).flatMap((port) => {
    const names = path.join(ports, port, 'gid_attrs/ndevs');
    return existsSync(names) ? readdirSync(names).flatMap((index) => readEntry(path.join(names, index))) : [];
  });
}

/** The kernel answers with an error for entries that are not in use. */
function readEntry(file: string): readonly string[] {
  try {
    return [readFileSync(file, 'utf8').trim()];
  } catch {
    return [];
  }
}
