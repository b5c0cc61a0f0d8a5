/** How much of the disk each drive of a local cluster may use. */
import assert from 'node:assert/strict';
import { statfsSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { shareDisk } from '../../../../operator/local/pods/disk.ts';

const folder = path.join(os.tmpdir(), 'openlake-none', 'yet');

test('drives share what is free, and leave some of it', () => {
  const { bsize, blocks, bavail } = statfsSync(os.tmpdir());
  const share = shareDisk(
    folder,
    ['a', 'b', 'c', 'd'].map((name) => path.join(folder, name)),
  );
  assert.ok(share !== undefined);
  const { driveBytes, note } = share;
  // Other programs write to this disk meanwhile.
  assert.ok(4 * driveBytes < 1.1 * (bavail * bsize - (blocks * bsize) / 20) && driveBytes % 2 ** 20 === 0);
  assert.match(note, /^of \d+\.\d GB of free disk space, 4 drives may use \d+\.\d GB and preallocate \d+\.\d GB$/);
});

test('drives on other disks take no share', () => {
  assert.equal(shareDisk(folder, ['/proc']), undefined);
});

test('a disk with too little room is refused with both numbers', () => {
  assert.throws(
    () =>
      shareDisk(
        folder,
        Array.from({ length: 100_000 }, () => folder),
      ),
    /has \d+\.\d GB free: expected at least \d+\.\d GB for 100000 drives/,
  );
});
