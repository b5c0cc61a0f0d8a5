/** Builds the recent releases from the repository's history, for the test of a rolling upgrade; with `older`, those before them. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cache } from './cache.mjs';

export const PREVIOUS_RELEASE = '9ace3e1b';
export const RELEASE_0_4 = 'e84c7ed1';
/** Nodes of these releases have linked buckets. */
export const RECENT_RELEASES = [RELEASE_0_4, PREVIOUS_RELEASE];
export const OLDER_RELEASES = ['54ac2d92', '8ff2a777', 'b19badb2'];

/** These nodes serve little load, so compiling them would take longer than their tests. */
const UNOPTIMIZED = { CARGO_PROFILE_QUICK_OPT_LEVEL: '0', CARGO_PROFILE_QUICK_CODEGEN_UNITS: '16' };

/** @param {string} commit */
export function releaseFolder(commit) {
  return join(cache, `release-${commit}`);
}

/** @param {string} commit */
function build(commit) {
  const folder = releaseFolder(commit);
  console.log(`provision: release ${commit}: older nodes for a rolling upgrade`);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const archive = join(folder, 'source.tar');
  execFileSync('git', ['archive', '--output', archive, commit], { cwd: join(fileURLToPath(import.meta.url), '../../..') });
  // The shared target folder belongs to the current sources.
  const options = {
    cwd: folder,
    stdio: 'inherit',
    env: { ...process.env, ...UNOPTIMIZED, CARGO_TARGET_DIR: join(folder, 'native/target') },
  };
  execFileSync('tar', ['-xf', archive], options);
  execFileSync('npm', ['ci', '--omit=dev', '--ignore-scripts'], options);
  execFileSync(process.execPath, ['native/build.mjs', '--quick'], options);
  rmSync(options.env.CARGO_TARGET_DIR, { recursive: true });
  writeFileSync(join(folder, 'ready'), '');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const commits = process.argv[2] === 'older' ? OLDER_RELEASES : RECENT_RELEASES;
  for (const commit of commits) if (!existsSync(join(releaseFolder(commit), 'ready'))) build(commit);
}
