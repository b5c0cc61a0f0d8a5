/** How a member's status reports the devices for S3 over RDMA. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeRdma } from '../../../../operator/plan/health/rdma.ts';

const device = (name: string, provider: string): { name: string; provider: string; endpoints: number } => ({
  name,
  provider,
  endpoints: 1,
});

test('devices are named with the way in which they are used, or the reason why there are none', () => {
  const seen = (...devices: ReturnType<typeof device>[]): string =>
    describeRdma({ loaded: true, reason: 'why', devices, declined: [], frames: [] });
  assert.equal(
    seen(device('mlx5_0', 'verbs;ofi_rxm'), device('eth0', 'tcp;ofi_rxm'), device('shm', 'shm')),
    'mlx5_0 (verbs), eth0 (tcp), shm',
  );
  assert.equal(seen(), 'why');
  assert.equal(describeRdma({ reason: 'of another release' }), 'of another release');
});
