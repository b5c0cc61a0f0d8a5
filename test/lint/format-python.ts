/** Formats the Python files that .ruff.toml does not exclude, with the version of ruff that the tests check them with. */
import { join } from 'node:path';
import { run } from '../../operator/local/prepare.mjs';
import { root } from '../architecture/sources.ts';
import { pythonEnvironment, RUFF } from '../provision/python-clients.mjs';

run(join(pythonEnvironment([RUFF]), 'bin/ruff'), ['format', '--no-cache', root]);
