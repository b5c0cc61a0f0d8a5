/** A real node, with stand-ins for /sys/class and /dev, reports that the driver of its NIC was reloaded. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import type { InfoView } from '../../node/admin/schemas.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../node/engine/node-process.ts';
import { infiniBandPort, writeTree } from '../node/rdma/sysfs-tree.ts';

const UNSHARE = ['--map-root-user', '--mount'];
const MOUNT = `set -e
  for name in null urandom; do touch "$0/dev/$name"; mount --bind "/dev/$name" "$0/dev/$name"; done
  mount --rbind "$0/dev" /dev
  mount --bind "$0/sys/class" /sys/class
  exec "$@"`;
const skip = spawnSync('unshare', [...UNSHARE, 'true']).status !== 0 && 'needs a mount namespace';

test('a node reports and logs a device that was replaced under the same name', { skip }, async (t) => {
  using folder = temporaryFolder();
  const root = writeTree(t, infiniBandPort(1));
  const [config] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  assert.ok(config !== undefined);
  await using node = new NodeProcess(folder.path, config, { under: ['unshare', ...UNSHARE, 'sh', '-c', MOUNT, root] });
  await node.ready();
  const reported = async (): Promise<unknown> => ((await node.admin('/v1/info')) as InfoView).rdma?.newDevices?.names;
  assert.equal(await reported(), undefined);

  for (const name of ['infiniband', 'infiniband_verbs']) rmSync(path.join(root, 'sys/class', name), { recursive: true });
  cpSync(writeTree(t, infiniBandPort(1)), root, { recursive: true });
  await until(async () => (await reported()) !== undefined, 'the report');
  assert.deepEqual(await reported(), ['mlx5_0']);
  await until(async () => node.log.includes('RDMA devices have appeared or were replaced'), 'the warning');
});
