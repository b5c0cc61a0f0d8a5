/** Installs the loaders that `npm run bench:loader` compares, in the environment of the client tests. Needs `python` first. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../../operator/local/prepare.mjs';
import { MSC, withTorch } from '../clients/clients.mjs';
import { cachedFolder } from './cache.mjs';
import { makePythonEnvironment, pythonEnvironment, pythonFolder } from './python-clients.mjs';
import { packagePython } from './python-package.mjs';

const LOADERS = [...withTorch, 'obstore==0.12.1'];
/** s3fs pins another botocore, so it has an environment of its own. */
const S3FS = ['s3fs==2027.1.0', 'tqdm'];

export const s3fsPython = join(pythonEnvironment(S3FS), 'bin', 'python');
export const loaderPython = join(pythonEnvironment(LOADERS), 'bin', 'python');

/** For the PYTHONPATH of `packagePython`. The machine's own Python may be one whose asyncio.run slows the Rust client's reads. */
export const mscFolder = cachedFolder('msc', [packagePython, ...MSC].join(' '));

function installMsc() {
  if (existsSync(join(mscFolder, 'ready'))) return;
  console.log(`provision: ${MSC.join(', ')}: the checkpoints that the benchmark compares`);
  rmSync(mscFolder, { recursive: true, force: true });
  const install = ['--python', packagePython, '--disable-pip-version-check', 'install', '--quiet'];
  run(join(pythonFolder, 'bin', 'pip'), [...install, '--target', mscFolder, ...MSC]);
  writeFileSync(join(mscFolder, 'ready'), '');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const packages of [LOADERS, S3FS]) makePythonEnvironment(packages, 'the loaders that the benchmark compares');
  installMsc();
}
