/** What `openlake fabric check` reports about traffic class, PFC and ECN. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { describeQos, diagnoseQos, type PortQos, readQos } from '../../../node/cli/fabric/qos.ts';
import { type Files, writeTree } from '../rdma/sysfs-tree.ts';

const port = {
  number: 1,
  state: 'ACTIVE',
  linkLayer: 'Ethernet',
  rate: '',
  interface: { name: 'eth1', mtuBytes: 9000 },
  bindings: [],
  addresses: [],
};
const PRIORITIES = [0, 1, 2, 3, 4, 5, 6, 7];

/** The output of `dcb pfc show`. */
function pfcOn(...enabled: readonly number[]): string {
  const pairs = PRIORITIES.map((priority) => `${priority}:${enabled.includes(priority) ? 'on' : 'off'}`);
  return `pfc-cap 8 macsec-bypass off delay 7 \nprio-pfc ${pairs.join(' ')} \n`;
}

function ecnOn(...enabled: readonly number[]): Files {
  const folder = 'sys/class/net/eth1/ecn/roce_rp/enable';
  return Object.fromEntries(PRIORITIES.map((priority) => [`${folder}/${priority}`, enabled.includes(priority) ? '1\n' : '0\n']));
}

function qosOf(t: TestContext, files: Files, dcb: { readonly pfc?: string; readonly app?: string } = {}): PortQos {
  const devices = [{ name: 'mlx5_0', interfaces: [], isOpen: true, ports: [port, { ...port, number: 2, linkLayer: 'InfiniBand' }] }];
  const [only, ...others] = readQos(devices, writeTree(t, files), (...words) => (words.includes('pfc') ? dcb.pfc : dcb.app) ?? '');
  assert.ok(only !== undefined && others.length === 0, 'InfiniBand is lossless without these settings');
  return only;
}

function findings(qos: PortQos, configured?: number): string {
  return diagnoseQos(qos, configured)
    .map(({ what }) => what)
    .join('\n');
}

test('what Linux does not show is unknown, and no finding', (t) => {
  const qos = qosOf(t, {});
  assert.equal(describeQos(qos, undefined), 'mlx5_0 port 1: traffic class unknown, PFC unknown, ECN unknown');
  assert.equal(findings(qos), '');
});

test('a lossless port is described', (t) => {
  const qos = qosOf(t, { ...ecnOn(3), 'sys/kernel/config/rdma_cm/mlx5_0/ports/1/default_roce_tos': '106\n' }, { pfc: pfcOn(3) });
  assert.equal(describeQos(qos, undefined), 'mlx5_0 port 1: traffic class 106 (DSCP 26, priority 3), PFC on priority 3, ECN on priority 3');
  assert.equal(findings(qos), '');
});

test('a traffic class outside the lossless priority is reported', (t) => {
  const qos = qosOf(t, {}, { pfc: pfcOn(3) });
  assert.match(findings(qos), /protects priority 3, but RDMA uses priority 0 unless the host has a default/);
  assert.match(findings(qos, 162), /but RDMA uses priority 5$/);
  assert.equal(findings(qos, 106), '');
  assert.equal(findings(qosOf(t, {}, { pfc: pfcOn(3), app: 'dscp-prio 40:3 48:6 \n' }), 162), '', 'the NIC maps DSCP 40 to priority 3');
});

test('the configured class is compared with the one that the host gives libfabric', (t) => {
  const byDefault = { 'sys/kernel/config/rdma_cm/mlx5_0/ports/1/default_roce_tos': '0\n' };
  const [finding] = diagnoseQos(qosOf(t, byDefault), 106);
  assert.equal(finding?.what, "network.rdma_traffic_class is 106, but libfabric's connections over mlx5_0 use 0");
  assert.match(finding?.remedy ?? '', /echo 106 > mlx5_0\/ports\/1\/default_roce_tos$/);
  const forced = qosOf(t, { ...byDefault, 'sys/class/infiniband/mlx5_0/tc/1/traffic_class': 'Global tclass=106\n' });
  assert.equal(findings(forced, 106), '');
  assert.match(findings(forced, 162), /use 106$/);
  assert.match(describeQos(qosOf(t, {}), 106), /unknown \(the host's default must be 106\)/);
});

test('ECN without PFC suffices, and neither does not', (t) => {
  assert.equal(findings(qosOf(t, ecnOn(0), { pfc: pfcOn() })), '');
  assert.match(findings(qosOf(t, ecnOn(), { pfc: pfcOn() })), /neither PFC nor ECN at priority 0/);
});
