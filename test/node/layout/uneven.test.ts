/** Layouts that every host computes for itself: as even as can be, the same whatever the order, and the same for ever. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { layoutHash } from '../../../node/layout/hash.ts';
import { maximumPerNode } from '../../../node/layout/layout.ts';
import { describeLosses } from '../../../node/layout/losses.ts';
import type { Coding } from '../../../node/layout/quorum.ts';
import { layoutNodes, type UnevenLayoutInput } from '../../../node/layout/uneven.ts';

/** Nodes with any numbers of drives; the last one fills the last set. */
const cluster = fc
  .record({
    size: fc.integer({ min: 2, max: 16 }),
    drives: fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 1, maxLength: 20 }),
    parity: fc.nat(),
  })
  .map(({ size, drives, parity }): UnevenLayoutInput => {
    const rest = drives.reduce((sum, count) => sum + count, 0) % size;
    const counts = rest === 0 ? drives : [...drives, size - rest];
    const m = 1 + (parity % (size - 1));
    return { pool: 'p', nodes: counts.map((count, id) => ({ id: 3 * id, drives: count })), data: size - m, parity: m, weight: 1 };
  });

test('every drive has one slot, and no set has more of a node than it must', async () => {
  await fc.assert(
    fc.property(cluster, (input) => {
      const sets = layoutNodes(input);
      const used = sets.flatMap((set) => set.slots.map((slot) => `${slot.node}/${slot.drive}`));
      const all = input.nodes.flatMap((node) => Array.from({ length: node.drives }, (_, drive) => `${node.id}/${drive}`));
      assert.deepEqual(used.toSorted(), all.toSorted());
      for (const set of sets) {
        assert.equal(set.slots.length, input.data + input.parity);
        for (const { id, drives } of input.nodes) {
          const own = set.slots.filter((slot) => slot.node === id);
          assert.ok(own.length <= Math.ceil(drives / sets.length), `${own.length} of the ${drives} drives of node ${id} in one set`);
        }
      }
    }),
  );
});

test('the order of nodes makes no difference', async () => {
  await fc.assert(
    fc.property(cluster, (input) => {
      assert.deepEqual(layoutNodes({ ...input, nodes: input.nodes.toReversed() }), layoutNodes(input));
    }),
  );
});

// Existing clusters store data in these layouts: a change of any hash would reassign their disks.
const lasting: readonly (readonly [readonly number[], number, number, string])[] = [
  [[2, 2, 2, 2], 2, 2, '7a76c0ec509649c523249f79f0271a373f264a6c9a9fe1eb6a6b77c4a4673a69'],
  [[4, 4, 4], 4, 2, '95124a581e908ab96266822461b364832c9f482eed39a116fbf8efa2137308f6'],
  [[4, 3, 1], 2, 2, '2346a381bead96c4f8bdefa1d1ada31939b71f73f2434bd2746d1bd16a1d97af'],
  [[8, 8, 4, 4], 9, 3, 'c4bb2cc8762c83c68b34d294d212b5f60a3c44cfe3d5fdf3f5e2c454ac87d0b9'],
];

test('what was laid out once is laid out the same for ever', () => {
  for (const [drives, data, parity, expected] of lasting) {
    const nodes = drives.map((count, id) => ({ id, drives: count }));
    const sets = layoutNodes({ pool: 'hosts', nodes, data, parity, weight: 100 });
    assert.equal(layoutHash({ epoch: 1, sets }), expected, drives.join(' '));
  }
});

test('a set is placed on one node only where that cannot be avoided', () => {
  const spread = layoutNodes({ pool: 'p', nodes: [4, 3, 1].map((drives, id) => ({ id, drives })), data: 2, parity: 2, weight: 1 });
  assert.deepEqual(
    spread.map((set) => maximumPerNode(set.slots)),
    [2, 2],
  );
});

function describeCluster(drives: readonly number[], coding: Coding): readonly string[] {
  const nodes = drives.map((count, id) => ({ id, drives: count }));
  const { summary, warnings } = describeLosses(layoutNodes({ pool: 'p', nodes, ...coding, weight: 1 }));
  return [...summary, ...warnings];
}

test('the tolerated failures are described in words', () => {
  assert.deepEqual(describeCluster([2, 2, 2, 2], { data: 2, parity: 2 }), [
    '8 disks of 4 nodes in 2 sets of 2 data + 2 parity shards',
    '50 % of the raw capacity is usable, the rest holds parity',
    'writes tolerate the loss of: 1 node, or 1 disk of each set',
    'reads tolerate the loss of: 2 nodes, or 2 disks of each set',
  ]);
  assert.deepEqual(describeCluster([4], { data: 3, parity: 1 }).slice(2), [
    'writes tolerate the loss of: 1 disk of each set',
    'reads tolerate the loss of: 1 disk of each set',
    'reads and writes stop while a node is down: all disks are on one node, with 1 parity shard',
  ]);
  assert.deepEqual(describeCluster([4, 4], { data: 2, parity: 2 }).slice(2), [
    'writes tolerate the loss of: 1 disk of each set',
    'reads tolerate the loss of: 1 node, or 2 disks of each set',
    'writes stop while a node is down: up to 2 of the 4 disks of a set are on one node, with 2 parity shards',
  ]);
});
