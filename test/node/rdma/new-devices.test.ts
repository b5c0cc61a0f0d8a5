/** A node notices the devices that only a restart would let it use, and no others. */
import assert from 'node:assert/strict';
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { NewDevices } from '../../../node/rdma/new-devices.ts';
import { deviceFiles, type Files, infiniBandPort, ipoibInterface, roceAddress, writeTree } from './sysfs-tree.ts';

const NO_ADDRESS = '0000:0000:0000:0000:0000:0000:0000:0000';
const BOOT_ID = 'proc/sys/kernel/random/boot_id';

function roce(index: number, { state = '4: ACTIVE', gid = `0000:0000:0000:0000:0000:ffff:0a00:0${index}01` } = {}): Files {
  const at = `sys/class/infiniband/mlx5_${index}/ports/1`;
  return {
    ...deviceFiles(index),
    [`${at}/state`]: state,
    [`${at}/link_layer`]: 'Ethernet',
    [`${at}/rate`]: '400 Gb/sec (4X NDR)',
    [`${at}/gids/3`]: gid,
    [`${at}/gid_attrs/types/3`]: 'RoCE v2',
    [`${at}/gid_attrs/ndevs/3`]: `eth${index}`,
  };
}

function startHost(t: TestContext, files: Files, names?: readonly string[]) {
  const root = writeTree(t, { [BOOT_ID]: 'first', ...files });
  const ipoibAddresses: string[] = [];
  const interfaces: Record<string, readonly string[]> = { eth0: ['10.0.0.1', '10.0.9.9'], eth1: ['10.0.1.1'], ib0: ipoibAddresses };
  const addressesOf = (name: string): readonly string[] => interfaces[name] ?? [];
  const startNode = (): NewDevices => {
    const devices = new NewDevices({ root, names, addressesOf });
    t.after(() => devices[Symbol.dispose]());
    return devices;
  };
  return {
    root,
    ipoibAddresses,
    interfaces,
    startNode,
    node: startNode(),
    write: (more: Files) => cpSync(writeTree(t, more), root, { recursive: true }),
    remove: (name: string) => rmSync(path.join(root, name), { recursive: true }),
  };
}

function settled(node: NewDevices): ReturnType<NewDevices['look']> {
  node.look();
  return node.look();
}

test('devices that appear are reported once they have settled, and not by the next process', (t) => {
  const { node, write, startNode } = startHost(t, {});
  assert.equal(settled(node), undefined);
  write(roce(0, { gid: NO_ADDRESS }));
  assert.equal(settled(node), undefined, 'a restart would find no address yet');
  write(roce(0));
  assert.equal(node.look(), undefined);
  write(roce(1));
  assert.equal(node.look(), undefined);
  assert.deepEqual(node.look()?.names, ['mlx5_0', 'mlx5_1']);
  assert.equal(settled(startNode()), undefined);
});

test('each reload is noticed, also between two looks and under the same names', (t) => {
  const { node, write, remove, startNode } = startHost(t, roce(0));
  const ids = [node, undefined].map((first) => {
    const running = first ?? startNode();
    assert.equal(settled(running), undefined);
    remove('sys');
    write(roce(0));
    const found = settled(running);
    assert.deepEqual(found?.names, ['mlx5_0']);
    return found.id;
  });
  assert.notEqual(ids[0], ids[1]);
});

test('a container hears of a replaced device whose file it lacks, but not of devices that it never had', (t) => {
  const { node, write, remove } = startHost(t, roce(0));
  remove('sys');
  write({ ...roce(0), ...roce(1) });
  remove('dev');
  assert.deepEqual(settled(node)?.names, ['mlx5_0']);
});

test('a link that flaps, or another address, is no new device', (t) => {
  const { node, write } = startHost(t, roce(0));
  for (const change of [{ state: '1: DOWN' }, {}, { gid: '0000:0000:0000:0000:0000:ffff:0a00:0909' }]) {
    write(roce(0, change));
    assert.equal(settled(node), undefined);
  }
});

test("a job's address on a rail that has none of the host is no new device", (t) => {
  const { node, write } = startHost(t, { ...roce(0, { gid: NO_ADDRESS }), ...roce(1, { gid: NO_ADDRESS }) });
  for (const [index, name] of ['net1', 'eth1'].entries()) {
    write(roceAddress(index, { entry: 2, name, address: `10.9.${index}.2` }));
    assert.equal(settled(node), undefined);
  }
});

test('an address counts once its interface is up, which can be after its GID has appeared', (t) => {
  const { node, write, interfaces } = startHost(t, {});
  write(roce(2));
  assert.equal(settled(node), undefined);
  interfaces['eth2'] = ['10.0.2.1'];
  assert.deepEqual(settled(node)?.names, ['mlx5_2']);
});

test('a link that is down at every start has one ID until the host reboots', (t) => {
  const { root, write, startNode } = startHost(t, roce(0));
  const ids = ['first', 'first', 'second'].map((boot) => {
    writeFileSync(path.join(root, BOOT_ID), boot);
    write(roce(0, { state: '1: DOWN' }));
    const node = startNode();
    write(roce(0));
    return settled(node)?.id;
  });
  assert.ok(ids[0] !== undefined && ids[0] === ids[1] && ids[1] !== ids[2], ids.join(' '));
});

test('virtual functions count only if they are named, and named devices exclude the others', (t) => {
  const device = 'sys/class/infiniband/mlx5_1/device';
  const added = { ...roce(0), ...roce(1), [`${device}/physfn/class`]: '', [`${device}/net/eth1/mtu`]: '' };
  const found = [undefined, ['eth1'], ['mlx5_7']].map((names) => {
    const { node, write } = startHost(t, {}, names);
    write(added);
    return settled(node)?.names;
  });
  assert.deepEqual(found, [['mlx5_0'], ['mlx5_1'], undefined]);
});

test('InfiniBand counts without an address, and again when IPoIB gets one', (t) => {
  const { node, write, startNode, ipoibAddresses } = startHost(t, {});
  write({ ...infiniBandPort(1), ...ipoibInterface('ib0', 1) });
  assert.deepEqual(settled(node)?.names, ['mlx5_0']);
  const next = startNode();
  ipoibAddresses.push('10.0.0.1');
  assert.deepEqual(settled(next)?.names, ['mlx5_0']);
});

test('the GID table of a device without a use is read whole only when its first entries change', (t) => {
  const { node, write } = startHost(t, roce(0, { gid: NO_ADDRESS }));
  const port = 'sys/class/infiniband/mlx5_0/ports/1';
  write(roceAddress(0, { entry: 200, name: 'eth0', address: '10.0.0.1' }));
  assert.equal(settled(node), undefined);
  write({ [`${port}/gids/0`]: 'fe80:0000:0000:0000:0000:0000:0000:0001' });
  assert.deepEqual(settled(node)?.names, ['mlx5_0']);
});
