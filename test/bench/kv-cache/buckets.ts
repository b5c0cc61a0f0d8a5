/** The two buckets of `npm run bench:kv-cache`, and the traffic that their servers have counted. */
import { cacheTags } from '../../cluster/cache/cache-bucket.ts';
import { cacheTotals } from '../../cluster/cache/cache-metrics.ts';
import { type Parts, rawClient } from '../../cluster/signed-request.ts';
import type { Store } from '../measure.ts';
import { waitForStart } from '../processes.ts';
import { startMinio, startOpenLake } from '../stores.ts';
import { FOUR_NODES } from '../workloads.ts';

export const BUCKET = 'kv-cache';

/** Totals since the start. */
export type Traffic = { readonly reads: number; readonly readBytes: number; readonly writtenBytes: number };

export type Bucket = { readonly store: Store; readonly traffic: () => Promise<Traffic> };

export type Buckets = AsyncDisposable & { readonly openlake: Bucket; readonly minio: Bucket };

/** Like a cache bucket, it keeps one copy and computes no parity. */
const ONE_DRIVE = { ...FOUR_NODES, nodes: 1, data: 1, parity: 0 };
/** LMCache names a bucket only by the host. */
const MINIO_SETTINGS = { MINIO_DOMAIN: 'localhost', MINIO_PROMETHEUS_AUTH_TYPE: 'public' };

async function createBucket(store: Store, parts: Parts): Promise<void> {
  using client = rawClient({ ...store.env, AWS_ENDPOINT_URL: store.endpoints[0] ?? '' });
  const { status, code } = await client.send('PUT', `/${BUCKET}`, parts);
  if (status !== 200) throw new Error(`${store.name} did not create the bucket: status ${status} ${code}`);
}

async function openlakeTraffic(admins: readonly string[]): Promise<Traffic> {
  const total = await cacheTotals(admins);
  return { reads: total('hits_total'), readBytes: total('read_bytes_total'), writtenBytes: total('written_bytes_total') };
}

/** Version 2 of MinIO's metrics is cached for seconds. Version 3 omits a counter until it is above zero. */
async function minioTraffic({ endpoints }: Store): Promise<Traffic> {
  const lines = (await (await fetch(`${endpoints[0]}/minio/metrics/v3/api/requests`)).text()).split('\n');
  const value = (name: string, label: string): number =>
    Number(/ (\S+)$/.exec(lines.find((line) => line.startsWith(`minio_api_requests_${name}{`) && line.includes(label)) ?? '')?.[1] ?? 0);
  return {
    reads: value('total', 'name="GetObject"'),
    readBytes: value('traffic_sent_bytes', 'type="s3"'),
    writtenBytes: value('traffic_received_bytes', 'type="s3"'),
  };
}

export async function startBuckets(folder: string): Promise<Buckets> {
  await using stack = new AsyncDisposableStack();
  const openlake = stack.use(await startOpenLake(folder, FOUR_NODES));
  const minio = stack.use(await startMinio(folder, ONE_DRIVE, MINIO_SETTINGS));
  // More than the largest run writes, so that nothing is evicted.
  await createBucket(openlake, cacheTags('16GiB'));
  await createBucket(minio, {});
  const traffic = (): Promise<Traffic> => openlakeTraffic(openlake.admins ?? []);
  await waitForStart('the metrics of the cache bucket', () => traffic().then(Boolean, () => false));
  const kept = stack.move();
  return {
    openlake: { store: openlake, traffic },
    minio: { store: minio, traffic: () => minioTraffic(minio) },
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}
