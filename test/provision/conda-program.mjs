/** A program from conda-forge, in the cache outside the repository. */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cachedFolder } from './cache.mjs';
import { runIn } from './go-program.mjs';

/**
 * An environment with packages from conda-forge.
 * @param {string} kind
 * @param {readonly string[]} packages With their versions.
 * @param {{ purpose: string, options?: readonly string[] }} how `options` are micromamba's.
 */
export function condaEnvironment(kind, packages, { purpose, options = [] }) {
  const folder = cachedFolder(kind, packages.join(' '));
  const isInstalled = () => existsSync(join(folder, 'ready'));
  const install = () => {
    if (isInstalled()) return;
    console.log(`provision: ${packages.join(', ')}: ${purpose}`);
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    runIn(folder, 'micromamba', 'create', '--yes', '--quiet', ...options, '--prefix', folder, '--channel', 'conda-forge', ...packages);
    writeFileSync(join(folder, 'ready'), '');
  };
  return { bin: join(folder, 'bin'), isInstalled, install };
}

/**
 * @param {string} name Of the package and its command.
 * @param {string} version
 * @param {string} purpose
 */
export function condaProgram(name, version, purpose) {
  const { bin, install } = condaEnvironment(name, [`${name}=${version}`], { purpose });
  return { path: join(bin, name), install };
}
