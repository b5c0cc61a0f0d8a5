/** The share of time without writes, against the binomial distribution and against every combination of nodes that are down. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { downtimeOf } from '../../../node/layout/downtime.ts';
import { objectReadLimits, writeDowntime } from '../../../node/layout/forecast.ts';
import { type ErasureSet, layoutPool } from '../../../node/layout/layout.ts';
import { type Coding, quorums } from '../../../node/layout/quorum.ts';

const WIDE = { data: 12, parity: 4 };

function setsOf(count: number, drivesPerNode: number, coding: Coding): ErasureSet[] {
  const nodes = Array.from({ length: count }, (_, id) => ({ id, zone: `${id % 3}` }));
  return layoutPool({ pool: 'p', nodes, drivesPerNode, ...coding, weight: 100, firstSetId: 0 });
}

test('groups of 16 nodes fail independently, and StorageWriter depends on one of them', () => {
  for (const [nodes, byDefault, minimal] of [
    [64, 1.5, 0.096],
    [256, 5.7, 0.38],
  ] as const) {
    const percentWithDefaultQuorum = { oneKey: 0.37, allSets: byDefault, storageWriter: 0.37 };
    const percentWithMinimalQuorum = { oneKey: 0.024, allSets: minimal, storageWriter: 0.024 };
    const both = { nodeDownPercent: 2, percentWithDefaultQuorum, percentWithMinimalQuorum };
    assert.deepEqual(writeDowntime({ sets: setsOf(nodes, 8, WIDE) }), { ...both, percentAsPlanned: percentWithDefaultQuorum });
    const chosen = setsOf(nodes, 8, { ...WIDE, writeQuorum: 13 });
    assert.deepEqual(writeDowntime({ sets: chosen }), { ...both, percentAsPlanned: percentWithMinimalQuorum });
  }
});

test('sets that overlap, or have several drives on a node, give the sum over all combinations of nodes', () => {
  const nodeDown = 0.1;
  for (const [nodes, drives, coding] of [
    [10, 4, { data: 4, parity: 4 }],
    [11, 8, { data: 4, parity: 4, writeQuorum: 5 }],
    [9, 4, { data: 2, parity: 2 }],
    [6, 8, { ...WIDE, writeQuorum: 13 }],
    [5, 12, { data: 6, parity: 6 }],
    [1, 4, { data: 2, parity: 2 }],
  ] as const) {
    const sets = setsOf(nodes, drives, coding);
    let expected = 0;
    for (let mask = 0; mask < 2 ** nodes; mask += 1) {
      const isDown = Array.from({ length: nodes }, (_, node) => Math.floor(mask / 2 ** node) % 2 === 1);
      if (sets.some((set) => set.slots.filter(({ node }) => !isDown[node]).length < quorums(set).write))
        expected += isDown.reduce((product, down) => product * (down ? nodeDown : 1 - nodeDown), 1);
    }
    const { share, isUpperBound } = downtimeOf(sets, nodeDown);
    assert.ok(!isUpperBound && Math.abs(share - expected) < 1e-12, `${nodes} x ${drives}: ${share}, expected ${expected}`);
  }
});

test('a long ring of sets gets an upper bound, which is below that of independent sets', () => {
  const sets = setsOf(35, 16, { ...WIDE, writeQuorum: 13 });
  const { share, isUpperBound } = downtimeOf(sets, 0.02);
  const one = downtimeOf(sets.slice(0, 1), 0.02).share;
  assert.ok(isUpperBound && share > 2 * one && share < (sets.length * one) / 2, `${share}, and ${one} for one set`);
});

test('one key follows the weights, and sets without keys do not count', () => {
  const [mirror] = setsOf(1, 4, { data: 2, parity: 2 });
  const [wide] = setsOf(16, 1, WIDE);
  assert.ok(mirror !== undefined && wide !== undefined);
  const oneKey = (weight: number): number => writeDowntime({ sets: [wide, { ...mirror, weight }] }).percentAsPlanned.oneKey;
  assert.deepEqual([oneKey(0), oneKey(300)], [0.37, 1.6]);
});

test('one object is served by one set, whatever the size of the cluster', () => {
  assert.deepEqual(objectReadLimits({ sets: setsOf(64, 8, WIDE) }), [{ pool: 'p', drives: 16, nodes: 16, percentOfAllDrives: 3.1 }]);
  assert.deepEqual(objectReadLimits({ sets: setsOf(8, 4, WIDE) }), [{ pool: 'p', drives: 16, nodes: 8, percentOfAllDrives: 50 }]);
});
