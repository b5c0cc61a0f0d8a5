/**
 * Installs Lightning and Accelerate into a cached folder, for the interpreter of python-package.mjs.
 * Plain JavaScript, because the machine's own Node may be as old as 20.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../../operator/local/prepare.mjs';
import { cachedFolder } from './cache.mjs';
import { pythonFolder } from './python-clients.mjs';
import { packagePython } from './python-package.mjs';

/** With what they import and the interpreter lacks. pip must not resolve dependencies, because it would add PyTorch for CUDA. */
const FRAMEWORKS = ['accelerate==1.16.0', 'lightning==2.6.6', 'lightning-utilities==0.15.3', 'psutil==7.2.2', 'torchmetrics==1.9.0'];

/** For PYTHONPATH. */
export const frameworksFolder = cachedFolder('frameworks', [packagePython, ...FRAMEWORKS].join(' '));

if (process.argv[1] === fileURLToPath(import.meta.url) && !existsSync(join(frameworksFolder, 'ready'))) {
  console.log(`provision: ${FRAMEWORKS.join(', ')}: the tests of the datasets`);
  rmSync(frameworksFolder, { recursive: true, force: true });
  const install = ['--python', packagePython, '--disable-pip-version-check', 'install', '--quiet', '--no-deps'];
  run(join(pythonFolder, 'bin', 'pip'), [...install, '--target', frameworksFolder, ...FRAMEWORKS]);
  writeFileSync(join(frameworksFolder, 'ready'), '');
}
