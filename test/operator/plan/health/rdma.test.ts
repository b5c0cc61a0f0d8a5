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

test('what the NICs are used for is kept if the list of devices is cut', () => {
  const devices = Array.from({ length: 32 }, (_, index) => ({ name: `mlx5_${index}`, provider: 'verbs;ofi_rxm', endpoints: 0 }));
  const uses = 'nodes use TCP among themselves';
  assert.equal(describeRdma({ reason: 'not requested yet', uses }), `not requested yet; ${uses}`);
  assert.equal(describeRdma({ devices, uses }, 46), `mlx5_0 (verbs); ${uses}`);
});
