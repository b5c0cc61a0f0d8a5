/** For tests of cache buckets: a cluster that supports them, and a checker of their guarantee. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { bucketLabel } from '../../../node/admin/bucket-labels.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import type { ClusterShape } from '../../node/engine/node-process.ts';
import { waitUntil } from '../../support/wait.ts';
import { type FourNodes, fourNodes } from '../four-nodes.ts';
import { type Send, sender, textIn } from '../policy-bench.ts';
import { type Parts, type Reply, rawClient } from '../signed-request.ts';
import { type CacheTotals, cacheTotals } from './cache-metrics.ts';

export const KIB = 1024;
export const MIB = 1024 ** 2;
const CONCURRENCY = 16;

export type CacheCluster = FourNodes & {
  /** As the root user, to the first node. */
  readonly send: Send;
  /** The same to each node. */
  readonly senders: readonly Send[];
  readonly totals: (bucket: string) => Promise<CacheTotals>;
};

export async function cacheCluster(more: Partial<NodeConfig> = {}, shape: Partial<ClusterShape> = {}): Promise<CacheCluster> {
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await fourNodes(more, shape));
  const endpoints = cluster.configs.map(({ listen }) => `http://${listen.s3}`);
  const senders = sendersTo(endpoints, cluster.envOf(cluster.root), stack);
  const [send] = senders;
  assert.ok(send !== undefined);
  await waitForCacheSupport(senders);
  const admins = cluster.configs.map(({ listen }) => `http://${listen.admin}`);
  const [config = assert.fail('no node')] = cluster.configs;
  const totals = (bucket: string): Promise<CacheTotals> => cacheTotals(admins, bucketLabel(bucket, config));
  const kept = stack.move();
  return { ...cluster, send, senders, totals, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}

/** `env` holds the credentials. The clients are closed with `stack`. */
export function sendersTo(endpoints: readonly string[], env: Readonly<Record<string, string>>, stack: AsyncDisposableStack): Send[] {
  return endpoints.map((AWS_ENDPOINT_URL) => sender(stack.use(rawClient({ ...env, AWS_ENDPOINT_URL }))));
}

/** A node lists the feature once it knows the version of every other node. */
export async function waitForCacheSupport(senders: readonly Send[]): Promise<void> {
  for (const send of senders) {
    await waitUntil('the feature "cache"', async () => (await send('GET', '/?openlake')).body.includes('"cache"'));
  }
}

/** The reply, if it has this status. */
export async function expectStatus(status: number, request: Promise<Reply>): Promise<Reply> {
  const reply = await request;
  assert.equal(reply.status, status, reply.body.toString('utf8', 0, 500));
  return reply;
}

/** For a node without connections, which may be unable to verify the bucket or the credentials, and may then answer 503. */
export async function expectNoHits(send: Send, bucket: string, keys: readonly string[]): Promise<void> {
  const replies = await Promise.all(keys.map((key) => send('GET', `/${bucket}/${key}`)));
  for (const [index, { status }] of replies.entries()) assert.ok(status === 404 || status === 503, `GET ${keys[index]}: status ${status}`);
}

/** The body of a CreateBucket that creates a cache bucket. */
export function cacheTags(size: string, maxAge?: string): Parts {
  const tags = Object.entries({ 'openlake:cache': size, ...(maxAge === undefined ? {} : { 'openlake:cache-max-age': maxAge }) });
  const elements = tags.map(([key, value]) => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`);
  return { body: `<CreateBucketConfiguration><Tags>${elements.join('')}</Tags></CreateBucketConfiguration>` };
}

/** The numbers in the bucket's configuration and usage, by element. */
export async function describeCache(send: Send, bucket: string): Promise<(element: string) => number> {
  const reply = await expectStatus(200, send('GET', `/${bucket}?cache`));
  return (element) => Number.parseFloat(textIn(reply, element));
}

/** The first 1,000. Unlike a read, a listing does not protect an object from eviction. */
export async function listKeys(send: Send, bucket: string, prefix: string): Promise<readonly string[]> {
  const { body } = await expectStatus(200, send('GET', `/${bucket}?list-type=2&prefix=${encodeURIComponent(prefix)}`));
  return Array.from(body.toString().matchAll(/<Key>(.*?)<\/Key>/g), ([, key = '']) => key);
}

export function keysOf(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${String(index).padStart(6, '0')}`);
}

/**
 * Writes random values, and checks that every read returns the last acknowledged one or 404. Calls that overlap need different keys.
 * An empty cache passes these checks, so callers also assert the hits.
 */
export class CheckedBucket {
  readonly name: string;
  readonly #digests = new Map<string, string>();
  #turn = 0;

  constructor(name: string) {
    this.name = name;
  }

  async write(senders: readonly Send[], keys: readonly string[], sizeBytes: number): Promise<void> {
    await this.#each(senders, keys, async (send, key) => {
      const body = randomBytes(sizeBytes);
      await expectStatus(200, send('PUT', `/${this.name}/${key}`, { body }));
      this.#digests.set(key, hash('sha1', body));
    });
  }

  async delete(senders: readonly Send[], keys: readonly string[]): Promise<void> {
    await this.#each(senders, keys, async (send, key) => {
      await expectStatus(204, send('DELETE', `/${this.name}/${key}`));
      this.#digests.delete(key);
    });
  }

  /** Returns the keys that were hits. */
  async read(senders: readonly Send[], keys: readonly string[]): Promise<readonly string[]> {
    const hits = new Set<string>();
    await this.#each(senders, keys, async (send, key) => {
      const { status, code, body } = await send('GET', `/${this.name}/${key}`);
      if (code === 'NoSuchKey' && status === 404) return;
      assert.equal(status, 200, `GET ${key}: ${body.toString('utf8', 0, 500)}`);
      assert.equal(hash('sha1', body), this.#digests.get(key), `GET ${key} did not return the last acknowledged write`);
      hits.add(key);
    });
    return keys.filter((key) => hits.has(key));
  }

  /** Overwrites the keys until all of them are read back, which shows that the drives of all of them are in use. */
  async writeUntilStored(senders: readonly Send[], keys: readonly string[], sizeBytes: number): Promise<void> {
    await waitUntil(`all ${keys.length} objects to be stored in ${this.name}`, async () => {
      await this.write(senders, keys, sizeBytes);
      return (await this.read(senders, keys)).length === keys.length;
    });
  }

  /** The nodes take turns, and the next call starts with another one. */
  async #each(senders: readonly Send[], keys: readonly string[], step: (send: Send, key: string) => Promise<void>): Promise<void> {
    const [queue, turn] = [keys.entries(), this.#turn];
    this.#turn += 1;
    const work = async (): Promise<void> => {
      for (const [index, key] of queue) await step(senders[(turn + index) % senders.length] ?? assert.fail('no node'), key);
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, work));
  }
}
