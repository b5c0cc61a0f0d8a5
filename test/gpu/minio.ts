/** MinIO in its best case: one server with 12 + 4 on 16 drives and all cores, so that no shard crosses a socket between servers. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { httpRequest } from '../../node/client/http-request.ts';
import { waitForStart } from '../bench/processes.ts';
import { reservePort } from '../support/ports.ts';
import type { GpuCluster } from './cluster.ts';

export type Minio = AsyncDisposable & {
  readonly pid: number;
  /** For clients. They already trust its certificate, which is the cluster's. */
  readonly env: Readonly<Record<string, string>>;
};

const SETTINGS = {
  MINIO_ROOT_USER: 'benchbench',
  MINIO_ROOT_PASSWORD: 'benchbenchbench',
  MINIO_STORAGE_CLASS_STANDARD: 'EC:4',
  // Allows drives on the root filesystem.
  MINIO_CI_CD: '1',
  MINIO_BROWSER: 'off',
  MINIO_UPDATE: 'off',
  MINIO_CALLHOME_ENABLE: 'off',
  MINIO_SCANNER_SPEED: 'slowest',
};

export async function startMinio(program: string, { folder: parent, certificates }: GpuCluster): Promise<Minio> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(mkdtempDisposableSync(join(parent, 'minio-'))).path;
  if (certificates !== undefined) {
    writeFileSync(join(folder, 'public.crt'), certificates.certificate);
    writeFileSync(join(folder, 'private.key'), certificates.key);
  }
  const address = `127.0.0.1:${await reservePort()}`;
  const endpoint = `${certificates === undefined ? 'http' : 'https'}://${address}`;
  const words = ['server', '--quiet', '--address', address, '--certs-dir', folder, join(folder, 'd{0...15}')];
  const server = spawn(program, words, { env: { ...SETTINGS, PATH: process.env['PATH'], HOME: folder } });
  let output = '';
  for (const stream of [server.stdout, server.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
  await once(server, 'spawn');
  const ended = once(server, 'close');
  stack.defer(async () => {
    server.kill('SIGKILL');
    await ended;
  });
  await waitForStart('MinIO', async () => {
    if (server.exitCode !== null || server.signalCode !== null) throw new Error(`MinIO exited: ${output}`);
    const options = { ca: certificates?.ca, signal: AbortSignal.timeout(2000) };
    return (await httpRequest(`${endpoint}/minio/health/cluster`, options).catch(() => undefined))?.status === 200;
  });
  const kept = stack.move();
  return {
    pid: server.pid ?? Number.NaN,
    env: { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID: SETTINGS.MINIO_ROOT_USER, AWS_SECRET_ACCESS_KEY: SETTINGS.MINIO_ROOT_PASSWORD },
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}
