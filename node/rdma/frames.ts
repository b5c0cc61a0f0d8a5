/** Reads the MTUs of a host's RDMA NICs. Nodes compare them, because large transfers hang without an error if the MTUs differ. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

export type Frames = { readonly interface: string; readonly mtuBytes: number };

/** The network interfaces of all RoCE devices. Only tests pass a `root` other than /. */
export function readFrames(root = '/'): readonly Frames[] {
  const devices = path.join(root, 'sys/class/infiniband');
  if (!existsSync(devices)) return [];
  const names = readdirSync(devices).flatMap((device) => interfacesOf(path.join(devices, device)));
  return [...new Set(names)].toSorted().flatMap((name) => {
    const mtu = path.join(root, 'sys/class/net', name, 'mtu');
    return existsSync(mtu) ? [{ interface: name, mtuBytes: Number(readFileSync(mtu, 'utf8')) }] : [];
  });
}

/** The network interfaces of a device, by its folder. */
export function interfacesOf(device: string): readonly string[] {
  const [card, software] = [path.join(device, 'device/net'), path.join(device, 'parent')];
  if (existsSync(card)) return readdirSync(card);
  // Soft-RoCE has no NIC, only a parent interface.
  return existsSync(software) ? [readFileSync(software, 'utf8').trim()] : [];
}
