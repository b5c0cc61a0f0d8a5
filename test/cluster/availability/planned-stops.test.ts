/**
 * Nodes behind a Service are shut down gracefully, one at a time. Clients keep their connections alive and never retry: no request may
 * fail.
 */
import assert from 'node:assert/strict';
import { Agent } from 'node:http';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import type { SetsView } from '../../../node/admin/schemas.ts';
import {
  clientOf,
  clusterConfigs,
  NodeProcess,
  temporaryFolder,
  UNLESS_HUNG,
  until,
  withoutTimeouts,
} from '../../node/engine/node-process.ts';
import { random, seed } from '../../support/random.ts';
import { startService } from '../pinned-service.ts';

const Bucket = 'bucket';
/** The maximum. The test ends the delay with SIGINT as soon as all clients have left the node. */
const DRAIN_DELAY_MS = 60_000;
/** Each with connections of its own. */
const CLIENTS = 6;
const WORKERS = 5;
/** Some workers send continuously, others leave their connections idle. */
const PAUSES_MS = [0, 20, 200, 1000];

test('planned stops break no request, though clients keep their connections and never try again', UNLESS_HUNG, async (context) => {
  context.diagnostic(`OPENLAKE_SEED=${seed}`);
  using folder = temporaryFolder();
  const configs = (await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 })).map((config) =>
    withoutTimeouts(config, { drain_delay_ms: DRAIN_DELAY_MS }),
  );
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  const settle = async (): Promise<void> => {
    await Promise.all(nodes.map((node) => node.ready()));
    for (const node of nodes) await until(() => isHealthy(node), `${node.config.node.name} sees all others`);
  };
  await settle();
  using service = await startService(configs.map(({ listen }) => ({ s3: listen.s3, readiness: `http://${listen.admin}/readyz` })));
  const [first] = configs;
  assert.ok(first !== undefined);
  const clients = Array.from({ length: CLIENTS }, () => {
    // The default, LIFO, can leave a pooled connection unused for any length of time.
    const httpAgent = new Agent({ keepAlive: true, scheduling: 'fifo' });
    return clientOf(first, { endpoint: service.endpoint, maxAttempts: 1, requestHandler: { httpAgent } });
  });
  await clients[0]?.send(new CreateBucketCommand({ Bucket }));

  const stop = new AbortController();
  const failures: string[] = [];
  let requests = 0;
  const work = async (client: S3Client, worker: number): Promise<void> => {
    const chance = random(seed + worker);
    const pauseMs = PAUSES_MS[worker % PAUSES_MS.length] ?? 0;
    for (let turn = 0; !stop.signal.aborted; turn += 1) {
      const Key = `${worker}/${turn % 5}`;
      const Body = `${worker} ${turn} `.repeat(turn % 7 === 0 ? 40_000 : 100);
      try {
        await client.send(new PutObjectCommand({ Bucket, Key, Body }));
        const found = await (await client.send(new GetObjectCommand({ Bucket, Key }))).Body?.transformToString();
        if (found !== Body) failures.push(`${Key}: other bytes came back`);
        requests += 2;
      } catch (error) {
        failures.push(`${new Date().toISOString()} ${Key}: ${String(error)}`);
      }
      if (pauseMs > 0) await sleep(chance() * pauseMs);
    }
  };
  const working = clients.flatMap((client, index) =>
    Array.from({ length: WORKERS }, (_, worker) => work(client, index * WORKERS + worker)),
  );
  try {
    for (const [index, node] of [...nodes].entries()) {
      const before = requests;
      node.signal('SIGTERM');
      await until(async () => requests > before && !service.uses(node.config.listen.s3), 'the load to move to other nodes');
      assert.doesNotMatch(node.log, /\bstopped\b/, 'clients left during the drain delay');
      assert.equal(await node.end('SIGINT'), 0, node.log);
      nodes[index] = stack.use(new NodeProcess(folder.path, node.config));
      await settle();
    }
  } finally {
    stop.abort();
    await Promise.all(working);
    for (const client of clients) client.destroy();
  }
  context.diagnostic(`${requests} requests`);
  assert.deepEqual(failures, []);
});

async function isHealthy(node: NodeProcess): Promise<boolean> {
  const { sets } = (await node.admin('/v1/sets?scope=own')) as SetsView;
  return sets.every(({ voting, slots }) => voting === slots.length);
}
