/** Installs HashiCorp Vault, for the SSE-KMS tests. */
import { fileURLToPath } from 'node:url';
import { condaProgram } from './conda-program.mjs';

const vault = condaProgram('vault', '2.0.1', 'SSE-KMS');

/** Where `vault` lies once this program ran. Where there is no micromamba, it does not, and its tests say so. */
export const vaultPath = vault.path;

if (process.argv[1] === fileURLToPath(import.meta.url)) vault.install();
