/**
 * Finds RDMA NICs that share a subnet with another interface of the host, and reads their ARP settings. By default, Linux answers a request
 * for any of its addresses on any interface, so a peer can learn the wrong NIC for an address. Nothing is changed here.
 */
import { BlockList } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { Nic } from '../../rdma/nics.ts';
import { readOr, type Sysfs, sysfsAt } from '../../rdma/sysfs.ts';
import { firstFew } from '../../text/first-few.ts';
import type { Finding } from './findings.ts';

export type HostAddress = { readonly interface: string; readonly address: string; readonly prefixBits: number };

/** The values that are in effect. Undefined ones cannot be read. */
type ArpSettings = { readonly name: string; readonly ignore: number | undefined; readonly announce: number | undefined };

/** The interfaces of one subnet. At least one belongs to an RDMA NIC. */
export type SharedSubnet = { readonly interfaces: readonly ArpSettings[] };

/** With these values of arp_ignore, an interface answers only for its own addresses. */
const OWN_ADDRESSES_ONLY = new Set([1, 2]);
/** With this value of arp_announce, its requests name only its own addresses. */
const OWN_SOURCE_ONLY = 2;

export function readSharedSubnets(
  nics: readonly Nic[],
  root = '/',
  all: readonly HostAddress[] = hostAddresses(),
): readonly SharedSubnet[] {
  const sysfs = sysfsAt(root);
  const ofNics = all.filter(({ address }) => nics.some(({ port }) => port.addresses.includes(address)));
  const groups = ofNics.map((own) => {
    const neighbors = all.filter((other) => contains(own, other) && contains(other, own));
    return [...new Set(neighbors.map((other) => other.interface))];
  });
  const shared = new Map(groups.filter((names) => names.length > 1).map((names) => [names.join(), names]));
  return [...shared.values()].map((names) => ({ interfaces: names.map((name) => readSettings(sysfs, name)) }));
}

export function describeArp({ interfaces }: SharedSubnet): string {
  const values = (key: 'ignore' | 'announce'): string => [...new Set(interfaces.map((each) => each[key] ?? 'unknown'))].join(' or ');
  return `${namesOf(interfaces)} share a subnet: arp_ignore ${values('ignore')}, arp_announce ${values('announce')}`;
}

export function diagnoseArp({ interfaces }: SharedSubnet): readonly Finding[] {
  const wrong = interfaces.filter(
    ({ ignore = 1, announce = OWN_SOURCE_ONLY }) => !OWN_ADDRESSES_ONLY.has(ignore) || announce !== OWN_SOURCE_ONLY,
  );
  if (wrong.length === 0) return [];
  // The higher value counts, so one that is too high must be lowered on the interface too. sysctl takes a slash for a dot in its name.
  const tooHigh = wrong.filter(({ ignore = 0 }) => ignore > 2).map(({ name }) => name.replaceAll('.', '/'));
  const settings = [...['all', ...tooHigh].map((name) => `net.ipv4.conf.${name}.arp_ignore=1`), 'net.ipv4.conf.all.arp_announce=2'];
  return [
    {
      kind: 'slows',
      what: `${namesOf(interfaces)} share a subnet, and ARP on ${namesOf(wrong)} can give peers the wrong NIC for an address`,
      remedy: `on the host, where it affects all programs: sysctl -w ${settings.join(' ')}`,
    },
  ];
}

function namesOf(interfaces: readonly ArpSettings[]): string {
  return firstFew(interfaces.map(({ name }) => name));
}

/** Linux takes the higher of the values for the interface and for `all`. */
function readSettings(sysfs: Sysfs, name: string): ArpSettings {
  const read = (key: string): number | undefined => {
    const texts = ['all', name].map((scope) => sysfs.read('proc/sys/net/ipv4/conf', scope, key)).filter((text) => text !== '');
    return texts.length === 0 ? undefined : Math.max(...texts.map(Number));
  };
  return { name, ignore: read('arp_ignore'), announce: read('arp_announce') };
}

function contains(subnet: HostAddress, { address }: HostAddress): boolean {
  const list = new BlockList();
  list.addSubnet(subnet.address, subnet.prefixBits);
  return list.check(address);
}

function hostAddresses(): readonly HostAddress[] {
  return Object.entries(readOr({}, networkInterfaces)).flatMap(([label, addresses = []]) =>
    addresses
      .filter(({ family, internal }) => family === 'IPv4' && !internal)
      // A label such as eth0:1 is a further address of eth0.
      .map(({ address, cidr }) => ({ interface: label.replace(/:.*/, ''), address, prefixBits: Number(cidr?.split('/')[1] ?? 32) })),
  );
}
