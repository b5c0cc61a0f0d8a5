/** The API server's view of the pod of docs/operating/mount.md. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { MOUNT_POD } from '../clients/mount-pod.ts';
import { createNamespace, sharedControlPlane } from './shared.ts';

test('the pod that mounts a bucket is valid, and needs a privileged namespace', async () => {
  const plane = await sharedControlPlane();
  const file = join(plane.folder, 'mount-pod.yaml');
  writeFileSync(file, MOUNT_POD);
  const create = async (level: 'privileged' | 'baseline') => {
    const namespace = await createNamespace(plane, level);
    // A controller may have created it already.
    await plane.kubectl('-n', namespace, 'create', 'serviceaccount', 'default');
    return await plane.kubectl('-n', namespace, 'create', '--dry-run=server', '--validate=strict', '--warnings-as-errors', '-f', file);
  };
  const accepted = await create('privileged');
  assert.equal(accepted.code, 0, accepted.stderr);
  assert.match((await create('baseline')).stderr, /violates PodSecurity .*privileged/);
});
