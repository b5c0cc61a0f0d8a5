/**
 * Finds the data plane of an installed package.
 *
 * The package brings one for the platform on which it was packed. If that does not load, or there is none (installed from a git address),
 * it is compiled once from the sources in the package, into the user's cache, as node_modules may be read-only.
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
 * Sets the variable by which processes find a data plane that runs on this machine. Compiling takes minutes, so `check` runs before, to
 * refuse what would fail afterwards. Throws LocalError.
 */
export async function provideDataPlane(check?: () => Promise<unknown>): Promise<void> {
  if (!isPackage || process.env['OPENLAKE_DATA_PLANE'] !== undefined) return;
  const cache = path.join(process.env['XDG_CACHE_HOME'] || path.join(homedir(), '.cache'), 'openlake');
  const compiled = path.join(cache, `${path.basename(ownDataPlane, '.node')}-${hashSources()}.node`);
  if (!existsSync(compiled)) {
    const obstacle = tryToLoad(ownDataPlane);
    if (obstacle === undefined) return;
    await check?.();
    process.stderr.write(`openlake: ${obstacle}, so it is compiled for this machine, once, into ${cache}\n`);
    compile(compiled, cache);
  }
  process.env['OPENLAKE_DATA_PLANE'] = compiled;
}

/** Why a data plane can't be used on this machine; undefined if it can. Loading it shows whether processor, C library and Node fit. */
function tryToLoad(file: string): string | undefined {
  if (!existsSync(file)) return 'This package has no data plane for this platform';
  // In a process of its own, as it may crash.
  const tried = spawnSync(process.execPath, ['-e', 'process.dlopen({ exports: {} }, process.argv[1])', file], { encoding: 'utf8' });
  if (tried.status === 0) return undefined;
  return `The data plane of this package does not load here (${/^Error: (.*)/m.exec(tried.stderr)?.[1] ?? `it ends with ${tried.signal ?? tried.status}`})`;
}

function compile(file: string, cache: string): void {
  try {
    mkdirSync(cache, { recursive: true });
  } catch (error) {
    throw new LocalError(
      `The data plane has to be compiled for this machine, and ${cache} cannot be made for it: ${(error as Error).message}. XDG_CACHE_HOME names another place`,
    );
  }
  const built = spawnSync(process.execPath, [path.join(sources, 'build.mjs'), '--output', file], {
    stdio: 'inherit',
    env: { ...process.env, CARGO_TARGET_DIR: process.env['CARGO_TARGET_DIR'] ?? path.join(cache, 'target') },
  });
  if (built.status !== 0) throw new LocalError('The data plane could not be compiled for this machine; the lines above say why');
}

function hashSources(): string {
  const hash = createHash('sha256');
  for (const file of filesBelow(sources).toSorted()) hash.update(`${path.relative(sources, file)}\0`).update(readFileSync(file));
  return hash.digest('hex').slice(0, 12);
}

/** The first releases of Node 20 can't list folders recursively. */
function filesBelow(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const file = path.join(folder, entry.name);
    return entry.isDirectory() ? filesBelow(file) : [file];
  });
}
