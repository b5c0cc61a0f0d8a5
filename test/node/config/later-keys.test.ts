/** Keys of a newer operator: known ones count, the others are named, and nothing of it keeps a node from starting. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, test } from 'node:test';
import { SHARED_FILE } from '../../../node/config/file.ts';
import { configHash } from '../../../node/config/hash.ts';
import { hashOfLaterKeys, LATER_FILE } from '../../../node/config/later-keys.ts';
import { loadConfigFile } from '../../../node/config/load.ts';
import { renderNodeConfig, renderOwnPart, renderSharedPart } from '../../../node/config/render.ts';
import { scratchFolder } from '../scratch-folder.ts';
import { sampleConfig } from './sample-config.ts';

const folder = scratchFolder('openlake-later-');
const file = join(folder, 'a.toml');
const config = sampleConfig();

beforeEach(() => {
  writeFileSync(file, renderOwnPart(config));
  writeFileSync(join(folder, SHARED_FILE), renderSharedPart(config));
});

function loadWith(later: string): ReturnType<typeof loadConfigFile> {
  writeFileSync(join(folder, LATER_FILE), later);
  return loadConfigFile(file);
}

test('keys that this release knows are put over the others, and those that it does not know are named', () => {
  const text = '[log]\nlevel = "debug"\ncolour = "red"\n\n[limits]\nhead_timeout_ms = "soon"\n\n[users]\nbackend = "file"\n';
  const loaded = loadWith(text);
  assert.deepEqual(loaded.config, { ...config, log: { level: 'debug' } });
  assert.deepEqual(loaded.later, {
    hash: hashOfLaterKeys(text),
    ownHash: configHash(config),
    ignored: ['log.colour', 'limits.head_timeout_ms', 'users'],
  });
});

test('later keys that break a rule of the whole are left out, all of them', () => {
  const loaded = loadWith('[node]\nid = 4000000\n\n[log]\nlevel = "debug"\n');
  assert.deepEqual(loaded.config, config);
  assert.deepEqual(loaded.later?.ignored, ['node', 'log']);
});

test('a file that includes nothing has no later keys beside it', () => {
  writeFileSync(file, renderNodeConfig(config));
  assert.deepEqual(loadWith('[log]\nlevel = "debug"\n'), { kind: 'ok', config });
});
