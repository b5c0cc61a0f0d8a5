/** Installs the linter of GitHub workflows. */
import { fileURLToPath } from 'node:url';
import { condaProgram } from './conda-program.mjs';

export const actionlint = condaProgram('actionlint', '1.7.12', 'the linter of the workflows');

if (process.argv[1] === fileURLToPath(import.meta.url)) actionlint.install();
