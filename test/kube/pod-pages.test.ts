/** The API server's view of the pods of docs/operating/mount.md and docs/operating/cache-vllm.md. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { MOUNT_POD } from '../clients/mount-pod.ts';
import { blocksOf } from '../cluster/users-page.ts';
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

test('the replicas of vLLM, their bucket and their user are valid in an unprivileged namespace', async () => {
  const plane = await sharedControlPlane();
  const namespace = await createNamespace(plane, 'baseline');
  // Pod Security only enforces on pods. For a Deployment, it can warn.
  await plane.kubectlMust('label', 'namespace', namespace, 'pod-security.kubernetes.io/warn=baseline');
  const file = join(plane.folder, 'vllm.yaml');
  const manifest = blocksOf('On Kubernetes', 'docs/operating/cache-vllm.md', 'yaml').join('');
  writeFileSync(file, manifest.replaceAll('namespace: vision', `namespace: ${namespace}`));
  const { code, stdout, stderr } = await plane.kubectl(
    'create',
    '--dry-run=server',
    '--validate=strict',
    '--warnings-as-errors',
    '-f',
    file,
  );
  assert.equal(code, 0, stderr);
  assert.deepEqual(stdout.match(/^\w+/gm), ['openlakebucket', 'openlakeuser', 'deployment', 'service']);
});
