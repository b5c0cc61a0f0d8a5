/** The default budget of a host, and the recommended one of any node, grow with its drives. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempDisposableSync, rmdirSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { defaultMemoryBytes, deviceNumber, driveBytesOf, recommendedMemoryBytes } from '../../../node/config/memory.ts';

const GIB = 1024 ** 3;

test('large drives raise the default budget, up to an eighth of the memory', () => {
  assert.deepEqual([budgetGib(4, 1), budgetGib(64, 1), budgetGib(2048, 8)], [0.25, 2, 4]);
  assert.deepEqual([budgetGib(2048, 8 * 30.72), budgetGib(64, 8 * 30.72), budgetGib(4, 8 * 30.72)], [30, 8, 0.25]);
});

test('a filesystem counts once, a missing drive as empty, and a drive that disappears as before', () => {
  using folder = mkdtempDisposableSync(path.join(tmpdir(), 'openlake-memory-'));
  const drive = path.join(folder.path, 'drive');
  mkdirSync(drive);
  const { blocks, bsize } = statfsSync(drive);
  assert.equal(driveBytesOf([drive, folder.path, path.join(folder.path, 'missing')]), blocks * bsize);
  assert.equal(driveBytesOf([drive]), blocks * bsize);
  rmdirSync(drive);
  assert.equal(driveBytesOf([drive]), blocks * bsize);
});

test('the recommended budget follows the capacity limits of drives, without spares', () => {
  const drive = { path: '/missing', mount_check: 'strict', adopt_blank: true, capacity_bytes: 30.72e12 } as const;
  assert.equal(recommendedMemoryBytes([...Array.from({ length: 8 }, () => drive), { ...drive, spare: true }]), 30 * GIB);
});

test('device numbers are split as Linux encodes them, also with a large minor', () => {
  assert.deepEqual([0x801, 0x1_0305, 0xfff1_03ff].map(deviceNumber), ['8:1', '259:5', '259:1048575']);
});

function budgetGib(hostGib: number, terabytes: number): number {
  return defaultMemoryBytes(hostGib * GIB, terabytes * 1e12) / GIB;
}
