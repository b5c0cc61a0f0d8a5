/** A program from conda-forge, in the cache outside the repository. Plain JavaScript, because the machine's own Node may be as old as 20. */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cachedFolder } from './cache.mjs';
import { runIn } from './go-program.mjs';

/**
 * @param {string} name Of the package and its command.
 * @param {string} version
 * @param {string} purpose
 */
export function condaProgram(name, version, purpose) {
  const pinned = `${name}=${version}`;
  const folder = cachedFolder(name, pinned);
  const install = () => {
    if (existsSync(join(folder, 'ready'))) return;
    console.log(`provision: ${pinned}: ${purpose}`);
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    runIn(folder, 'micromamba', 'create', '--yes', '--quiet', '--prefix', folder, '--channel', 'conda-forge', pinned);
    writeFileSync(join(folder, 'ready'), '');
  };
  return { path: join(folder, 'bin', name), install };
}
