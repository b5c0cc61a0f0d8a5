/** Without a release, Dockerfile.node compiles an optimized data plane that runs in its image. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runProgram } from '../cluster/cluster.ts';
import { mountImage } from '../kube/images.ts';

test('the image that is built from source loads its data plane', async () => {
  using image = mountImage('source');
  const load = ['node', '--print', "typeof require('/app/native/openlake.node').leaveOutInstructions"];
  const { stdout, stderr } = await runProgram('chroot', { args: [image.folder, 'env', '-i', ...image.config.Env, ...load] });
  assert.equal(stdout, 'function\n', stderr);
});
