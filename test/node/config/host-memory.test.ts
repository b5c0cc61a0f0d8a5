/** A host's default memory budget grows with its drives, within a share of its memory. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempDisposableSync, rmdirSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { defaultMemoryBytes, driveBytesOf } from '../../../node/config/host/memory.ts';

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

function budgetGib(hostGib: number, terabytes: number): number {
  return defaultMemoryBytes(hostGib * GIB, terabytes * 1e12) / GIB;
}
