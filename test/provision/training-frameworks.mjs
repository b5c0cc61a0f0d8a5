/**
 * Installs the libraries that the integrations are tested with, such as Lightning, PEFT and s3fs, into a cached folder, for the
 * interpreter of python-package.mjs.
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
  'datasets==5.3.0',
  'dill==0.4.1',
  'multiprocess==0.70.19',
  'pandas==3.1.2',
  'pyarrow==27.0.0',
  'requests==2.34.2',
  'charset-normalizer==3.5.3',
  'certifi==2026.10.19.post1',
  'xxhash==4.1.0',
  'peft==0.22.0',
  'duckdb==2.0.1',
  's3fs==2027.1.0',
  'aiobotocore==4.0.0',
  'aiohappyeyeballs==2.7.1',
  'aiohttp==3.14.5',
  'aioitertools==0.13.0',
  'aiosignal==1.4.0',
  'attrs==26.2.0',
  'frozenlist==1.8.0',
  'multidict==7.3.0',
  'propcache==0.5.4',
  'wrapt==2.5.2',
  'yarl==1.25.1',
  'universal-pathlib==0.3.11',
  'pathlib-abc==0.5.2',
  'tensorboard==2.22.0',
  'absl-py==2.5.1',
  'protobuf==7.37.1',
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
