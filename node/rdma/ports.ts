/** Reads the RDMA devices of a host, and the network interfaces and addresses of their ports. */
import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import path from 'node:path';
import ipaddr from 'ipaddr.js';
import { bondShareGbps } from './bonds.ts';
import { readOr, type Sysfs, sysfsAt } from './sysfs.ts';

export type Port = {
  readonly number: number;
  /** Such as ACTIVE, INIT or DOWN. */
  readonly state: string;
  readonly linkLayer: string;
  readonly rate: string;
  /** What it carries of an aggregating bond, which `rate` ignores. Absent without one. */
  readonly bondGbps?: number;
  /** The port's Ethernet or IPoIB interface. */
  readonly interface: { readonly name: string; readonly mtuBytes: number } | undefined;
  readonly bindings: readonly Binding[];
  /** The IPv4 addresses among them. */
  readonly addresses: readonly string[];
};

/** An address that RDMA connections can use: one of IPv4, or else a GID. That of an InfiniBand port has no interface. */
export type Binding = { readonly interface: string; readonly address: string };

export type Device = {
  readonly name: string;
  /** Its network interfaces, including those of VLANs and of InfiniBand partitions. */
  readonly interfaces: readonly string[];
  readonly ports: readonly Port[];
  /** Whether this process can access the device file. A pod also sees devices that it may not use. */
  readonly isOpen: boolean;
};

/** The IP addresses of an interface in this network namespace, which sysfs does not show. */
export type AddressesOf = (name: string) => readonly string[];

export const DEVICES = 'sys/class/infiniband';

/** ARPHRD_INFINIBAND, the hardware type of IPoIB interfaces. */
const IPOIB_TYPE = '32';

/** More than the entries that the kernel reserves for default GIDs. */
const UNUSED_GIDS = 4;

export function readDevices(root = '/', addressesOf: AddressesOf = readHostAddresses()): readonly Device[] {
  const sysfs = sysfsAt(root);
  const open = openDevices(sysfs);
  const devices = sysfs.list(DEVICES).map((name) => ({ ...readDevice(sysfs, name, addressesOf), isOpen: open.includes(name) }));
  const linked = devices.flatMap(({ ports }) => ports.filter(({ state }) => state !== 'DOWN').map(roceInterfaces));
  const withBond = (port: Port): Port => {
    const bondGbps = bondShareGbps(sysfs, roceInterfaces(port), linked);
    return bondGbps === 0 ? port : { ...port, bondGbps };
  };
  return devices.map((device) => ({ ...device, ports: device.ports.map(withBond) }));
}

function roceInterfaces({ linkLayer, bindings }: Port): readonly string[] {
  return linkLayer === 'Ethernet' ? bindings.map((binding) => binding.interface) : [];
}

export function readDevice(sysfs: Sysfs, name: string, addressesOf: AddressesOf = readHostAddresses()): Omit<Device, 'isOpen'> {
  const folders = sysfs.list(DEVICES, name, 'ports').map((number) => `${DEVICES}/${name}/ports/${number}`);
  return {
    name,
    interfaces: [...new Set([...interfacesOf(sysfs, name), ...folders.flatMap((folder) => interfacesOfPort(sysfs, folder, addressesOf))])],
    ports: folders.map((folder) => readPort(sysfs, folder, addressesOf)),
  };
}

/**
 * Changes when a port gains an address, and takes only a few reads. The kernel puts a new GID into the first unused entry of the table,
 * apart from those that it reserves, so the mark ends after a few unused ones.
 */
export function addressMarkOf(sysfs: Sysfs, folder: string, addressesOf: AddressesOf = readHostAddresses()): readonly string[] {
  const gids: string[] = [];
  let unused = 0;
  while (unused < UNUSED_GIDS) {
    const gid = sysfs.read(folder, 'gids', String(gids.length));
    gids.push(gid);
    unused = /^[0:]*$/.test(gid) ? unused + 1 : 0;
  }
  // An interface shows its addresses only once it is up, which can be later.
  const inTable = gids.flatMap((gid, index) => (isRoutable(gid) ? [sysfs.read(folder, 'gid_attrs/ndevs', String(index))] : []));
  return [...gids, ...[...new Set(inTable), ...ipoibInterfaces(sysfs, folder)].flatMap((name) => addressesOf(name))];
}

function readPort(sysfs: Sysfs, folder: string, addressesOf: AddressesOf): Port {
  const linkLayer = sysfs.read(folder, 'link_layer');
  const bindings = linkLayer === 'InfiniBand' ? infiniBandBindings(sysfs, folder, addressesOf) : roceBindings(sysfs, folder, addressesOf);
  const [name] = interfacesOfPort(sysfs, folder, addressesOf);
  return {
    number: Number(path.basename(folder)),
    state: sysfs.read(folder, 'state').replace(/^\d+: */, ''),
    linkLayer,
    rate: sysfs.read(folder, 'rate'),
    interface: name === undefined ? undefined : { name, mtuBytes: Number(sysfs.read('sys/class/net', name, 'mtu')) },
    bindings,
    addresses: bindings.map(({ address }) => address).filter((address) => isIPv4(address)),
  };
}

/** The network interfaces of a device itself. */
export function interfacesOf(sysfs: Sysfs, device: string): readonly string[] {
  if (sysfs.has(DEVICES, device, 'device/net')) return sysfs.list(DEVICES, device, 'device/net');
  // Soft-RoCE has no NIC, only a parent interface.
  return sysfs.has(DEVICES, device, 'parent') ? [sysfs.read(DEVICES, device, 'parent')] : [];
}

/** The table begins with the port's own interface. Of the others, those with only foreign addresses belong to jobs. */
function interfacesOfPort(sysfs: Sysfs, folder: string, addressesOf: AddressesOf): readonly string[] {
  const entries = sysfs.list(folder, 'gid_attrs/ndevs').flatMap((index) => {
    const name = sysfs.read(folder, 'gid_attrs/ndevs', index);
    return name === '' ? [] : [{ name, gid: sysfs.read(folder, 'gids', index) }];
  });
  const own = [...Map.groupBy(entries, ({ name }) => name)].filter(([name, ofName], position) => {
    const gids = ofName.map(({ gid }) => gid).filter(isRoutable);
    return position === 0 || gids.length === 0 || gids.some((gid) => isAmong(gid, addressesOf(name)));
  });
  return [...own.map(([name]) => name), ...ipoibInterfaces(sysfs, folder)];
}

/**
 * The IPoIB interfaces of a port, including those of partitions. Their hardware address ends with the port's GUID, as does its first GID.
 * The device's `net` directory would not tell the ports of one device apart.
 */
function ipoibInterfaces(sysfs: Sysfs, portFolder: string): readonly string[] {
  const guid = sysfs.read(portFolder, 'gids/0').replaceAll(':', '').slice(-16);
  const isOfPort = (name: string): boolean => sysfs.read('sys/class/net', name, 'address').replaceAll(':', '').endsWith(guid);
  return guid === '' ? [] : sysfs.list('sys/class/net').filter((name) => isIpoib(sysfs, name) && isOfPort(name));
}

export function isIpoib(sysfs: Sysfs, name: string): boolean {
  return sysfs.read('sys/class/net', name, 'type') === IPOIB_TYPE;
}

/** InfiniBand has its IP addresses on IPoIB interfaces. Without them, a port is still reached by its first GID. */
function infiniBandBindings(sysfs: Sysfs, folder: string, addressesOf: AddressesOf): readonly Binding[] {
  const all = ipoibInterfaces(sysfs, folder).flatMap((name) => addressesOf(name).map((address) => ({ interface: name, address })));
  const ofIpoib = all.filter(({ address }) => isIPv4(address));
  return ofIpoib.length > 0 ? ofIpoib : [{ interface: '', address: sysfs.read(folder, 'gids/0') }];
}

/** RoCE v2 has a port's addresses in its GID table. The kernel fills that from all network namespaces, so it has those of jobs too. */
function roceBindings(sysfs: Sysfs, folder: string, addressesOf: AddressesOf): readonly Binding[] {
  return sysfs.list(folder, 'gids').flatMap((index) => {
    const gid = sysfs.read(folder, 'gids', index);
    if (!isRoutable(gid) || !sysfs.read(folder, 'gid_attrs/types', index).endsWith('v2')) return [];
    const name = sysfs.read(folder, 'gid_attrs/ndevs', index);
    return isAmong(gid, addressesOf(name)) ? [{ interface: name, address: addressIn(gid) ?? gid }] : [];
  });
}

/** Unused entries are zero, and link-local ones lead nowhere without a zone. */
function isRoutable(gid: string): boolean {
  return !/^([0:]*$|fe80:)/.test(gid);
}

function isAmong(gid: string, addresses: readonly string[]): boolean {
  const wanted = ipaddr.isValid(gid) ? ipaddr.process(gid).toString() : undefined;
  return addresses.some((address) => ipaddr.process(address).toString() === wanted);
}

export function openDevices(sysfs: Sysfs): readonly string[] {
  const files = sysfs.list('sys/class/infiniband_verbs').filter((file) => sysfs.has('dev/infiniband', file));
  return files.map((file) => sysfs.read('sys/class/infiniband_verbs', file, 'ibdev'));
}

/** The IPv4 address that a GID contains. */
function addressIn(gid: string): string | undefined {
  const address = ipaddr.IPv6.isValid(gid) ? ipaddr.process(gid) : undefined;
  return address?.kind() === 'ipv4' ? address.toString() : undefined;
}

/** Only interfaces that are up have addresses here, also under labels such as `eth0:1`. The call fails in sandboxes that block netlink. */
function readHostAddresses(): AddressesOf {
  const all = Object.entries(readOr({}, networkInterfaces));
  return (name) => {
    const own = all.filter(([label]) => label === name || label.startsWith(`${name}:`));
    return own.flatMap(([, addresses = []]) => addresses.map(({ address }) => address));
  };
}
