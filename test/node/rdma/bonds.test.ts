/** The speed by which bonded NICs are ranked. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { listNics } from '../../../node/rdma/nics.ts';
import { readDevices } from '../../../node/rdma/ports.ts';
import { type Files, nicFiles, roceAddress, writeTree } from './sysfs-tree.ts';

const LACP = { 'bond0/bonding/mode': '802.3ad 4\n', 'bond0/speed': '200000\n' };

/** Devices that have one port of 100 Gb/s each, on these interfaces. `files` are below /sys/class/net. */
function ranking(t: TestContext, interfaces: readonly string[], files: Files): readonly string[] {
  const addressOf = (name: string): string => `10.1.0.${interfaces.indexOf(name) + 1}`;
  const tables = interfaces.flatMap((name, index) => Object.entries(roceAddress(index, { entry: 1, name, address: addressOf(name) })));
  const root = writeTree(t, {
    ...nicFiles(interfaces.map(() => ({ gbps: 100 }))),
    ...Object.fromEntries(tables),
    ...Object.fromEntries(Object.entries(files).map(([name, text]) => [`sys/class/net/${name}`, text])),
  });
  const nics = listNics(readDevices(root, (name) => [addressOf(name)]));
  return nics.map(({ speedGbps, isFallback }) => `${speedGbps}${isFallback ? ' as a fallback' : ''}`);
}

test('an aggregating bond has the speed of all its links', (t) => {
  assert.deepEqual(ranking(t, ['bond0', 'eth0'], LACP), ['200', '100 as a fallback']);
  assert.deepEqual(ranking(t, ['bond0.7'], { ...LACP, 'bond0.7/lower_bond0': '' }), ['200']);
  assert.deepEqual(ranking(t, ['net1'], { 'net1/speed': '200000\n', 'net1/ifindex': '2\n', 'net1/iflink': '9\n' }), ['200']);
});

test('other ports keep their own rate', (t) => {
  assert.deepEqual(ranking(t, ['bond0', 'bond0'], LACP), ['100', '100'], 'the bond spans two devices');
  assert.deepEqual(ranking(t, ['bond0'], { ...LACP, 'bond0/bonding/mode': 'active-backup 1\n' }), ['100']);
  assert.deepEqual(ranking(t, ['bond0'], { ...LACP, 'bond0/speed': '-1\n' }), ['100']);
  assert.deepEqual(ranking(t, ['eth0'], { 'eth0/speed': '200000\n' }), ['100']);
});
