/** The Python client over verbs, with Soft-RoCE in a virtual machine and the stand-in for the CUDA driver. */
import assert from 'node:assert/strict';
import { readdirSync, realpathSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { run, scratchFolder } from '../../drive/torture.ts';
import { clientOf } from '../../node/engine/node-process.ts';
import { packageFolder, packagePython } from '../../provision/python-package.mjs';
import { bootRdmaMachine } from './machine.ts';

const STAND_IN = path.join(import.meta.dirname, '../../../native/python/tests/cuda_stand_in.c');
const BOTOCORE = ['botocore', 'dateutil', 'jmespath', 'urllib3', 'six.py'];
const sysconfig = (name: string): string => run(packagePython, '-c', `import sysconfig; print(sysconfig.get_path('${name}'))`).trim();

test('the check moves bytes by verbs to host memory and to each GPU', async (context) => {
  const scratch = scratchFolder();
  context.after(() => scratch.remove());
  const driver = path.join(scratch.folder, 'libcuda.so.1');
  run('cc', '-O1', '-shared', '-fPIC', '-pthread', '-o', driver, STAND_IN);
  const [python, standard, installed] = [realpathSync(packagePython), sysconfig('stdlib'), sysconfig('purelib')];
  const entries = (folder: string): string[] => readdirSync(folder).map((name) => path.join(folder, name));
  const modules = entries(standard).filter((entry) => !/^(site-packages|test|config-.*)$/.test(path.basename(entry)));
  const linked = [python, ...entries(path.join(standard, 'lib-dynload'))];
  const libraries = new Set(linked.flatMap((file) => run('ldd', file).match(/\/\S+/g) ?? []));
  await using machine = await bootRdmaMachine(scratch.folder, [], {
    files: [python, ...modules, packageFolder, driver, ...libraries, ...BOTOCORE.map((name) => path.join(installed, name))],
    start: '/bin/busybox cat /dev/ttyS1 | /bin/busybox sh > /dev/ttyS1 2>&1 &',
  });
  const { config } = machine;
  await clientOf(config).send(new CreateBucketCommand({ Bucket: 'bucket' }));
  const environment = {
    PYTHONPATH: `${packageFolder}:${installed}`,
    LD_LIBRARY_PATH: scratch.folder,
    AWS_ENDPOINT_URL: `http://${config.listen.s3.replace(/^.*:/, '10.0.2.15:')}`,
    AWS_ACCESS_KEY_ID: config.credentials[0]?.access_key,
    AWS_SECRET_ACCESS_KEY: config.credentials[0]?.secret_key,
    AWS_REGION: config.cluster.region,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  for (const [name, value] of Object.entries(environment)) machine.send(`export ${name}='${value}'`);
  machine.send(`${python} -m openlake check s3://bucket --transport verbs --rdma-device rxa --size-mib 2; echo "exit $?"`);
  const [output] = await machine.printed(/^.*exit \d+/s);
  assert.match(output, /exit 0$/);
  assert.match(output, /verbs host +ok: read/);
  assert.match(output, /verbs cuda:0 +ok: .* rxa and peer memory/);
  assert.match(output, /verbs cuda:4 +ok: .* rxa and pinned host memory/);
  assert.doesNotMatch(output, /violates/);
});
