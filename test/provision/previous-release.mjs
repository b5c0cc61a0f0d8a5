/**
 * Builds the previous release from the repository's history, for the test of a rolling upgrade.
 * Plain JavaScript, because the machine's own Node may be as old as 20.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const PREVIOUS_RELEASE = '54ac2d92';

const cache = process.env.OPENLAKE_TEST_CACHE ?? join(homedir(), '.cache', 'openlake-test');
export const previousReleaseFolder = join(cache, `release-${PREVIOUS_RELEASE}`);

function build() {
  const folder = previousReleaseFolder;
  console.log(`provision: release ${PREVIOUS_RELEASE}: older nodes for a rolling upgrade`);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const archive = join(folder, 'source.tar');
  execFileSync('git', ['archive', '--output', archive, PREVIOUS_RELEASE], { cwd: join(fileURLToPath(import.meta.url), '../../..') });
  // The shared target folder belongs to the current sources.
  const options = { cwd: folder, stdio: 'inherit', env: { ...process.env, CARGO_TARGET_DIR: join(folder, 'native/target') } };
  execFileSync('tar', ['-xf', archive], options);
  execFileSync('npm', ['ci', '--omit=dev', '--ignore-scripts'], options);
  execFileSync(process.execPath, ['native/build.mjs', '--quick'], options);
  writeFileSync(join(folder, 'ready'), '');
}

if (process.argv[1] === fileURLToPath(import.meta.url) && !existsSync(join(previousReleaseFolder, 'ready'))) build();
