/**
 * Installs the Python libraries that test/gpu adds to the interpreter of a GPU machine, and Run:ai Model Streamer, which it compares. None
 * has an extension module, so they work with any version of Python.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../../operator/local/prepare.mjs';
import { withTorch } from '../clients/clients.mjs';
import { cachedFolder } from './cache.mjs';
import { BOTO3, pythonFolder } from './python-clients.mjs';

const LIBRARIES = [BOTO3, 'tqdm', 'humanize'];
const STREAMER = withTorch.filter((name) => name.startsWith('runai-'));

/** For PYTHONPATH. */
export const librariesFolder = cachedFolder('gpu-libraries', LIBRARIES.join(' '));
export const streamerFolder = cachedFolder('streamer', STREAMER.join(' '));

/**
 * @param {string} folder
 * @param {readonly string[]} packages
 * @param {readonly string[]} options
 */
function install(folder, packages, options) {
  if (existsSync(join(folder, 'ready'))) return;
  console.log(`provision: ${packages.join(', ')}: the tests and the benchmark for GPUs`);
  rmSync(folder, { recursive: true, force: true });
  // The oldest Python that the package supports.
  const portable = ['--python-version', '3.10', '--only-binary', ':all:', '--no-compile'];
  const words = ['--disable-pip-version-check', 'install', '--quiet', ...portable, ...options, '--target', folder, ...packages];
  run(join(pythonFolder, 'bin', 'pip'), words);
  writeFileSync(join(folder, 'ready'), '');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  install(librariesFolder, LIBRARIES, []);
  // pip must not resolve its dependencies, because it would add PyTorch for CUDA.
  install(streamerFolder, STREAMER, ['--no-deps']);
}
