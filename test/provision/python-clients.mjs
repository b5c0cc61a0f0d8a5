/**
 * Installs the AWS CLI and boto3 into a cached Python virtual environment outside the repository, once per list of versions.
 * Plain JavaScript, because the machine's own Node may be as old as 20.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../../operator/local/prepare.mjs';
import { cachedFolder } from './cache.mjs';

/** At versions that have today's defaults (checksums in trailers). */
export const AWS_CLI = 'awscli==1.46.2';
export const BOTO3 = 'boto3==1.44.5';

/** It also runs under newer interpreters than the machine's, which Debian's pip cannot. */
const PIP = 'pip==25.3';

/** The linter of Python. */
export const RUFF = 'ruff==0.17.8';

/**
 * Folder of the environment that holds just these packages, in whatever order they are named; its bin/ has `python`.
 * @param {readonly string[]} packages
 */
export function pythonEnvironment(packages) {
  return cachedFolder('python', packages.toSorted().join(' '));
}

/** The environment that most tests use; its bin/ has `aws` too. */
export const pythonFolder = pythonEnvironment([AWS_CLI, BOTO3]);

/**
 * Makes an environment, unless it is there. Only the first has pip, which installs into the others too.
 * @param {readonly string[]} packages
 * @param {string} why
 */
export function makePythonEnvironment(packages, why) {
  const folder = pythonEnvironment(packages);
  if (existsSync(join(folder, 'ready'))) return;
  console.log(`provision: Python environment with ${packages.join(', ')}: ${why}`);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const words = ['-m', 'venv', ...(folder === pythonFolder ? [] : ['--without-pip']), folder];
  const made = spawnSync('python3', words, { encoding: 'utf8' });
  if (made.status !== 0) {
    // Debian's python3 comes without it.
    run('sh', ['-c', 'apt-get update -qq && apt-get install -y -qq python3-venv']);
    run('python3', words);
  }
  const pip = ['--python', join(folder, 'bin', 'python'), '--disable-pip-version-check'];
  run(join(pythonFolder, 'bin', 'pip'), [...pip, 'install', '--quiet', ...packages, ...(folder === pythonFolder ? [PIP] : [])]);
  writeFileSync(join(folder, 'ready'), '');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  makePythonEnvironment([AWS_CLI, BOTO3], 'real S3 clients for the end-to-end tests');
  makePythonEnvironment([RUFF], 'the Python linter');
}
