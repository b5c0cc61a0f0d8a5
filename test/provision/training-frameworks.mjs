/**
 * Installs Lightning, Accelerate, torchdata, pandas and Hugging Face datasets into a cached folder, for the interpreter of python-package.mjs.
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
const FRAMEWORKS = [
  'accelerate==1.16.0',
  'lightning==2.6.6',
  'lightning-utilities==0.15.3',
  'psutil==7.2.2',
  'torchmetrics==1.9.0',
  'torchdata==0.11.0',
  'datasets==5.2.0',
  'dill==0.4.1',
  'multiprocess==0.70.19',
  'pandas==3.1.2',
  'pyarrow==27.0.0',
  'requests==2.34.2',
  'charset-normalizer==3.5.3',
  'certifi==2026.10.19.post1',
  'xxhash==4.1.0',
];

/** For PYTHONPATH. dill takes packages in a folder of another name for the user's own, and fails to pickle them by value. */
export const frameworksFolder = join(cachedFolder('frameworks', [packagePython, ...FRAMEWORKS].join(' ')), 'site-packages');

if (process.argv[1] === fileURLToPath(import.meta.url) && !existsSync(join(frameworksFolder, 'ready'))) {
  console.log(`provision: ${FRAMEWORKS.join(', ')}: the tests of the integrations`);
  rmSync(frameworksFolder, { recursive: true, force: true });
  const install = ['--python', packagePython, '--disable-pip-version-check', 'install', '--quiet', '--no-deps'];
  run(join(pythonFolder, 'bin', 'pip'), [...install, '--target', frameworksFolder, ...FRAMEWORKS]);
  writeFileSync(join(frameworksFolder, 'ready'), '');
}
