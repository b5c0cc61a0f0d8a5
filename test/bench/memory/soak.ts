/** Runs a mixed load on four nodes (2 + 2), restarts one of them, and reads the memory of all throughout. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { HealView } from '../../../node/admin/schemas.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { rawClient } from '../../cluster/signed-request.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { seed } from '../../support/random.ts';
import { waitUntil } from '../../support/wait.ts';
import { cancellation, DIES_WITH_PARENT, pause } from '../processes.ts';
import { BUCKET, type Environment, MixedClient, type Operation, Refused, WEIGHTS } from './client.ts';
import { type Reading, readMemory } from './readings.ts';

const CLIENTS = 16;
/** Holds the data and the large objects of the last two minutes, which are kept for readers. The load overwrites it many times. */
const DRIVE_BYTES = 3 * 2 ** 30;
/** One node is down between these shares of the run. That is early, so that it is warm again when growth is measured. */
const OUTAGE = { from: 0.1, to: 0.15 };
const RETRY_MS = 10;

export type Totals = { operations: number; refused: number };

export type SoakOptions = {
  /** `io.memory` of each node. */
  readonly memoryBytes: number;
  /** Small objects, which are all written before the run begins. */
  readonly keys: number;
  /** Most user metadata of an object. With more of it, fewer keys fill the index. */
  readonly metadataBytes: number;
  readonly length: { readonly minutes: number } | { readonly operations: number };
  readonly readEveryMs: number;
  readonly onReadings?: (readings: readonly Reading[], totals: Totals) => void;
};

function environmentOf({ listen, credentials: [root] }: NodeConfig): Environment {
  return {
    AWS_ENDPOINT_URL: `http://${listen.s3}`,
    AWS_ACCESS_KEY_ID: root?.access_key ?? '',
    AWS_SECRET_ACCESS_KEY: root?.secret_key ?? '',
  };
}

/** Unlike `NodeProcess.ready`, it can be cancelled, and allows for a run at low priority. */
async function waitForNode(node: NodeProcess): Promise<void> {
  await waitUntil(`node ${node.config.node.name}`, async () => {
    cancellation.signal.throwIfAborted();
    assert.ok(existsSync(`/proc/${node.pid}`), `node ${node.config.node.name} exited:\n${node.log}`);
    return (await fetch(`http://${node.config.listen.admin}/readyz`).catch(() => undefined))?.status === 200;
  });
}

async function createBucket(env: Environment): Promise<void> {
  using client = rawClient(env);
  await waitUntil('the bucket', async () => {
    cancellation.signal.throwIfAborted();
    return [200, 409].includes((await client.send('PUT', BUCKET)).status);
  });
}

/** Clients that fill the bucket and then run operations until they are disposed of. */
class Load implements AsyncDisposable {
  readonly totals: Totals = { operations: 0, refused: 0 };
  readonly untried = new Set(Object.keys(WEIGHTS) as Operation[]);
  #filling = CLIENTS;
  readonly #stop = new AbortController();
  readonly #clients: readonly MixedClient[];
  readonly #running: Promise<unknown>;

  constructor(endpoints: readonly Environment[], { keys, metadataBytes }: SoakOptions) {
    const shape = { keys: Math.ceil(keys / CLIENTS), metadataBytes };
    this.#clients = Array.from({ length: CLIENTS }, (_, index) => new MixedClient(seed * CLIENTS + index, endpoints, shape));
    this.#running = Promise.all(
      this.#clients.map((client) => this.#run(client, shape.keys).catch((error: unknown) => this.#stop.abort(error))),
    );
  }

  get isFilled(): boolean {
    return this.#filling === 0;
  }

  /** Throws the first wrong response. */
  check(): void {
    this.#stop.signal.throwIfAborted();
  }

  async #run(client: MixedClient, keys: number): Promise<void> {
    for (let index = 0; index < keys && !this.#stop.signal.aborted;) {
      if (await this.#isServed(client.fill(index))) index++;
    }
    this.#filling--;
    while (!this.#stop.signal.aborted) {
      const operation = client.choose();
      if (!(await this.#isServed(client.run(operation)))) continue;
      this.untried.delete(operation);
      if (this.isFilled) this.totals.operations++;
    }
  }

  async #isServed(operation: Promise<void>): Promise<boolean> {
    try {
      await operation;
      return true;
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      this.totals.refused++;
      await sleep(RETRY_MS);
      return false;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    for (const client of this.#clients) client[Symbol.dispose]();
    await this.#running;
  }
}

/** Returns all readings. Throws if a response is wrong, a node exits, or the restarted node does not heal. */
export async function soak(options: SoakOptions): Promise<readonly Reading[]> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const start = (config: NodeConfig): NodeProcess => stack.use(new NodeProcess(folder, config, { under: DIES_WITH_PARENT }));
  const configs = await clusterConfigs(folder, { nodes: 4, drivesPerNode: 1, capacityBytes: DRIVE_BYTES });
  const nodes = new Set(configs.map((config) => start({ ...config, io: { ...config.io, memory_bytes: options.memoryBytes } })));
  for (const node of nodes) await waitForNode(node);
  const [victim] = nodes;
  assert.ok(victim !== undefined);
  await createBucket(environmentOf(victim.config));

  const readings: Reading[] = [];
  const read = async (progress: number): Promise<readonly Reading[]> => {
    await pause(options.readEveryMs);
    const latest = await Promise.all(
      Array.from(nodes, (node) =>
        readMemory(node, progress).catch((cause: unknown) => {
          throw new Error(`cannot read the memory of node ${node.config.node.name}: ${String(cause)}\n${node.log.slice(-2000)}`, { cause });
        }),
      ),
    );
    readings.push(...latest);
    return latest;
  };

  let restarted: NodeProcess;
  {
    await using load = new Load(configs.map(environmentOf), options);
    while (!load.isFilled) {
      await read(0);
      load.check();
    }
    const startMs = performance.now();
    const { length } = options;
    let uncounted = 0;
    const progress = (): number =>
      'minutes' in length
        ? (performance.now() - startMs) / 60_000 / length.minutes
        : (load.totals.operations - uncounted) / length.operations;
    // Readings are attributed to their phase, so that each third has some even if the machine stalls.
    const runUntil = async (end: number): Promise<void> => {
      do {
        const latest = await read(Math.min(progress(), end - Number.EPSILON));
        load.check();
        options.onReadings?.(latest, load.totals);
      } while (progress() < end);
    };
    await runUntil(OUTAGE.from);
    nodes.delete(victim);
    await victim.end('SIGKILL');
    await runUntil(OUTAGE.to);
    const { operations } = load.totals;
    restarted = start(victim.config);
    await waitForNode(restarted);
    // Otherwise a slow start would use up a run whose length is a number of operations.
    uncounted = load.totals.operations - operations;
    nodes.add(restarted);
    for (const end of [1 / 3, 2 / 3, 1]) await runUntil(end);
    await waitUntil('every kind of operation to succeed', async () => {
      await read(1);
      load.check();
      return load.untried.size === 0;
    });
  }
  await waitUntil('the restarted node to heal', async () => {
    cancellation.signal.throwIfAborted();
    const { fullyRedundant, drives } = (await restarted.admin('/v1/heal')) as HealView;
    return fullyRedundant && drives.some(({ objectsTotal }) => objectsTotal > 0);
  });
  return readings;
}
