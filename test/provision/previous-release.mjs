/** Builds the release from which a rolling upgrade starts, out of the repository's history. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cache } from './cache.mjs';

export const PREVIOUS_RELEASE = '9a85f234';
export const previousFolder = join(cache, `release-${PREVIOUS_RELEASE}`);

function build() {
  console.log(`provision: release ${PREVIOUS_RELEASE}: older nodes for a rolling upgrade`);
  rmSync(previousFolder, { recursive: true, force: true });
  mkdirSync(previousFolder, { recursive: true });
  const archive = join(previousFolder, 'source.tar');
  execFileSync('git', ['archive', '--output', archive, PREVIOUS_RELEASE], { cwd: join(import.meta.dirname, '../..') });
  // The shared target folder belongs to the current sources.
  const target = join(previousFolder, 'native/target');
  /** @type {import('node:child_process').ExecFileSyncOptions} */
  const options = { cwd: previousFolder, stdio: 'inherit', env: { ...process.env, CARGO_TARGET_DIR: target } };
  execFileSync('tar', ['-xf', archive], options);
  execFileSync('npm', ['ci', '--omit=dev', '--ignore-scripts'], options);
  // Without optimization, upgraded nodes would find these slow, and the operator restarts no node while others are slow.
  execFileSync(process.execPath, ['native/build.mjs', '--quick'], options);
  for (const path of [target, archive]) rmSync(path, { recursive: true });
  writeFileSync(join(previousFolder, 'ready'), '');
}

if (import.meta.main && !existsSync(join(previousFolder, 'ready'))) build();
