/** Installs the released packages of vLLM, SGLang and LMCache into a cached folder, for the interpreter of python-package.mjs. */
import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../../operator/local/prepare.mjs';
import { cachedFolder } from './cache.mjs';
import { runIn } from './go-program.mjs';
import { pythonFolder } from './python-clients.mjs';
import { packagePython } from './python-package.mjs';

const ENGINES = ['vllm==0.36.0', 'sglang==1.0.2', 'lmcache==0.5.7.post1'];

/** Like the engines, these are installed without dependencies, which would add CUDA and replace PyTorch and NumPy. */
const WITHOUT_DEPENDENCIES = [
  'apache-tvm-ffi==0.1.11',
  'llguidance==1.7.6',
  'llvmlite==0.50.0',
  'meteorjson==3.13.0',
  'nixl==1.6.0',
  'nixl-cu12==1.6.0',
  'numba==0.68.1',
  'sentencepiece==0.2.3',
  'triton==3.9.0',
  'xgrammar==0.2.9',
];

/** What else the tested modules import. */
const LIBRARIES = [
  'aiofile==3.12.3',
  'aiofiles==25.1.0',
  'aiohttp==3.14.5',
  'cachetools==8.0.5',
  'cbor2==6.3.0',
  'cloudpickle==3.1.3',
  'cryptography==51.0.1',
  'msgspec==0.23.0',
  'opentelemetry-sdk==1.40.0',
  'pillow==13.0.0',
  'prometheus_client==0.27.0',
  'psutil==7.2.2',
  'py-cpuinfo==9.0.0',
  'pybase64==1.5.4',
  'pyzmq==27.3.0',
  'requests==2.34.2',
  'sortedcontainers==2.4.0',
  'uvloop==0.24.0',
];

/**
 * SGLang's NIXL backend imports torchvision and never calls it. PyPI's build needs PyTorch for CUDA. conda-forge has none for our versions
 * of Python and PyTorch, but this one loads.
 */
const TORCHVISION = 'torchvision=0.28.0=cpu_py311_h8659422_2';

/** For PYTHONPATH. */
export const enginesFolder = cachedFolder(
  'engines',
  [packagePython, ...ENGINES, ...WITHOUT_DEPENDENCIES, ...LIBRARIES, TORCHVISION].join(' '),
);

function installTorchvision() {
  const prefix = join(enginesFolder, 'conda');
  runIn(
    enginesFolder,
    'micromamba',
    'create',
    '--yes',
    '--quiet',
    '--no-deps',
    '--prefix',
    prefix,
    '--channel',
    'conda-forge',
    TORCHVISION,
  );
  const packages = join(prefix, 'lib', 'python3.11', 'site-packages');
  for (const name of readdirSync(packages)) renameSync(join(packages, name), join(enginesFolder, name));
  rmSync(prefix, { recursive: true });
}

if (process.argv[1] === fileURLToPath(import.meta.url) && !existsSync(join(enginesFolder, 'ready'))) {
  console.log(`provision: ${ENGINES.join(', ')} (2 GB): the tests of the KV cache adapters`);
  rmSync(enginesFolder, { recursive: true, force: true });
  const pip = join(pythonFolder, 'bin', 'pip');
  const install = ['--python', packagePython, '--disable-pip-version-check', 'install', '--quiet', '--no-compile'];
  run(pip, [...install, '--target', enginesFolder, ...LIBRARIES]);
  run(pip, [...install, '--target', enginesFolder, '--no-deps', ...ENGINES, ...WITHOUT_DEPENDENCIES]);
  installTorchvision();
  writeFileSync(join(enginesFolder, 'ready'), '');
}
