/** The cluster of a run: 12 + 4 on eight nodes with two drives each, on loopback. */
import { existsSync, mkdirSync, mkdtempDisposableSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { installedVersion } from '../../node/runtime/installation.ts';
import { placeCertificate } from '../certificates.ts';
import { startClusterIn, type TestCluster } from '../cluster/cluster.ts';
import { type Certificates, makeCertificates, PEER_NAME } from './certificates.ts';
import type { SharedOptions } from './options.ts';

const GIB = 1024 ** 3;
const SHARED_MEMORY = '/dev/shm';

/** Disposing of it stops the nodes and removes `folder`. */
export type GpuCluster = AsyncDisposable & {
  /** For all files of the run. */
  readonly folder: string;
  readonly env: TestCluster['env'];
  readonly envFile: string;
  readonly pids: readonly number[];
  readonly certificates: Certificates | undefined;
};

function defaultParent(neededBytes: number): string {
  if (!existsSync(SHARED_MEMORY)) return tmpdir();
  const { bavail, bsize } = statfsSync(SHARED_MEMORY);
  return bavail * bsize >= neededBytes ? SHARED_MEMORY : tmpdir();
}

function resourceOf({ cores, tls, rehearse }: SharedOptions): object {
  const pool = {
    name: 'p0',
    nodes: { count: 8, gpu: 'Ignore', rdma: 'Ignore' },
    drives: { directories: { parent: '/mnt/openlake', names: ['d0', 'd1'], mountCheck: 'Directory' } },
    erasure: { setSize: 16, parity: 4 },
  };
  const required = { mode: 'Require', secretRef: { name: 'tls' } };
  const spec = {
    version: installedVersion(),
    pools: [pool],
    io: { cores, memory: `${Math.max(rehearse ? 0 : 1024, 512 * cores)}Mi` },
    ...(tls && { tls: { s3: required, peer: { ...required, name: PEER_NAME } } }),
  };
  return { apiVersion: 'openlake.dev/v1alpha1', kind: 'OpenLakeCluster', metadata: { name: 'gpu' }, spec };
}

export async function startGpuCluster(options: SharedOptions): Promise<GpuCluster> {
  await using stack = new AsyncDisposableStack();
  const parent = resolve(options.data ?? defaultParent((options.rehearse ? 8 : 60) * GIB));
  mkdirSync(parent, { recursive: true });
  const folder = stack.use(mkdtempDisposableSync(join(parent, 'openlake-gpu-'))).path;
  const [data, resource] = [join(folder, 'cluster'), join(folder, 'cluster.json')];
  const certificates = options.tls ? makeCertificates() : undefined;
  if (certificates !== undefined) placeCertificate(join(data, 'secrets', 'tls'), certificates);
  writeFileSync(resource, JSON.stringify(resourceOf(options)));
  const cluster = stack.use(await startClusterIn(data, resource));
  // Once all nodes are connected, the cluster version is the newest too.
  const { nodes } = await cluster.waitRedundant();
  const engine = nodes[0]?.engine ?? 'unknown';
  console.log(
    `12 + 4 on 8 nodes in ${parent}; cores per node: ${options.cores}; I/O engine: ${engine}; TLS: ${options.tls ? 'on' : 'off'}`,
  );
  const kept = stack.move();
  const pids = nodes.flatMap(({ pid }) => pid ?? []);
  return { folder, env: cluster.env, envFile: join(data, 'env'), pids, certificates, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}
