/** When nodes use RDMA between them, and over which NICs. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { pinningOf, type RdmaLinks, rdmaLinks } from '../../../node/main/rdma-links.ts';
import type { Device } from '../../../node/rdma/ports.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { roceAddress, type SampleNic, sampleDevices } from '../rdma/sysfs-tree.ts';

type Network = NonNullable<NodeConfig['network']>;

const RAILS: readonly SampleNic[] = [
  { gbps: 400, address: '10.1.0.7' },
  { gbps: 400, address: '10.2.0.7' },
];
const MANAGEMENT: SampleNic = { gbps: 25, address: '10.0.0.7' };
const WITHOUT_IPOIB: SampleNic = { gbps: 400, isInfiniBand: true };

const peer_tls = { certificate_file: '/c', key_file: '/k', ca_file: '/a', mode: 'require' } as const;

function links(devices: readonly Device[], network: Network = {}, others: Partial<NodeConfig> = {}): RdmaLinks {
  return rdmaLinks({ ...sampleConfig(), network, ...others }, devices);
}

function withVlan(t: TestContext): readonly Device[] {
  return sampleDevices(t, RAILS.with(1, { gbps: 400, address: '10.2.0.7', vlanAddress: '10.3.0.7' }));
}

test("a job's address on a rail is no link, even if its interface has the name of one of the host", (t) => {
  for (const name of ['net1', 'eth0']) {
    const devices = sampleDevices(t, [MANAGEMENT, { gbps: 400 }], roceAddress(1, { entry: 4, name, address: '10.9.0.2' }));
    assert.deepEqual(links(devices).links?.addresses, ['10.0.0.7']);
  }
});

test('nodes use all NICs, or those that are named', (t) => {
  const devices = withVlan(t);
  assert.deepEqual(links(devices).links, { addresses: ['10.1.0.7', '10.2.0.7'], always: false });
  assert.equal(links(devices).uses, undefined);
  assert.deepEqual(links(devices, { rdma_devices: ['mlx5_1'] }).links?.addresses, ['10.2.0.7']);
  assert.deepEqual(links(devices, { rdma_devices: ['eth0'] }).links?.addresses, ['10.1.0.7']);
  assert.deepEqual(links(devices, { rdma_devices: ['eth1.100'] }).links?.addresses, ['10.3.0.7'], 'a VLAN');
  assert.match(links(devices, { rdma_devices: ['eth7'] }).reason, /no RDMA device/);
});

test('RDMA stays on with peer TLS, and may be unencrypted only on request', (t) => {
  const devices = sampleDevices(t, RAILS);
  assert.deepEqual(links(devices, {}, { peer_tls }).links, { addresses: ['10.1.0.7', '10.2.0.7'], always: false });
  assert.equal(links(devices, { rdma_links: 'always' }, { peer_tls }).links?.always, true);
});

test('it can be switched off, and tried without a NIC', (t) => {
  assert.equal(links(sampleDevices(t, RAILS), { rdma: 'off' }).links, undefined);
  assert.equal(links(sampleDevices(t, RAILS), { rdma_links: 'off' }).links, undefined);
  assert.equal(links([]).links, undefined);
  const listen = { ...sampleConfig().listen, peer: '10.0.0.5:9001' };
  assert.deepEqual(links([], { rdma_links: 'always' }, { listen }).links?.addresses, ['10.0.0.5']);
});

test('a slower NIC remains as a fallback, unless it is named', (t) => {
  const devices = sampleDevices(t, [MANAGEMENT, ...RAILS]);
  assert.equal(links(devices).links?.addresses.length, 3);
  assert.equal(links(devices).uses, 'nodes use mlx5_1, mlx5_2 (400 Gb/s) among themselves; as a fallback: mlx5_0 (25 Gb/s)');
  assert.equal(links(devices, { rdma_devices: ['mlx5_0', 'mlx5_1'] }).uses, undefined);
});

test('a host with InfiniBand and RoCE prefers InfiniBand at the same speed, unless devices are named', (t) => {
  const both = sampleDevices(t, [...RAILS, { ...WITHOUT_IPOIB, address: '10.9.0.7' }, MANAGEMENT]);
  assert.deepEqual(links(both).links?.addresses, ['10.9.0.7', '10.0.0.7']);
  assert.match(links(both).uses ?? '', /^nodes use mlx5_2 .* fallback: mlx5_3 .* only for clients: mlx5_0, mlx5_1 /);
  const slower = sampleDevices(t, [...RAILS, { gbps: 100, isInfiniBand: true, address: '10.9.0.7' }]);
  assert.match(links(slower).uses ?? '', /^nodes use mlx5_0, mlx5_1 .* fallback: mlx5_2 /);
  assert.deepEqual(links(both, { rdma_devices: ['mlx5_0'] }).links?.addresses, ['10.1.0.7']);
});

test('a port without an IPv4 address serves only clients, and the node says what it uses instead', (t) => {
  const alone = links(sampleDevices(t, [WITHOUT_IPOIB]));
  assert.deepEqual([alone.links, alone.uses], [undefined, 'nodes use TCP among themselves; only for clients: mlx5_0 (400 Gb/s)']);
  assert.equal(links(sampleDevices(t, [{ gbps: 400, address: 'fd00:0000:0000:0000:0000:0000:0000:0007' }])).uses, alone.uses);
  const beside = links(sampleDevices(t, [WITHOUT_IPOIB, MANAGEMENT]));
  assert.deepEqual(beside.links?.addresses, ['10.0.0.7']);
  assert.equal(beside.uses, 'nodes use mlx5_1 (25 Gb/s) among themselves; only for clients: mlx5_0 (400 Gb/s)');
});

const pinned = (devices: readonly Device[], network: Network): number => pinningOf({ ...sampleConfig(), network }, devices).devices;

test('memory is pinned once for each device that nodes or clients may use', (t) => {
  const devices = withVlan(t);
  assert.deepEqual([pinned(devices, {}), pinned(devices, { rdma_devices: ['eth1'] }), pinned(devices, { rdma: 'off' })], [2, 1, 0]);
  assert.equal(pinned(sampleDevices(t, [WITHOUT_IPOIB, WITHOUT_IPOIB]), {}), 2);
});
