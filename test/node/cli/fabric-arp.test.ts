/** What `openlake fabric check` reports about NICs that share a subnet. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { describeArp, diagnoseArp, readSharedSubnets, type SharedSubnet } from '../../../node/cli/fabric/arp.ts';
import { listNics } from '../../../node/rdma/nics.ts';
import { sampleDevices, writeTree } from '../rdma/sysfs-tree.ts';

const DEFAULTS = { 'all/arp_ignore': 0, 'all/arp_announce': 0 };
const ONE_SUBNET = { eth0: '10.1.0.7/24', eth1: '10.1.0.8/24' };

/** The interfaces eth0 and eth1 belong to RDMA NICs. */
function subnetsOf(
  t: TestContext,
  host: Readonly<Record<string, string>>,
  settings: Readonly<Record<string, number>>,
): readonly SharedSubnet[] {
  const all = Object.entries(host).map(([name, cidr]) => {
    const [address = '', bits] = cidr.split('/');
    return { interface: name, address, prefixBits: Number(bits) };
  });
  const nics = all.filter((each) => each.interface.startsWith('eth')).map(({ address }) => ({ gbps: 400, address }));
  const files = Object.entries(settings).map(([name, value]) => [`proc/sys/net/ipv4/conf/${name}`, `${value}\n`] as const);
  return readSharedSubnets(listNics(sampleDevices(t, nics)), writeTree(t, Object.fromEntries(files)), all);
}

test('rails in one subnet need both settings, and the remedy names them', (t) => {
  const subnets = subnetsOf(t, ONE_SUBNET, DEFAULTS);
  assert.deepEqual(subnets.map(describeArp), ['eth0, eth1 share a subnet: arp_ignore 0, arp_announce 0']);
  assert.match(subnets.flatMap(diagnoseArp)[0]?.remedy ?? '', /sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2$/);
  assert.equal(subnetsOf(t, ONE_SUBNET, { ...DEFAULTS, 'all/arp_ignore': 1 }).flatMap(diagnoseArp).length, 1);
});

test('the higher of the values for an interface and for all counts', (t) => {
  const findings = (settings: Readonly<Record<string, number>>): string =>
    subnetsOf(t, ONE_SUBNET, { ...DEFAULTS, 'all/arp_announce': 2, ...settings })
      .flatMap(diagnoseArp)
      .map(({ what, remedy }) => `${what}: ${remedy}`)
      .join();
  assert.equal(findings({ 'all/arp_ignore': 2, 'eth0/arp_ignore': 0 }), '');
  assert.equal(findings({ 'eth0/arp_ignore': 1, 'eth1/arp_ignore': 1 }), '');
  assert.match(findings({ 'eth0/arp_ignore': 1 }), /ARP on eth1 can/);
  assert.match(findings({ 'all/arp_ignore': 1, 'eth0/arp_ignore': 3 }), /ARP on eth0 can.* net.ipv4.conf.eth0.arp_ignore=1/);
});

test('an interface without RDMA counts only in the subnet of a NIC', (t) => {
  const shared = (host: Readonly<Record<string, string>>): number => subnetsOf(t, host, DEFAULTS).length;
  assert.equal(shared({ eth0: '10.1.0.7/24', eth1: '10.2.0.7/24', lan0: '10.0.0.7/24', lan1: '10.0.0.8/24' }), 0);
  assert.equal(shared({ eth0: '10.1.0.7/24', 'kube-ipvs0': '10.1.0.200/32' }), 0);
  assert.equal(shared({ eth0: '10.1.0.7/24', lan0: '10.1.0.8/24' }), 1);
});

test('settings that cannot be read are named, and are no finding', (t) => {
  const subnets = subnetsOf(t, ONE_SUBNET, {});
  assert.match(subnets.map(describeArp).join(), /arp_ignore unknown, arp_announce unknown/);
  assert.deepEqual(subnets.flatMap(diagnoseArp), []);
});
