/** `openlake` as the image of storage nodes has it: a link on the path to node/cli/openlake.ts. */
import assert from 'node:assert/strict';
import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import { accessSync, constants, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryFolder } from '../engine/node-process.ts';

const program = join(import.meta.dirname, '../../../node/cli/openlake.ts');

test('a command that a node names in its log works as printed where only the storage node is', () => {
  using folder = temporaryFolder();
  const link = join(folder.path, 'openlake');
  symlinkSync(program, link);
  accessSync(link, constants.X_OK);
  const openlake = (...words: readonly string[]): SpawnSyncReturns<string> =>
    spawnSync(process.execPath, [link, ...words], { encoding: 'utf8' });
  const identified = openlake('drive', 'identify', folder.path);
  assert.equal(identified.stdout, `${folder.path} is blank\n`, identified.stderr);
  assert.match(openlake('bench', '--help').stdout, /^Usage: openlake bench OPERATION/);
  const unknown = openlake('up');
  assert.equal(unknown.status, 2);
  assert.match(unknown.stderr, /the command is 'up': in a storage node expected one of bench, bucket, drive, fabric/);
});
