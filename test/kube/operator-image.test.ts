/** The operator's image with a real API server, started as in its pod, with the permissions that the chart gives. */

import assert from 'node:assert/strict';
import { chownSync, copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { reservePort } from '../support/ports.ts';
import { waitUntil } from '../support/wait.ts';
import type { Json } from './api-client.ts';
import { startControlPlane } from './control-plane.ts';
import { helmMust, operatorChart, root } from './helm.ts';
import { mountImage, runBeside, startInImage } from './images.ts';

const USER = 65532;
const CLUSTER = '/apis/openlake.dev/v1alpha1/namespaces/openlake/openlakeclusters/minimal';

/** The error of a timeout shows the log. */
const eventually = <T>(what: string, logFile: string, probe: () => Promise<T | undefined>): Promise<T> =>
  waitUntil(what, probe, () => readFileSync(logFile, 'utf8'));

test('the operator of the image reconciles with the chart’s permissions, read-only and as a non-root user', async () => {
  await using plane = await startControlPlane();
  using image = mountImage('operator');
  const folder = mkdtempSync(join(tmpdir(), 'openlake-operator-image-'));
  try {
    await helmMust(
      'install',
      'openlake-operator',
      operatorChart,
      '--kubeconfig',
      plane.adminKubeconfig,
      '--namespace',
      'openlake',
      '--create-namespace',
    );
    const access = join(folder, 'access');
    mkdirSync(access);
    copyFileSync(await plane.serviceAccountKubeconfig('openlake', 'openlake-operator'), join(access, 'kubeconfig'));
    for (const path of [access, join(access, 'kubeconfig')]) chownSync(path, USER, USER);
    const port = await reservePort();
    const words = ['--kubeconfig', '/etc/access/kubeconfig', '--namespace', 'openlake', '--health-address', `127.0.0.1:${port}`];
    const logFile = join(folder, 'operator.log');
    const operator = startInImage(image, {
      name: 'operator',
      command: [...image.config.Entrypoint, ...words],
      mounts: { [access]: '/etc/access:ro' },
      env: { POD_NAME: 'operator-0', POD_NAMESPACE: 'openlake' },
      logFile,
    });
    try {
      await eventually('the operator to be ready', logFile, async () => {
        assert.equal(operator.ended(), undefined, readFileSync(logFile, 'utf8'));
        const answer = await fetch(`http://127.0.0.1:${port}/readyz`).catch(() => undefined);
        return answer?.ok === true ? true : undefined;
      });
      const check = image.config.Healthcheck?.Test.slice(1).map((word) => word.replace('8081', String(port))) ?? [];
      assert.equal((await runBeside(operator, { image, command: check })).code, 0);
      await plane.waitForCrds();
      const minimal = parse(readFileSync(join(root, 'crds/examples/minimal.yaml'), 'utf8')) as Json;
      await plane.apply({ ...minimal, metadata: { name: 'minimal', namespace: 'openlake' } });
      const ready = await eventually('a status', logFile, async () => {
        const { status } = (await plane.admin.must('GET', CLUSTER)) as { readonly status?: Json };
        return ((status?.['conditions'] ?? []) as Json[]).find((condition) => condition['type'] === 'Ready');
      });
      // There are no Nodes, which the status reports.
      assert.equal(ready['status'], 'False', JSON.stringify(ready));
      assert.doesNotMatch(readFileSync(logFile, 'utf8'), /forbidden/i);
    } finally {
      await operator.stop();
    }
    assert.equal(operator.ended(), 'ended with 0', readFileSync(logFile, 'utf8'));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
