/** The size of what a move copies, from drives that do not all hold the same. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { spaceOf } from '../../../node/layout/capacity.ts';
import type { DriveReport } from '../../../node/layout/progress.ts';

function liveBytesOf(...drives: readonly Partial<DriveReport>[]): number | undefined {
  const space = { capacityBytes: 1000, usedBytes: 950, liveBytes: 950, recordBytes: 0 };
  const reports = drives.map((drive, slot) => ({ setId: 0, slot, serving: true, fullyRedundant: true, ...space, ...drive }));
  return spaceOf(reports).get(0)?.liveBytes;
}

const redundant = (liveBytes: number): Partial<DriveReport> => ({ fullyRedundant: true, liveBytes });
const healing = (liveBytes: number): Partial<DriveReport> => ({ fullyRedundant: false, liveBytes });

test('separate copies of shared shards on some drives do not count toward a move', () => {
  assert.equal(liveBytesOf(redundant(900), redundant(100), redundant(900), healing(940)), 100);
});

test('a drive that lacks shards does not lower the size of a move', () => {
  assert.equal(liveBytesOf(healing(10), redundant(100), { ...redundant(0), serving: false }), 100);
  assert.equal(liveBytesOf(healing(10), healing(100), healing(60)), 100);
});
