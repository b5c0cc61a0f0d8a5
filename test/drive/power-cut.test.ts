/**
 * A drive on the NVMe device of a virtual machine that repeatedly loses power under load. The drive is then verified on the host, from the
 * device's image.
 *
 * OPENLAKE_POWER_CUTS=100 sets the number of power cuts; OPENLAKE_SEED=n replays the timing of a run.
 */

import assert from 'node:assert/strict';
import { truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { random, seed } from '../support/random.ts';
import { boot, initialFileSystem } from './machine.ts';
import { check, run, scratchFolder, torture } from './torture.ts';

const cuts = Number(process.env['OPENLAKE_POWER_CUTS'] ?? 3);
const DRIVE_BYTES = 192 * 2 ** 20;

test('a drive survives power cuts under load', async (context) => {
  const scratch = scratchFolder();
  context.after(scratch.remove);
  context.diagnostic(`OPENLAKE_SEED=${seed} OPENLAKE_POWER_CUTS=${cuts}`);
  const initial = initialFileSystem(torture, scratch.folder);
  const [image, lines] = [path.join(scratch.folder, 'nvme'), path.join(scratch.folder, 'lines')];
  writeFileSync(image, '');
  truncateSync(image, DRIVE_BYTES);
  const chance = random(seed);
  for (let round = 1; round <= cuts; round++) {
    const machine = boot({ initial, image, lines, run: round });
    try {
      await machine.loaded;
      await new Promise((resolve) => setTimeout(resolve, 300 + chance() * 3_000));
    } finally {
      await machine.cutPower();
    }
    const device = run('losetup', '--find', '--show', '--direct-io=on', image).trim();
    try {
      const report = check(torture, { place: device, lines, linesMayLag: true });
      assert.match(report, /drive Healthy/);
      context.diagnostic(`cut ${round}: ${report}`);
    } finally {
      run('losetup', '--detach', device);
    }
  }
});
