/** Maps network interfaces to RDMA devices: a configuration may name either, but libfabric accepts only device names. */
import { type Device, readDevices } from './ports.ts';

/** Whether `network.rdma_devices` allows a device. Without names, it allows all. */
export function isAllowed({ name, interfaces }: Pick<Device, 'name' | 'interfaces'>, names: readonly string[]): boolean {
  return names.length === 0 || [name, ...interfaces].some((own) => names.includes(own));
}

/** The names, and the devices of those that are interfaces. */
export function withDevices(names: readonly string[], root = '/'): readonly string[] {
  if (names.length === 0) return names;
  const named = readDevices(root).filter((device) => isAllowed(device, names));
  return [...new Set([...names, ...named.map(({ name }) => name)])];
}
