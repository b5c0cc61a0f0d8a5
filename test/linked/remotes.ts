/** The stores that the tests link to: a second OpenLake cluster, and MinIO. */
import { join } from 'node:path';
import { startMinio } from '../bench/stores.ts';
import { FOUR_NODES } from '../bench/workloads.ts';
import { fourNodes } from '../cluster/four-nodes.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { minioClientFolder } from '../provision/minio-client.mjs';
import { pythonFolder } from '../provision/python-clients.mjs';

export type Environment = Readonly<Record<string, string>>;

/** `env` has the endpoint and the root user's keys. */
export type RemoteStore = AsyncDisposable & { readonly env: Environment };

/** One node with four drives, which starts at a quarter of the cost. */
export async function startOpenLakeRemote(): Promise<RemoteStore> {
  const cluster = await fourNodes({}, { nodes: 1, drivesPerNode: 4 });
  return { env: cluster.envOf(cluster.root), [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

/** With TLS, `AWS_CA_BUNDLE` names its CA. */
export async function startMinioRemote({ tls }: { readonly tls: boolean }): Promise<RemoteStore> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const minio = stack.use(await startMinio(folder, { ...FOUR_NODES, nodes: 1, parity: 0, tls }));
  const kept = stack.move();
  return { env: { ...minio.env, AWS_ENDPOINT_URL: minio.endpoints[0] ?? '' }, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}

/** What the manual's commands need: `aws`, and `mc` with the alias `old` for a MinIO without TLS. */
export function toolsFor({ env }: RemoteStore, folder: string): Environment {
  return {
    PATH: [minioClientFolder, join(pythonFolder, 'bin'), process.env['PATH']].join(':'),
    HOME: folder,
    MC_UPDATE: 'off',
    MC_HOST_old: env['AWS_ENDPOINT_URL']?.replace('//', `//${env['AWS_ACCESS_KEY_ID']}:${env['AWS_SECRET_ACCESS_KEY']}@`) ?? '',
  };
}
