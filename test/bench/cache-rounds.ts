/** What the rows of the table `cache` need beyond `openlake bench`: HeadObjects, a concurrent load, and proof that writes were stored. */

import { cacheTotals } from '../cluster/cache/cache-metrics.ts';
import { rawClient } from '../cluster/signed-request.ts';
import { MIB } from './loads.ts';
import { type Figures, generate, IDLE_PRIORITY, measure, measureClient, OVERRUN_SECONDS, type Store } from './measure.ts';
import { cancellation } from './processes.ts';
import type { RunningStore } from './stores.ts';
import { bucketOf, CACHE_BYTES, type CacheFeature, type Workload } from './workloads.ts';

/** One request at a time for all keys of the row, to each node in turn. Throws unless all are found. */
export async function measureExists(store: Store, workload: Workload, seconds: number): Promise<Figures> {
  const { prefix, objects } = workload;
  using stack = new DisposableStack();
  const clients = store.endpoints.map((AWS_ENDPOINT_URL) => stack.use(rawClient({ ...store.env, AWS_ENDPOINT_URL })));
  // As `openlake bench` names them.
  const body = Buffer.from(Array.from({ length: objects }, (_, number) => `${prefix}${String(number).padStart(10, '0')}`).join('\n'));
  const allFound = Buffer.alloc(objects / 8, 0xff);
  return await measureClient(store, workload, async () => {
    const latenciesUs: number[] = [];
    const startedMs = performance.now();
    while (performance.now() - startedMs < seconds * 1000) {
      for (const client of clients) {
        cancellation.signal.throwIfAborted();
        const sentMs = performance.now();
        const reply = await client.send('POST', `/${bucketOf('cache')}`, { query: 'exists', body });
        latenciesUs.push((performance.now() - sentMs) * 1000);
        if (!reply.body.equals(allFound)) throw new Error(`exists did not find every key: status ${reply.status} ${reply.code}`);
      }
    }
    const sorted = latenciesUs.toSorted((one, other) => one - other);
    const percentile = (share: number): number => sorted[Math.floor(share * sorted.length)] ?? Number.NaN;
    const units = sorted.length * objects;
    return { units, perSecond: units / ((performance.now() - startedMs) / 1000), p50Us: percentile(0.5), p99Us: percentile(0.99) };
  });
}

/** How much longer than the round the concurrent load runs. It covers the start of the round's client. */
const OVERLAP_SECONDS = 1;

/** A round during another run of `openlake bench`. The CPU time of the two cannot be told apart, and is not reported. */
export async function measureBeside(store: Store, workload: Workload, words: readonly string[], seconds: number): Promise<Figures> {
  const duration = ['--duration', `${Math.ceil((seconds + OVERLAP_SECONDS) * 1000)}ms`];
  const concurrent = generate(store, [...words, ...duration], seconds + OVERRUN_SECONDS, IDLE_PRIORITY);
  const round = measure(store, workload, seconds);
  // If one fails, the other must not run on into the next row.
  await Promise.allSettled([concurrent, round]);
  await concurrent;
  return { ...(await round), processorUs: Number.NaN, busyUs: Number.NaN };
}

/** A round of PUTs. A cache also acknowledges what it does not store, which costs less, so this throws unless the drives took it all. */
export async function measureStored(store: RunningStore, workload: Workload, feature: CacheFeature, seconds: number): Promise<Figures> {
  const read = (): ReturnType<typeof cacheTotals> => cacheTotals(store.admins ?? []);
  const before = await read();
  const figures = await measure(store, workload, seconds);
  const after = await read();
  const [declined = 0, writtenBytes = 0] = ['declined_total', 'written_bytes_total'].map((name) => after(name) - before(name));
  const sentBytes = workload.count === undefined ? figures.perSecond * seconds * MIB : workload.count * workload.sizeBytes;
  if (declined > 0) throw new Error(`the drives declined ${declined} writes`);
  if (writtenBytes < sentBytes) throw new Error(`the drives wrote ${writtenBytes} of at least ${Math.floor(sentBytes)} bytes`);
  if (after('bytes') > CACHE_BYTES[feature]) throw new Error(`the bucket holds ${after('bytes')} bytes, more than ${CACHE_BYTES[feature]}`);
  return figures;
}
