/** A remote for tests of links: a storage node of another cluster, with the bucket `corp`. */
import { createStorageClient, type StorageClient } from '../../../operator/tenants/storage-client.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';

export type Origin = AsyncDisposable & {
  readonly endpoint: string;
  readonly keys: { readonly access_key: string; readonly secret_key: string };
  readonly storage: StorageClient;
  readonly stop: () => Promise<unknown>;
  readonly start: () => Promise<void>;
};

export async function startOrigin(address = '127.0.0.1'): Promise<Origin> {
  await using started = new AsyncDisposableStack();
  const folder = started.use(temporaryFolder());
  const [sample] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  if (sample === undefined) throw new Error('the sample has no node');
  const keys = { access_key: 'ORIGINACCESSKEY', secret_key: 'origin-secret-key' };
  const port = Number(sample.listen.s3.split(':')[1]);
  const listen = { ...sample.listen, s3: `${address}:${port}` };
  const config = { ...sample, listen, cluster: { ...sample.cluster, id: 'd'.repeat(32) }, credentials: [keys] };
  let node = new NodeProcess(folder.path, config);
  const stop = (): Promise<unknown> => node.end('SIGKILL');
  started.defer(async () => {
    await stop();
  });
  await node.ready();
  const signer = { accessKey: keys.access_key, secretKey: keys.secret_key, region: config.cluster.region };
  const storage = createStorageClient({ nodes: [address], port, signer, tls: undefined, nowMs: Date.now });
  await storage.s3({ method: 'PUT', path: '/corp' });
  const start = (): Promise<void> => (node = new NodeProcess(folder.path, config)).ready();
  const running = started.move();
  return { endpoint: `http://${listen.s3}`, keys, storage, stop, start, [Symbol.asyncDispose]: () => running.disposeAsync() };
}
