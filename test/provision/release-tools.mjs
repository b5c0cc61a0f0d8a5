/**
 * What the tests of a release need: a registry, a validator and scanners of SBOMs, and the parts of a machine with the oldest supported
 * glibc, Node.js and Python.
 */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cachedFolder } from './cache.mjs';
import { condaEnvironment } from './conda-program.mjs';
import { runIn } from './go-program.mjs';
import { unpackDebianPackages } from './node-tools.mjs';
import { makePythonEnvironment, pythonEnvironment } from './python-clients.mjs';

const registryFolder = cachedFolder('registry', 'docker-registry');
export const registryProgram = join(registryFolder, 'usr/bin/docker-registry');

const VALIDATOR = ['cyclonedx-python-lib[json-validation]==11.14.0'];
export const validatorPython = join(pythonEnvironment(VALIDATOR), 'bin/python');

export const scanners = condaEnvironment('scanners', ['trivy=0.70.0', 'syft=1.44.0'], { purpose: 'they read the SBOM' });

const OLD_LINUX = ['sysroot_linux-64=2.28', 'nodejs=26', 'python=3.10', 'pip', 'botocore', 'tqdm', 'bash', 'coreutils'];
/** A conda environment without compilers. Its programs run on any glibc. */
export const oldLinux = cachedFolder('conda', OLD_LINUX.join(' '));

/** Installing the package would start a registry on all addresses of this machine. */
export function installRegistry() {
  unpackDebianPackages(registryFolder, ['docker-registry'], 'a registry to push a release to');
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  installRegistry();
  makePythonEnvironment(VALIDATOR, 'validates the SBOM');
  scanners.install();
  if (!existsSync(join(oldLinux, 'ready'))) {
    console.log(`provision: ${OLD_LINUX.join(', ')}: an old machine to install a release on`);
    rmSync(oldLinux, { recursive: true, force: true });
    mkdirSync(oldLinux, { recursive: true });
    runIn(oldLinux, 'micromamba', 'create', '--yes', '--quiet', '--prefix', oldLinux, '--channel', 'conda-forge', ...OLD_LINUX);
    writeFileSync(join(oldLinux, 'ready'), '');
  }
}
