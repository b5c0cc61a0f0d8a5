/** Which addresses the ports of RoCE and InfiniBand devices have. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';
import { withDevices } from '../../../node/rdma/device-names.ts';
import { readFrames } from '../../../node/rdma/frames.ts';
import { listNics } from '../../../node/rdma/nics.ts';
import { type AddressesOf, readDevices } from '../../../node/rdma/ports.ts';
import { deviceFiles, type Files, infiniBandPort, ipoibInterface, nicFiles, roceAddress, writeTree } from './sysfs-tree.ts';

function rocePort(index: number, state: string): Files {
  const at = `sys/class/infiniband/mlx5_${index}/ports/1`;
  const address = `0000:0000:0000:0000:0000:ffff:0a01:00f${index}\n`;
  return {
    [`${at}/state`]: `${state}\n`,
    [`${at}/link_layer`]: 'Ethernet\n',
    [`${at}/gids/0`]: 'fe80:0000:0000:0000:0000:00ff:fe00:0001\n',
    [`${at}/gids/1`]: address,
    [`${at}/gids/2`]: address,
    [`${at}/gids/3`]: '0000:0000:0000:0000:0000:0000:0000:0000\n',
    [`${at}/gid_attrs/types/0`]: 'RoCE v2\n',
    [`${at}/gid_attrs/types/1`]: 'IB/RoCE v1\n',
    [`${at}/gid_attrs/types/2`]: 'RoCE v2\n',
    [`${at}/gid_attrs/ndevs/2`]: `eth${index}\n`,
  };
}

function addressesIn(root: string, addressesOf?: AddressesOf): readonly string[] {
  const nics = listNics(readDevices(root, addressesOf));
  return nics.flatMap(({ device, port }) => port.bindings.map((each) => `${device}/${port.number} ${each.interface} ${each.address}`));
}

test('RoCE ports have the addresses in their GID tables, if they are active and the process may use them', (t) => {
  const ports = { ...rocePort(0, '4: ACTIVE'), ...rocePort(1, '1: DOWN'), ...rocePort(2, '4: ACTIVE') };
  const root = writeTree(t, { ...ports, ...deviceFiles(0), ...deviceFiles(1) });
  assert.deepEqual(
    addressesIn(root, (name) => [`10.1.0.24${name.at(-1)}`]),
    ['mlx5_0/1 eth0 10.1.0.240'],
  );
  assert.deepEqual(addressesIn(path.join(root, 'nothing')), []);
});

const ofHost: AddressesOf = (name) => (name === 'eth0' ? ['fd00::7'] : []);

test('only the addresses and interfaces of this network namespace count, also with IPv6', (t) => {
  const [own, foreign] = ['fd00:0000:0000:0000:0000:0000:0000:0007', 'fd00:0000:0000:0000:0000:0000:0000:0009'];
  const root = writeTree(t, {
    ...nicFiles([{ gbps: 400, address: own }]),
    ...roceAddress(0, { entry: 2, name: 'net1', address: 'fe80:0000:0000:0000:0000:0000:0000:0009' }),
    ...roceAddress(0, { entry: 3, name: 'net1', address: '10.9.0.2' }),
    ...roceAddress(0, { entry: 4, name: 'eth0', address: foreign }),
  });
  assert.deepEqual(addressesIn(root, ofHost), [`mlx5_0/1 eth0 ${own}`]);
  assert.deepEqual(readDevices(root, ofHost)[0]?.interfaces, ['eth0']);
});

test('the addresses of an interface come from the operating system', (t) => {
  const root = writeTree(t, {
    ...nicFiles([{ gbps: 400 }]),
    ...roceAddress(0, { entry: 1, name: 'lo', address: '10.9.0.2' }),
    ...roceAddress(0, { entry: 2, name: 'lo', address: '127.0.0.1' }),
  });
  assert.deepEqual(addressesIn(root), ['mlx5_0/1 lo 127.0.0.1']);
});

const ADDRESSES: Readonly<Record<string, readonly string[]>> = {
  'ib0.8001': ['10.8.0.7'],
  ib1: ['fe80::7', '10.9.0.7'],
  eth0: ['10.0.0.7'],
};
const addressesOf = (name: string): readonly string[] => ADDRESSES[name] ?? [];

test('InfiniBand ports have the addresses of their own IPoIB interfaces, including those of partitions', (t) => {
  const interfaces = { ...ipoibInterface('ib0', 1), ...ipoibInterface('ib0.8001', 1), ...ipoibInterface('ib1', 2) };
  const root = writeTree(t, { ...infiniBandPort(1), ...infiniBandPort(2), ...interfaces, 'sys/class/net/eth0/type': '1\n' });
  assert.deepEqual(addressesIn(root, addressesOf), ['mlx5_0/1 ib0.8001 10.8.0.7', 'mlx5_0/2 ib1 10.9.0.7']);
  assert.deepEqual(withDevices(['ib0.8001'], root), ['ib0.8001', 'mlx5_0']);
  assert.deepEqual(readFrames(root), [], 'the MTU of IPoIB is not compared');
});

test('an InfiniBand port has only its GID without IPoIB, or if its interface has no address', (t) => {
  const gid = ['mlx5_0/1  fe80:0000:0000:0000:a088:c203:004a:1b01'];
  assert.deepEqual(addressesIn(writeTree(t, infiniBandPort(1)), addressesOf), gid);
  assert.deepEqual(addressesIn(writeTree(t, { ...infiniBandPort(1), ...ipoibInterface('ib0', 1) }), addressesOf), gid);
});
