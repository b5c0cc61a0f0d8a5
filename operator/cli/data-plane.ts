/**
 * Finds the data plane of an installed package.
 *
 * The package includes a binary for the platform on which it was packed. If that does not load or is missing (installed from a Git URL),
 * the data plane is compiled once from the packaged sources into the user's cache, because node_modules may be read-only.
 *
 *     $XDG_CACHE_HOME/openlake/PLATFORM-SOURCES.node    named by the hash of its sources
 *     $XDG_CACHE_HOME/openlake/target                   cargo's files, so that the next version compiles faster
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { installationRoot, isPackage, ownDataPlane } from '../../node/runtime/installation.ts';
import { LocalError } from '../local/local-error.ts';

const sources = path.join(installationRoot, 'native');

/**
 * Sets OPENLAKE_DATA_PLANE to a binary that runs on this machine. Compiling takes minutes, so `check` runs first and rejects what would
 * fail afterwards. Throws LocalError.
 */
export async function provideDataPlane(check?: () => Promise<unknown>): Promise<void> {
  if (!isPackage || process.env['OPENLAKE_DATA_PLANE'] !== undefined) return;
  const cache = path.join(process.env['XDG_CACHE_HOME'] || path.join(homedir(), '.cache'), 'openlake');
  const compiled = path.join(cache, `${path.basename(ownDataPlane, '.node')}-${hashSources()}.node`);
  if (!existsSync(compiled)) {
    const obstacle = tryToLoad(ownDataPlane);
    if (obstacle === undefined) return;
    await check?.();
    process.stderr.write(`openlake: ${obstacle}; compiling it once for this machine into ${cache}\n`);
    compile(compiled, cache);
  }
  process.env['OPENLAKE_DATA_PLANE'] = compiled;
}

/** Why a data plane cannot be used here; undefined if it can. Loading it verifies that CPU, C library and Node are compatible. */
function tryToLoad(file: string): string | undefined {
  if (!existsSync(file)) return 'This package has no data plane for this platform';
  // In a process of its own, as it may crash.
  const tried = spawnSync(process.execPath, ['-e', 'process.dlopen({ exports: {} }, process.argv[1])', file], { encoding: 'utf8' });
  if (tried.status === 0) return undefined;
  return `The data plane of this package does not load here (${/^Error: (.*)/m.exec(tried.stderr)?.[1] ?? `it exits with ${tried.signal ?? tried.status}`})`;
}

function compile(file: string, cache: string): void {
  try {
    mkdirSync(cache, { recursive: true });
  } catch (error) {
    throw new LocalError(
      `Cannot create ${cache} to compile the data plane: ${(error as Error).message}. Set XDG_CACHE_HOME to a writable directory`,
    );
  }
  const built = spawnSync(process.execPath, [path.join(sources, 'build.mjs'), '--output', file], {
    stdio: 'inherit',
    env: { ...process.env, CARGO_TARGET_DIR: process.env['CARGO_TARGET_DIR'] ?? path.join(cache, 'target') },
  });
  if (built.status !== 0) throw new LocalError('The data plane could not be compiled for this machine; see the errors above');
}

function hashSources(): string {
  const hash = createHash('sha256');
  for (const file of filesBelow(sources).toSorted()) hash.update(`${path.relative(sources, file)}\0`).update(readFileSync(file));
  return hash.digest('hex').slice(0, 12);
}

function filesBelow(folder: string): string[] {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  return entries.filter((entry) => !entry.isDirectory()).map((entry) => path.join(entry.parentPath, entry.name));
}
