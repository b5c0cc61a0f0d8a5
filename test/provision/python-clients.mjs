/** Installs the AWS CLI and boto3 into a cached Python virtual environment outside the repository, once per list of versions. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../../operator/local/prepare.mjs';
import { cachedFolder } from './cache.mjs';
import { condaEnvironment } from './conda-program.mjs';

/** At versions that have today's defaults (checksums in trailers). */
export const AWS_CLI = 'awscli==1.46.3';
export const BOTO3 = 'boto3==1.45.15';

/** It also runs under newer interpreters than the machine's, which Debian's pip cannot. */
const PIP = 'pip==26.3.1';

/** The linter of Python. */
export const RUFF = 'ruff==0.17.9';

/** s3dlio has no wheel for a newer Python. */
const pythonOfS3dlio = condaEnvironment('conda', ['python=3.13'], { purpose: 'the interpreter of s3dlio' });

/**
 * Installs the interpreter for these packages, unless the machine's will do, and returns its command.
 * @param {readonly string[]} packages
 */
function provideInterpreter(packages) {
  if (!packages.some((name) => name.startsWith('s3dlio=='))) return 'python3';
  pythonOfS3dlio.install();
  return join(pythonOfS3dlio.bin, 'python3');
}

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
  const interpreter = provideInterpreter(packages);
  const made = spawnSync(interpreter, words, { encoding: 'utf8' });
  if (made.status !== 0) {
    // Debian's python3 comes without it.
    run('sh', ['-c', 'apt-get update -qq && apt-get install -y -qq python3-venv']);
    run(interpreter, words);
  }
  const pip = ['--python', join(folder, 'bin', 'python'), '--disable-pip-version-check'];
  run(join(pythonFolder, 'bin', 'pip'), [...pip, 'install', '--quiet', ...packages, ...(folder === pythonFolder ? [PIP] : [])]);
  writeFileSync(join(folder, 'ready'), '');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  makePythonEnvironment([AWS_CLI, BOTO3], 'real S3 clients for the end-to-end tests');
  makePythonEnvironment([RUFF], 'the Python linter');
}
