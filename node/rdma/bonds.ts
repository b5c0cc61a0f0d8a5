/**
 * The speed of bonded NICs. A port reports the line rate of one link, even if its NIC bonds two (RoCE LAG). Only the bond's network
 * interface reports their sum. The data plane applies the same rule (native/io/src/process/link_speed.rs).
 */
import type { Sysfs } from './sysfs.ts';

const INTERFACES = 'sys/class/net';
const LOWER = 'lower_';

/** The modes of a bond in which a NIC sends RDMA traffic over all members. */
const AGGREGATING_MODES = ['802.3ad', 'balance-xor', 'balance-rr'];

/**
 * A port's share of the fastest bond among its interfaces; 0 without one. `ofAllPorts` has the interfaces of each port with a link. A bond
 * that the NIC does not offload is on several ports, each of which carries only its own link.
 */
export function bondShareGbps(sysfs: Sysfs, own: readonly string[], ofAllPorts: readonly (readonly string[])[]): number {
  const sharing = (name: string): number => Math.max(1, ofAllPorts.filter((names) => names.includes(name)).length);
  return Math.max(0, ...own.map((name) => Math.floor(bondGbps(sysfs, name) / sharing(name))));
}

/** The speed of the aggregating bond that an interface is, or is stacked on; otherwise 0. */
function bondGbps(sysfs: Sysfs, name: string): number {
  const read = (file: string): string => sysfs.read(INTERFACES, name, file);
  // In Mb/s, and -1 if it is unknown.
  const speedGbps = (): number => Math.max(0, Number(read('speed')) || 0) / 1000;
  const [mode = ''] = read('bonding/mode').split(' ');
  if (mode !== '') return AGGREGATING_MODES.includes(mode) ? speedGbps() : 0;
  const lower = sysfs.list(INTERFACES, name).find((entry) => entry.startsWith(LOWER));
  if (lower !== undefined) return bondGbps(sysfs, lower.slice(LOWER.length));
  // A pod's macvlan reports the speed of its parent, which is hidden in the host's network namespace.
  return read('iflink') === read('ifindex') ? 0 : speedGbps();
}
