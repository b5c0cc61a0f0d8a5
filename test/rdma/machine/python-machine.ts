/** A virtual machine with Soft-RoCE, two storage nodes, the Python package with its tests, and the stand-in for the CUDA driver. */
import { readdirSync, realpathSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { ADDRESS } from '../../drive/node-machine.ts';
import { run } from '../../drive/torture.ts';
import { packageFolder, packagePython } from '../../provision/python-package.mjs';
import { bootRdmaMachine, type RdmaMachine, SHELL } from './machine.ts';
import { twoNodes } from './two-nodes.ts';

const TESTS = path.join(import.meta.dirname, '../../../native/python/tests');
const BOTOCORE = ['botocore', 'dateutil', 'jmespath', 'urllib3'];
const PYTEST = ['pytest', '_pytest', 'pluggy', 'iniconfig', 'packaging', 'pygments', 'py.py'];

const sysconfig = (name: string): string => run(packagePython, '-c', `import sysconfig; print(sysconfig.get_path('${name}'))`).trim();
const entries = (folder: string): string[] => readdirSync(folder).map((name) => path.join(folder, name));

/** Its shell is in the folder of the package's tests, has `$python`, and sets none of libfabric's variables. */
export async function bootPythonMachine(folder: string): Promise<RdmaMachine> {
  const [driver, envFile] = [path.join(folder, 'libcuda.so.1'), path.join(folder, 'env')];
  run(
    'cc',
    '-std=gnu23',
    '-O1',
    '-shared',
    '-fPIC',
    '-pthread',
    '-Wl,-soname,libcuda.so.1',
    '-o',
    driver,
    path.join(TESTS, 'cuda_stand_in.c'),
  );
  const [python, standard, installed] = [realpathSync(packagePython), sysconfig('stdlib'), sysconfig('purelib')];
  const modules = entries(standard).filter((entry) => !/^(site-packages|test|config-.*)$/.test(path.basename(entry)));
  const { config, files, start } = await twoNodes(folder, [ADDRESS, ADDRESS]);
  const environment = {
    AWS_ENDPOINT_URL: `http://${config.listen.s3.replace(/^.*:/, `${ADDRESS}:`)}`,
    AWS_ACCESS_KEY_ID: config.credentials[0]?.access_key,
    AWS_SECRET_ACCESS_KEY: config.credentials[0]?.secret_key,
    AWS_DEFAULT_REGION: config.cluster.region,
    AWS_EC2_METADATA_DISABLED: 'true',
    OPENLAKE_TEST_CLUSTER_ENV: envFile,
    OPENLAKE_TEST_CUDA_FOLDER: folder,
    OPENLAKE_TEST_TRANSPORTS: 'verbs',
    PYTHONPATH: `${packageFolder}:${installed}`,
    python,
  };
  const exports = Object.entries(environment).map(([name, value]) => `export ${name}='${value}'\n`);
  writeFileSync(envFile, exports.join(''));
  const packages = [...BOTOCORE, ...PYTEST].map((name) => path.join(installed, name));
  return await bootRdmaMachine(folder, [], {
    config,
    files: [...files, python, ...modules, ...packages, packageFolder, TESTS, driver, envFile],
    linked: [python, ...entries(path.join(standard, 'lib-dynload'))],
    start: `${start}\n(. ${envFile}; cd ${TESTS}; ${SHELL}) &`,
  });
}
