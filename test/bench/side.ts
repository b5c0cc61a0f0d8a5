/** One store in a comparison: sets up the buckets and data sets that its rows need, each once, and runs their rounds. */
import { join } from 'node:path';
import { s3Access, sendS3 } from '../../node/cli/s3-request.ts';
import { sdkClient } from '../provision/bench-client.mjs';
import { measureBeside, measureExists, measureStored } from './cache-rounds.ts';
import type { LinkedRounds } from './linked-rounds.ts';
import { DEFAULT_BUCKET, fillsOf, MIB } from './loads.ts';
import { type Figures, fill, generate, measure, measureSdk, type RoundLength, runClient, type Store, settle } from './measure.ts';
import { pause, waitForStart } from './processes.ts';
import { fillWithPython, measurePython } from './python-client.ts';
import { measureS5cmd } from './s5cmd.ts';
import type { RunningStore } from './stores.ts';
import { createUser } from './user.ts';
import { bucketOf, CACHE_BYTES, isCache, type Workload } from './workloads.ts';

export const OPENLAKE: string = join(import.meta.dirname, '../../operator/cli/main.ts');
const VERSIONING =
  '<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>Enabled</Status></VersioningConfiguration>';
const ENCRYPTION = `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>
  <SSEAlgorithm>AES256</SSEAlgorithm>
</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`;
/** Random reads of a fifth of the objects repeat one in ten, which is the hit rate of a cache a tenth their size. */
const UNCACHED_SHARE = 0.2;

/** Enough for several requests on each connection, which open those between the servers and fill their caches and heaps. */
const WARM_UP: RoundLength = { seconds: 1, minRequests: 256 };
/** Of the Python client's upload, whose round is one object. */
const WARM_UP_BYTES = 256 * MIB;

/** By then both stores have noticed that a server is down. */
const DETECTION_MS = 5000;

export type Role = 'ours' | 'peer' | 'other';

export class Side {
  readonly role: Role;
  store: RunningStore;
  /** Keeps failures too, so that a fill that timed out is not repeated for the next row. */
  readonly #steps = new Map<string, Promise<unknown>>();
  #userEnv: Promise<Store['env']> | undefined;
  readonly #links: LinkedRounds | undefined;

  constructor(role: Role, store: RunningStore, links?: LinkedRounds) {
    this.role = role;
    this.store = store;
    this.#links = links;
  }

  async prepare(workload: Workload, fillSeconds: number): Promise<void> {
    const { store } = this;
    // Opens the connections between the servers. MinIO answers 503 for a moment after it reports that it is healthy.
    const warmUp = ['put', '--prefix', 'warm-up/', '--count', '32', '--retries', '10', '--keep'];
    await this.#once('warm-up', () => generate(store, warmUp, fillSeconds));
    // Its rounds prepare their own buckets.
    if (workload.linked !== undefined) return;
    // A concurrent load needs its bucket, although the row itself uses a durable one.
    const feature = workload.beside === undefined ? workload.feature : 'small-cache';
    if (feature !== undefined) await this.#once(feature, () => this.#createBucket(feature));
    // A full cache has no equivalent in MinIO.
    if (this.role === 'peer' && isCache(feature) && workload.operation === 'put') return;
    if (workload.client === 'python' && workload.unit === 'MiB' && workload.prepared) {
      await this.#once(workload.prefix, () => fillWithPython(store, workload, fillSeconds).then(() => settle(store, 5000)));
    } else {
      for (const words of fillsOf(workload)) await this.#once(words.join(' '), () => fill(store, this.#withRetries(words), fillSeconds));
    }
    if (workload.nodeDown) await this.#once('node down', () => this.#killLastServer());
  }

  /** A short round that is not measured. */
  async warmUp(row: Workload, { seconds, minRequests }: RoundLength, folder: string): Promise<void> {
    const isUpload = row.client === 'python' && row.operation === 'put';
    // Another key, so that the measured round does not pay for replacing it.
    const shorter = isUpload ? { ...row, prefix: `warm-up/${row.prefix}`, sizeBytes: Math.min(row.sizeBytes, WARM_UP_BYTES) } : row;
    const length = { seconds: Math.min(seconds, WARM_UP.seconds), minRequests: Math.min(minRequests, WARM_UP.minRequests) };
    await this.round(shorter, length, folder);
  }

  async round(row: Workload, length: RoundLength, folder: string): Promise<Figures> {
    const { seconds } = length;
    const env = row.asUser ? await (this.#userEnv ??= createUser(this.store, DEFAULT_BUCKET)) : this.store.env;
    const store: RunningStore = { ...this.store, env };
    await store.emptyTrash?.();
    const workload = { ...row, words: this.#withRetries(row.words) };
    if (this.#links && row.linked) return await this.#links.round(store, row, row.linked, seconds);
    if (workload.client === 's5cmd') return await measureS5cmd(store, workload, folder);
    if (workload.client === 'exists') return await measureExists(store, workload, seconds);
    if (workload.beside !== undefined) return await measureBeside(store, workload, workload.beside, seconds);
    if (this.role !== 'peer' && isCache(workload.feature) && workload.operation === 'put') {
      return await measureStored(store, workload, workload.feature, seconds);
    }
    // The page cache is unbounded, so a store that uses it starts cold and stops early. OpenLake's own cache is bounded by io.memory.
    const startsCold = workload.uncached === true && store.evictPageCache !== undefined;
    if (startsCold) await store.evictPageCache();
    if (workload.client === 'python') {
      return await measurePython(store, startsCold ? { ...workload, count: workload.objects } : workload, seconds, this.role === 'peer');
    }
    const load = startsCold ? { ...workload, count: Math.ceil(workload.objects * UNCACHED_SHARE) } : workload;
    if (workload.client !== 'sdk' || sdkClient === undefined) return await measure(store, load, seconds);
    return await measureSdk(store, load, { ...length, program: sdkClient, maxAttempts: this.role === 'peer' ? 4 : 1 });
  }

  async #killLastServer(): Promise<void> {
    const { pids, endpoints } = this.store;
    for (const pid of pids.slice(-1)) process.kill(pid, 'SIGKILL');
    this.store = { ...this.store, pids: pids.slice(0, -1), endpoints: endpoints.slice(0, -1) };
    await pause(DETECTION_MS);
  }

  /** MinIO occasionally answers a write with 503 SlowDownWrite, which its clients retry. Any error of OpenLake fails the row. */
  #withRetries(words: readonly string[]): readonly string[] {
    return this.role === 'peer' ? [...words, '--retries', '3'] : words;
  }

  async #once(name: string, step: () => Promise<unknown>): Promise<void> {
    const done = this.#steps.get(name) ?? step();
    this.#steps.set(name, done);
    await done;
  }

  async #createBucket(feature: NonNullable<Workload['feature']>): Promise<void> {
    const [endpoint = ''] = this.store.endpoints;
    const [access, bucket] = [s3Access(this.store.env, { endpoint }), bucketOf(feature)];
    const configure = (...words: readonly string[]): Promise<string> =>
      runClient(this.store, [process.execPath, OPENLAKE, 'bucket', bucket, ...words, '--endpoint', endpoint], 60);
    if (isCache(feature) && this.role !== 'peer') {
      const discovery = { method: 'GET', path: '/', query: 'openlake' };
      await waitForStart('the feature "cache"', async () => (await sendS3(access, discovery)).body.includes('"cache"'));
      await configure('--cache', String(CACHE_BYTES[feature]));
      return;
    }
    await sendS3(access, { method: 'PUT', path: `/${bucket}` });
    if (feature === 'versioning') await sendS3(access, { method: 'PUT', path: `/${bucket}`, query: 'versioning', body: VERSIONING });
    else if (feature === 'encrypted') await sendS3(access, { method: 'PUT', path: `/${bucket}`, query: 'encryption', body: ENCRYPTION });
    else if (this.role !== 'peer') await configure('--etag', 'crc64');
  }
}
