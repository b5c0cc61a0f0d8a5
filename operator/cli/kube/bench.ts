/** `kubectl openlake bench`: benchmarks a cluster, through port forwarding to the admin ports of its pods. */
import { setTimeout as pause } from 'node:timers/promises';
import { benchmarkCluster } from '../../../node/benchmark/command.ts';
import type { BenchmarkOptions } from '../../../node/benchmark/options.ts';
import { BenchmarkError } from '../../../node/benchmark/plan.ts';
import { LocalError } from '../../local/local-error.ts';
import type { Access } from './access.ts';
import { adminChannels } from './admin-channels.ts';
import { findCluster } from './find-cluster.ts';

/** Returns the exit code. Throws LocalError. */
export async function benchOnKubernetes(access: Access, name: string | undefined, options: BenchmarkOptions): Promise<number> {
  const { cluster, status } = await findCluster(access, name);
  const members = (status?.members ?? []).filter(({ state }) => state !== 'Removed');
  const channels = await adminChannels(access, cluster, members);
  if (channels.length === 0) throw new LocalError(`The cluster has no members yet: see kubectl openlake status -n ${access.namespace}`);
  try {
    return await benchmarkCluster({ platform: 'kubernetes', channels, clock: { nowMs: Date.now, pause } }, options);
  } catch (error) {
    throw error instanceof BenchmarkError ? new LocalError(error.message) : error;
  }
}
