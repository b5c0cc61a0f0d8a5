/**
 * Installs HashiCorp Vault from conda-forge in the cache outside the repository, for the SSE-KMS tests.
 * Plain JavaScript, because the machine's own Node may be as old as 20.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cachedFolder } from './cache.mjs';
import { runIn } from './go-program.mjs';

const VAULT = 'vault=1.21.4';
const folder = cachedFolder('vault', VAULT);

/** Where `vault` lies once this program ran. Where there is no micromamba, it does not, and its tests say so. */
export const vaultPath = join(folder, 'bin', 'vault');

if (process.argv[1] === fileURLToPath(import.meta.url) && !existsSync(join(folder, 'ready'))) {
  if (spawnSync('micromamba', ['--version']).status === 0) {
    console.log(`provision: ${VAULT}: SSE-KMS`);
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    runIn(folder, 'micromamba', 'create', '--yes', '--quiet', '--prefix', folder, '--channel', 'conda-forge', VAULT);
    writeFileSync(join(folder, 'ready'), '');
  } else console.log('provision: skipping Vault, micromamba is missing: SSE-KMS is tested without it');
}
