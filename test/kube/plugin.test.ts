/** kubectl finds the plugin on the PATH, where npm installs it, and passes the arguments on. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { runProgram } from '../cluster/cluster.ts';
import { startFakeKube } from '../operator/fake-kube/fake-kube.ts';
import { createResource } from '../operator/main/running-operator.ts';
import { toolPath } from '../provision/kubernetes.mjs';
import { root } from './helm.ts';

const folder = mkdtempSync(join(tmpdir(), 'openlake-plugin-'));
after(() => rmSync(folder, { recursive: true, force: true }));

test('kubectl openlake runs the command', async () => {
  await using kube = await startFakeKube();
  createResource(kube);
  symlinkSync(join(root, 'operator/cli/kubectl-openlake.mjs'), join(folder, 'kubectl-openlake'));
  writeFileSync(join(folder, 'kubeconfig'), kube.config.exportConfig());
  const env = {
    PATH: [folder, dirname(process.execPath), process.env['PATH']].join(delimiter),
    KUBECONFIG: join(folder, 'kubeconfig'),
  };
  const status = await runProgram(toolPath('kubectl'), { args: ['openlake', 'status', '-n', 'ns', 'sample'], env });
  assert.deepEqual([status.code, status.stdout], [1, 'cluster ns/sample: not reconciled by an operator yet\n'], status.stderr);
});
