/** What `openlake fabric check` reads of a machine, and what it makes of the mistakes that people make. */
import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { test } from 'node:test';
import { type Machine, readMachine } from '../../../node/cli/fabric/devices.ts';
import { diagnoseHost } from '../../../node/cli/fabric/findings.ts';
import { askOthers } from '../../../node/cli/fabric/others.ts';
import { diagnoseProbes, type Probe } from '../../../node/cli/fabric/probes.ts';
import { readFrames } from '../../../node/rdma/frames.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { listen } from '../listen.ts';
import { type Files, infiniBandPort, ipoibInterface, writeTree } from '../rdma/sysfs-tree.ts';

const tools = { release: '1.17', interfaces: [{ provider: 'verbs;ofi_rxm', domain: 'mlx5_0' }] };

const port = {
  number: 1,
  state: 'ACTIVE',
  linkLayer: 'Ethernet',
  rate: '400 Gb/sec (4X NDR)',
  interface: { name: 'eth1', mtuBytes: 9000 },
  bindings: [{ interface: 'eth1', address: '10.0.0.1' }],
  addresses: ['10.0.0.1'],
};
const device = { name: 'mlx5_0', interfaces: ['eth1'], ports: [port], isOpen: true };
const sound: Machine = { devices: [device], idle: [], hasConnections: true, lockedBytes: undefined, mayLock: false, inPod: false };

test('a machine with a RoCE NIC is read as it is', (t) => {
  const at = 'sys/class/infiniband/mlx5_0/ports/1';
  const root = writeTree(t, {
    [`${at}/state`]: '4: ACTIVE\n',
    [`${at}/link_layer`]: 'Ethernet\n',
    [`${at}/rate`]: '400 Gb/sec (4X NDR)\n',
    [`${at}/gids/0`]: 'fe80:0000:0000:0000:0000:00ff:fe00:0001\n',
    [`${at}/gids/1`]: '0000:0000:0000:0000:0000:ffff:0a00:0001\n',
    [`${at}/gids/2`]: '0000:0000:0000:0000:0000:0000:0000:0000\n',
    [`${at}/gid_attrs/ndevs/0`]: 'eth1\n',
    [`${at}/gid_attrs/ndevs/1`]: 'eth1\n',
    [`${at}/gid_attrs/types/0`]: 'RoCE v2\n',
    [`${at}/gid_attrs/types/1`]: 'RoCE v2\n',
    'sys/class/infiniband_verbs/abi_version': '6\n',
    'sys/class/infiniband_verbs/uverbs0/ibdev': 'mlx5_0\n',
    'sys/class/net/eth1/mtu': '9000\n',
    'dev/infiniband/uverbs0': '',
    'dev/infiniband/rdma_cm': '',
    'proc/self/limits': 'Max locked memory         unlimited            unlimited            bytes\n',
    'proc/self/status': 'CapEff:\t0000000000000000\n',
  });
  const machine = readMachine(root, () => ['10.0.0.1']);
  assert.deepEqual(machine, sound);
  assert.deepEqual(diagnoseHost(machine, tools), []);
});

test('InfiniBand serves only clients without an address on an IPoIB interface, whose MTU does not matter', (t) => {
  const findings = (files: Files, addresses: readonly string[]): string =>
    diagnoseHost(
      readMachine(writeTree(t, { ...infiniBandPort(1), ...files }), () => addresses),
      tools,
    )
      .map(({ kind, what, remedy }) => `${kind}: ${what}: ${remedy}`)
      .join('\n');
  assert.match(findings({}, []), /^limits: mlx5_0 port 1 has no IPoIB interface, so it serves only clients.* modprobe ib_ipoib.*$/);
  assert.match(
    findings(ipoibInterface('ib0', 1), []),
    /^limits: mlx5_0 port 1 has no IPv4 address .*: ip address add ADDRESS\/BITS dev ib0.*$/,
  );
  assert.equal(findings(ipoibInterface('ib0', 1), ['10.9.0.7']), '');
});

test('the locked memory limit is compared with the memory budget and the number of devices', () => {
  const requirements = { devices: [], others: [], memoryBytes: 2 ** 30, cores: 4 };
  const kinds = (change: Partial<Machine>): string[] => diagnoseHost({ ...sound, ...change }, tools, requirements).map(({ kind }) => kind);
  assert.deepEqual(kinds({ lockedBytes: 2 ** 23 }), ['stops']);
  assert.deepEqual(kinds({ lockedBytes: 2 ** 26 }), ['slows']);
  // 288 MiB for endpoints, 512 MiB in flight, and 64 MiB for each device.
  assert.deepEqual(kinds({ lockedBytes: 864 * 2 ** 20 }), []);
  assert.deepEqual(kinds({ lockedBytes: 864 * 2 ** 20, devices: [device, { ...device, name: 'mlx5_1' }] }), ['slows']);
  assert.deepEqual(kinds({ lockedBytes: 2 ** 23, mayLock: true }), []);
  // 8 endpoints of 36 MiB and twice 17 MiB for 256 remote ones, although 2 GiB are allowed; 8 GiB in flight; 1 GiB for the device.
  const large = { ...requirements, memoryBytes: 2 ** 34, layout: { nodes: 64, sets: [] } };
  assert.match(diagnoseHost({ ...sound, lockedBytes: 2 ** 30 }, tools, large)[0]?.what ?? '', /needs up to 9538 MiB/);
});

const probeFindings = (devices: readonly string[], ...probes: readonly Probe[]): string[] =>
  diagnoseProbes(devices, probes).map(({ kind, what }) => `${kind}: ${what}`);

test('a device counts only if data has passed through its NIC', () => {
  const moved = { device: 'mlx5_0', provider: 'verbs;ofi_rxm', bytes: 2 ** 20 };
  assert.deepEqual(probeFindings(['mlx5_0'], moved), []);
  assert.deepEqual(probeFindings(['mlx5_0', 'mlx5_1'], moved, { ...moved, device: 'mlx5_1', bytes: 0, error: 'timed out' }), [
    'excludes: a test transfer over mlx5_1 failed: timed out',
  ]);
  for (const probes of [[], [{ ...moved, bytes: 0 }], [{ ...moved, error: 'data differs' }], [{ ...moved, provider: 'tcp;ofi_rxm' }]])
    assert.match(probeFindings(['mlx5_0'], ...probes).join('\n'), /^stops: a test transfer over mlx5_0 failed/);
});

test('a NIC whose module is missing is found by its network driver', (t) => {
  const root = writeTree(t, {
    'sys/class/net/eth1/mtu': '1500\n',
    'sys/class/net/lo/mtu': '65536\n',
    'sys/bus/pci/drivers/mlx5_core/bind': '',
    'sys/class/net/eth1/device/vendor': '0x15b3\n',
    'proc/self/limits': 'Max locked memory         8388608              8388608              bytes\n',
    'proc/self/status': 'CapEff:\t0000000000004000\n',
  });
  symlinkSync('../../../../bus/pci/drivers/mlx5_core', path.join(root, 'sys/class/net/eth1/device/driver'));
  const machine = readMachine(root);
  assert.deepEqual([machine.idle, machine.lockedBytes, machine.mayLock], [[{ interface: 'eth1', driver: 'mlx5_core' }], 8_388_608, true]);
  assert.match(
    diagnoseHost(machine, tools)
      .map(({ remedy }) => remedy)
      .join('\n'),
    /modprobe mlx5_ib/,
  );
});

const mistakes: readonly (readonly [string, Partial<Machine>, RegExp])[] = [
  ['no device', { devices: [] }, /no RDMA device/],
  ['a pod that asked for none', { devices: [{ ...device, isOpen: false }], inPod: true }, /transport\.rdma\.resource/],
  ['a port that is down', { devices: [{ ...device, ports: [{ ...port, state: 'DOWN' }] }] }, /ip link set eth1 up/],
  [
    'InfiniBand without its manager',
    { devices: [{ ...device, ports: [{ ...port, state: 'INIT', linkLayer: 'InfiniBand', interface: undefined, addresses: [] }] }] },
    /opensm/,
  ],
  ['a card of another kind', { devices: [{ ...device, ports: [{ ...port, linkLayer: 'Unknown' }] }] }, /EFA is not supported/],
  ['no address', { devices: [{ ...device, ports: [{ ...port, bindings: [], addresses: [] }] }] }, /ip address add .* dev eth1/],
  ['no connections', { hasConnections: false }, /modprobe rdma_ucm/],
  ['little memory that may be locked', { lockedBytes: 65_536 }, /ulimit -l unlimited/],
  ['small frames', { devices: [{ ...device, ports: [{ ...port, interface: { name: 'eth1', mtuBytes: 1500 } }] }] }, /mtu 9000/],
  [
    'frames of two sizes',
    { devices: [device, { ...device, name: 'mlx5_1', ports: [{ ...port, interface: { name: 'eth2', mtuBytes: 4200 } }] }] },
    /4200 bytes \(eth2 here\) and 9000 bytes \(eth1 here\)/,
  ],
];

for (const [name, fault, expected] of mistakes) {
  test(`${name}: the finding names what helps`, () => {
    const findings = diagnoseHost({ ...sound, ...fault }, tools);
    assert.equal(findings.length, 1);
    assert.match(findings.map(({ what, remedy }) => `${what}: ${remedy}`).join('\n'), expected);
  });
}

test('a budget that is too small for the layout slows RDMA, and the finding names the value', () => {
  const layout = { nodes: 64, sets: [{ data: 12, parity: 4 }] };
  const findings = (gibibytes: number) =>
    diagnoseHost(sound, tools, { devices: [], others: [], memoryBytes: gibibytes * 2 ** 30, cores: 16, layout });
  const what = 'the memory budget is too small for the transfers of 16 cores with 63 other nodes';
  assert.deepEqual([findings(8), findings(16)], [[{ kind: 'slows', what, remedy: 'set io.memory_bytes to 16Gi' }], []]);
});

test('a port without a cable, and devices that a pod did not get, stop nothing while one works', () => {
  const others = [
    { ...device, name: 'mlx5_1', ports: [{ ...port, state: 'DOWN' }] },
    { ...device, name: 'mlx5_2', isOpen: false },
  ];
  const findings = diagnoseHost({ ...sound, devices: [device, ...others] }, tools);
  assert.deepEqual(
    findings.map(({ kind, what }) => `${kind}: ${what}`),
    ['excludes: mlx5_1 is DOWN', 'excludes: mlx5_2 exists on this host, but this process has no device file for it in /dev/infiniband'],
  );
});

test('names that the configuration allows are compared with what is there', () => {
  const broken = { ...device, name: 'mlx5_1', ports: [{ ...port, state: 'DOWN' }] };
  const findings = (...devices: readonly string[]): readonly string[] =>
    diagnoseHost({ ...sound, devices: [device, broken] }, tools, { devices, others: [] }).map(
      ({ kind, what, remedy }) => `${kind}: ${what}: ${remedy}`,
    );
  assert.deepEqual(findings('mlx5_0'), [], 'the broken one is not meant');
  assert.match(findings('mlx5_1').join('\n'), /^stops: mlx5_1 is DOWN/);
  assert.match(findings('ib0').join('\n'), /^stops: network.rdma_devices allows only ib0.*: name one of mlx5_0, mlx5_1$/);
});

test('other nodes are asked for the size of their frames, and the one that differs is named', async (t) => {
  const server = http.createServer((request, response) => {
    response.end(request.url === '/v1/info' ? JSON.stringify({ rdma: { frames: [{ interface: 'eth5', mtuBytes: 1500 }] } }) : '');
  });
  t.after(() => server.close());
  const adminPort = await listen(server);
  const config = sampleConfig();
  const [own, other] = config.nodes;
  assert.ok(own !== undefined && other !== undefined);
  const others = await askOthers({ ...config, nodes: [own, { ...other, address: '127.0.0.1', admin_port: adminPort }] });
  const [finding] = diagnoseHost(sound, tools, { devices: [], others });
  assert.equal(finding?.what, 'MTUs differ: 1500 bytes (eth5 of 127.0.0.1) and 9000 bytes (eth1 here)');
});

test('frames are read for NICs and for software RoCE', (t) => {
  const root = writeTree(t, {
    'sys/class/infiniband/mlx5_0/device/net/eth1/mtu': '',
    'sys/class/infiniband/rxe0/parent': 'eth2\n',
    'sys/class/infiniband/ib0/node_type': '1: CA\n',
    'sys/class/net/eth1/mtu': '9000\n',
    'sys/class/net/eth2/mtu': '1500\n',
  });
  assert.deepEqual(readFrames(root), [
    { interface: 'eth1', mtuBytes: 9000 },
    { interface: 'eth2', mtuBytes: 1500 },
  ]);
  assert.deepEqual(readFrames(writeTree(t, {})), []);
});

test('a missing library, and one that finds no driver for the NIC', () => {
  const [missing] = diagnoseHost(sound, { reason: 'libfabric.so.1 is not installed', interfaces: [] });
  assert.match(missing?.remedy ?? '', /install libfabric1/);
  const [driver] = diagnoseHost(sound, { release: '1.17', interfaces: [{ provider: 'tcp;ofi_rxm', domain: 'eth1' }] });
  assert.match(driver?.remedy ?? '', /ibverbs-providers/);
});
