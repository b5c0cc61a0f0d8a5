/**
 * Builds the wheel of native/python, and unpacks it for its tests. The tools and PyTorch are in a cached environment that all checkouts
 * share, so the package itself goes to a folder of this checkout. While the extension's inputs are unchanged, only the Python files are
 * copied there.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { hashWithDependencies } from '../../native/content-freshness.mjs';
import { run } from '../../operator/local/prepare.mjs';
import { cachedFolder } from './cache.mjs';
import { runIn } from './go-program.mjs';
import { isCompiledFrom, noteInputs, replaceSources } from './installed-package.mjs';
import { BOTO3, pythonFolder } from './python-clients.mjs';

const root = fileURLToPath(new URL('../../', import.meta.url));

/** The newest on conda-forge. PyPI has only the CUDA build for Linux, which takes 6 GB. */
const TORCH = ['python=3.13', 'pytorch-cpu=2.14.1', 'numpy'];
const TOOLS = ['maturin==1.17.3', 'pytest==9.2.0', 'mypy==2.5.0', 'botocore-stubs==1.43.126', 'types-tqdm'];
/** Without its pin, fsspec would be the older release that conda-forge installs with PyTorch. */
const LIBRARIES = [BOTO3, 'tqdm', 'fsspec==2027.1.0', 'safetensors==0.8.0', 'transformers==5.27.1'];

const environment = cachedFolder('conda', [...TORCH, ...TOOLS, ...LIBRARIES].join(' '));
const pip = join(pythonFolder, 'bin', 'pip');

/** The interpreter that has everything but the package. */
export const packagePython = join(environment, 'bin', 'python');

/** For PYTHONPATH. */
export const packageFolder = join(root, '.test-results', 'python');

function makeEnvironment() {
  console.log(`provision: ${[...TORCH, ...TOOLS, ...LIBRARIES].join(', ')}: the tests of the Python package`);
  rmSync(environment, { recursive: true, force: true });
  mkdirSync(environment, { recursive: true });
  runIn(environment, 'micromamba', 'create', '--yes', '--quiet', '--prefix', environment, '--channel', 'conda-forge', ...TORCH);
  run(pip, ['--python', packagePython, '--disable-pip-version-check', 'install', '--quiet', ...TOOLS, ...LIBRARIES]);
  writeFileSync(join(environment, 'ready'), '');
}

/** The crates' files include pyproject.toml, and the name of the environment stands for maturin's version. */
function extensionInputs() {
  const compiler = spawnSync('rustc', ['-vV'], { cwd: join(root, 'native'), encoding: 'utf8' }).stdout;
  const settings = Object.entries(process.env).filter(([name]) => /RUSTFLAGS$|^CARGO_PROFILE_RELEASE_/.test(name));
  return JSON.stringify({ crates: hashWithDependencies('python'), compiler, settings: settings, environment });
}

function installWheel() {
  rmSync(packageFolder, { recursive: true, force: true });
  const wheels = join(packageFolder, 'wheels');
  const build = ['build', '--release', '--locked', '--manifest-path', join(root, 'native', 'python', 'Cargo.toml'), '--out', wheels];
  run(packagePython, ['-m', 'maturin', ...build, '--interpreter', packagePython, '--compatibility', 'linux']);
  const install = ['install', '--quiet', '--disable-pip-version-check', '--no-index', '--no-deps', '--target', packageFolder];
  run(pip, [...install, ...readdirSync(wheels).map((name) => join(wheels, name))]);
}

function installPackage() {
  const inputs = extensionInputs();
  if (isCompiledFrom(packageFolder, inputs)) {
    replaceSources(join(packageFolder, 'openlake'), join(root, 'native', 'python', 'python', 'openlake'));
    return;
  }
  installWheel();
  // A file that was edited during the build may or may not be in the extension.
  if (inputs === extensionInputs()) noteInputs(packageFolder, inputs);
}

const isMain = process.argv[1] === fileURLToPath(import.meta.url);
if (isMain && !existsSync(join(environment, 'ready'))) makeEnvironment();
if (isMain && process.argv[2] !== 'environment') installPackage();
