/**
 * A cargo target directory for tests that all checkouts share, so that a fresh clone compiles only what differs. It is in the cache outside
 * the repository. Its name depends on the compiler and Cargo.lock, and directories unused for a week are deleted.
 *
 * One run at a time holds its lock. A concurrent run falls back to its own native/target.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { lockTarget } from '../../native/build-lock.mjs';
import { trustContent } from '../../native/content-freshness.mjs';
import { cache } from './cache.mjs';

const workspace = fileURLToPath(new URL('../../native/', import.meta.url));
const KEPT_MS = 7 * 24 * 3600 * 1000;
/** Lets the steps of one `npm test` follow each other. */
const LOCK_WAIT_SECONDS = 5;

/** Removes the folders of other compilers and lock files that were not used for a week. */
function prune(kept) {
  for (const name of readdirSync(cache).filter((entry) => entry.startsWith('cargo-') && entry !== kept)) {
    if (Date.now() - statSync(join(cache, name)).mtimeMs > KEPT_MS) rmSync(join(cache, name), { recursive: true, force: true });
  }
}

/**
 * Lets every cargo that this process starts from now on compile into the shared folder, unless CARGO_TARGET_DIR says otherwise already.
 * @returns {Promise<() => void>} to be called after the last cargo
 */
export async function shareCargoTarget() {
  if (process.env.CARGO_TARGET_DIR !== undefined) return () => undefined;
  const compiler = spawnSync('rustc', ['-vV'], { cwd: workspace, encoding: 'utf8' }).stdout ?? '';
  const key = createHash('sha256')
    .update(compiler)
    .update(process.env.RUSTFLAGS ?? '')
    .update(readFileSync(join(workspace, 'Cargo.lock')));
  const name = `cargo-${key.digest('hex').slice(0, 12)}`;
  const folder = join(cache, name);
  const target = join(folder, 'target');
  const unlock = await lockTarget(target, LOCK_WAIT_SECONDS);
  if (typeof unlock === 'string') {
    const problem = unlock === 'busy' ? 'is in use by another run' : 'cannot be locked with flock';
    console.log(`The shared cargo target directory ${problem}: compiling in native/target.`);
    return () => undefined;
  }
  utimesSync(folder, new Date(), new Date());
  prune(name);
  process.env.CARGO_TARGET_DIR = target;
  process.env.OPENLAKE_TARGET_PREPARED = '1';
  const note = trustContent(target);
  return () => {
    note();
    delete process.env.CARGO_TARGET_DIR;
    unlock();
  };
}
