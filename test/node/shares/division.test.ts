/** A rate limit holds for the whole cluster, in a simulation of the nodes' token buckets. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { random, seed } from '../../support/random.ts';
import { backingOff, inTurn, lookups, openLoop, ROUTES, SPREADS } from './loads.ts';
import { type Limit, type Load, SimulatedCluster } from './simulated-cluster.ts';

const FEW_REQUESTS: Limit = { resource: 'requests', perSecond: 5 };
const REQUESTS: Limit = { resource: 'requests', perSecond: 1000 };
const BYTES: Limit = { resource: 'bytes', perSecond: 10 * 2 ** 20 };
const SIZES = [
  [1, REQUESTS],
  [8, FEW_REQUESTS],
  [8, REQUESTS],
  [8, BYTES],
  [256, REQUESTS],
] as const;

const clusterOf = (members: number, limit: Limit = REQUESTS): SimulatedCluster => new SimulatedCluster(members, limit, random(seed));

function assertNear(use: number, expected: number, what: string): void {
  assert.ok(Math.abs(use / expected - 1) <= 0.1, `${what}: the use is ${use.toFixed(3)} of the limit, expected ${expected} (seed ${seed})`);
}

function assertKeepsLimit(cluster: SimulatedCluster, load: Load, what: string): void {
  cluster.run(10, load);
  assertNear(cluster.run(30, load), 1, `${what}, ${cluster.limit.perSecond} ${cluster.limit.resource} on ${cluster.nodes.length} nodes`);
}

/** Eight nodes that have divided the limit among the first `busy` of them. */
function settled(busy = 8): { cluster: SimulatedCluster; load: Load } {
  const cluster = clusterOf(8);
  const load = openLoop(cluster, 10, (chance) => Math.floor(chance * busy));
  cluster.run(15, load);
  return { cluster, load };
}

test('steady demand keeps to the limit, however large it is and wherever it arrives', () => {
  for (const [members, limit] of SIZES)
    for (const [name, spread] of Object.entries(SPREADS))
      for (const times of [1.2, 100]) {
        const cluster = clusterOf(members, limit);
        assertKeepsLimit(cluster, openLoop(cluster, times, spread), `${times} times the limit, ${name}`);
      }
});

test('clients that back off get the limit', () => {
  for (const limit of [FEW_REQUESTS, REQUESTS])
    for (const [name, spread] of Object.entries(SPREADS)) {
      const cluster = clusterOf(8, limit);
      assertKeepsLimit(cluster, backingOff(cluster, 64, spread), name);
    }
});

test('one client that sends its bodies to the nodes in turn gets the limit', () => {
  for (const members of [8, 256])
    for (const bodySeconds of [0.3, 1, 5, 20]) {
      const cluster = clusterOf(members, BYTES);
      assertKeepsLimit(cluster, inTurn(cluster, bodySeconds), `bodies of ${bodySeconds} s`);
    }
});

test('batches of lookups keep to the limit, over a time in which each of their nodes repays many', () => {
  for (const [name, route] of Object.entries(ROUTES))
    for (const batchSeconds of [0.2, 2, 16]) {
      const cluster = clusterOf(8);
      const load = lookups(cluster, batchSeconds, route);
      const busyNodes = name === 'one node' ? 1 : cluster.nodes.length;
      cluster.run(10, load);
      assertNear(cluster.run(Math.max(30, 25 * busyNodes * batchSeconds), load), 1, `batches of ${batchSeconds} s to ${name}`);
    }
});

test('demand below the limit is not refused', () => {
  for (const [members, limit] of SIZES.filter(([, { resource }]) => resource === 'requests'))
    for (const [name, spread] of Object.entries(SPREADS)) {
      const cluster = clusterOf(members, limit);
      const load = openLoop(cluster, 0.8, spread);
      const refusals = (): number => cluster.nodes.reduce((sum, node) => sum + node.refusals, 0);
      cluster.run(15, load);
      const before = refusals();
      cluster.run(30, load);
      // Chance sometimes brings one node several requests at once.
      assert.ok(refusals() - before <= 1 + limit.perSecond * 30 * 0.001, `${name} of ${members}: ${refusals() - before} refusals`);
    }
});

test('a light load earns no credit that would lift the limit for long', () => {
  for (const times of [1.2, 100]) {
    const cluster = clusterOf(8);
    cluster.run(60, openLoop(cluster, 0.1, SPREADS['all nodes']));
    assertKeepsLimit(cluster, openLoop(cluster, times, SPREADS['all nodes']), `${times} times the limit`);
  }
});

test('a flood on one node leaves a modest client on another what it needs', () => {
  const cluster = clusterOf(8);
  const loads = [openLoop(cluster, 100, () => 3), openLoop(cluster, 0.3, () => 5)];
  const both: Load = (nowMs) => {
    for (const load of loads) load(nowMs);
  };
  cluster.run(10, both);
  assertNear(cluster.run(30, both, [cluster.node(5)]), 0.3, 'the modest client');
});

test('a node sends about one report a second, and none without demand', () => {
  const cluster = clusterOf(64);
  cluster.run(5, () => undefined);
  assert.equal(cluster.messages, 0);
  cluster.run(20, openLoop(cluster, 1.2, SPREADS['all nodes']));
  assert.ok(cluster.messages > 63 * 15 && cluster.messages < 63 * 40, `${cluster.messages} reports`);
  cluster.run(12, () => undefined);
  const sent = cluster.messages;
  cluster.run(5, () => undefined);
  assert.equal(cluster.messages, sent);
});

test('a restart of the allocator does not show in the use', () => {
  const { cluster, load } = settled(4);
  cluster.restart(0);
  for (let window = 0; window < 3; window++) assertNear(cluster.run(10, load), 1, `window ${window}`);
});

test('a minority keeps its shares, and the majority takes them over only after a while', () => {
  for (const lost of [0, 7]) {
    const { cluster, load } = settled();
    const majority = cluster.nodes.filter((_, id) => id !== lost);
    cluster.node(lost).side = 1;
    assertNear(cluster.run(4, load, majority), 7 / 8, `just after the loss of node ${lost}`);
    // An allocator takes the silence of the others for credit, until it notices that it is cut off.
    const alone = cluster.run(20, load, [cluster.node(lost)]);
    assert.ok(alone >= 0.12 && alone <= 0.18, `node ${lost} alone uses ${alone} of the limit`);
    assertNear(cluster.run(10, load, majority), 1, `without node ${lost}`);
    cluster.node(lost).side = 0;
    assertNear(cluster.run(10, load), 1, `after the return of node ${lost}`);
  }
});

test('two halves keep their shares, and a node that had next to none gets the idle share', () => {
  const { cluster, load } = settled(2);
  for (const node of cluster.nodes.slice(4)) node.side = 1;
  assertNear(cluster.run(30, load), 1, 'the busy half');

  const indebted = clusterOf(8);
  const flood = openLoop(indebted, 100, SPREADS['all nodes']);
  indebted.run(1, flood);
  for (const node of indebted.nodes.slice(4)) node.side = 1;
  indebted.run(5, flood);
  assertNear(indebted.run(30, flood), 1, 'cut off while the first burst is repaid');
});
