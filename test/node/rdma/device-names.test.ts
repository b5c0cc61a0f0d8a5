/** Which RDMA devices a configuration means that names network interfaces. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { withDevices } from '../../../node/rdma/device-names.ts';

test('an interface stands for the device behind it', (context) => {
  const root = mkdtempSync(path.join(tmpdir(), 'openlake-names-'));
  context.after(() => rmSync(root, { recursive: true }));
  const devices = path.join(root, 'sys/class/infiniband');
  // A NIC with a VLAN, an InfiniBand NIC, and RoCE in the kernel.
  for (const folder of ['mlx5_0/device/net/eth1', 'mlx5_0/ports/1/gid_attrs/ndevs', 'mlx5_1/device/net/ib0', 'rxe0'])
    mkdirSync(path.join(devices, folder), { recursive: true });
  writeFileSync(path.join(devices, 'mlx5_0/ports/1/gid_attrs/ndevs/3'), 'eth1.100\n');
  writeFileSync(path.join(devices, 'rxe0/parent'), 'eth0\n');
  for (const [name, device] of [
    ['eth1', 'mlx5_0'],
    ['eth1.100', 'mlx5_0'],
    ['ib0', 'mlx5_1'],
    ['eth0', 'rxe0'],
  ] as const)
    assert.deepEqual(withDevices([name], root), [name, device]);
  assert.deepEqual(withDevices(['mlx5_1', 'eth7'], root), ['mlx5_1', 'eth7']);
  assert.deepEqual(withDevices([], root), []);
});
