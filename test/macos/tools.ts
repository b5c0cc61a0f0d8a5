/** The release's zig and maturin, in the cache of the tests. Jobs have no network, so the runner first calls `node test/macos/tools.ts`. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { withBuildTools } from '../../helm/release/binaries.ts';
import type { Workspace } from '../../helm/release/workspace.ts';
import { cache } from '../provision/cache.mjs';

export const TARGET = 'aarch64-apple-darwin';

/** The checkout, with an environment in which cargo and maturin compile for macOS, unoptimized. */
export function macosWorkspace(): Workspace {
  const folder = join(cache, 'macos');
  // A path into the checkout would make each other checkout compile everything again.
  const sdk = join(folder, 'sdk');
  cpSync(join(import.meta.dirname, 'sdk'), sdk, { recursive: true });
  const env = {
    ...process.env,
    // Unlike a profile, these leave build scripts and macros as the other jobs compile them.
    RUSTFLAGS: '-Dwarnings -Copt-level=0 -Cdebug-assertions=off -Cstrip=none',
    CFLAGS_aarch64_apple_darwin: '-O0 -g0',
    // cargo-zigbuild and `maturin --zig` would each name their own, and invalidate what the other has compiled.
    CARGO_TARGET_AARCH64_APPLE_DARWIN_LINKER: join(sdk, 'cc.sh'),
    CC_aarch64_apple_darwin: join(sdk, 'cc.sh'),
    AR_aarch64_apple_darwin: 'python-zig ar',
    ZIG_GLOBAL_CACHE_DIR: join(folder, 'zig'),
    // maturin's default. The addon's build must have the same.
    MACOSX_DEPLOYMENT_TARGET: '11.0',
  };
  return withBuildTools({ cache: folder, source: join(import.meta.dirname, '../..'), env, files: '', version: '', revision: '' });
}

if (import.meta.main) macosWorkspace();
