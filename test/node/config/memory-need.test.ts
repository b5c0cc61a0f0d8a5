/** The memory budget that a node's layout calls for. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memoryNeed, memoryShortage, type NodeShape, neededValue } from '../../../node/config/memory-need.ts';

const GIB = 2 ** 30;
const NARROW = { data: 2, parity: 2 };
const WIDE = { data: 12, parity: 4 };
const LARGE: NodeShape = { cores: 16, nics: 10, nodes: 64, sets: [WIDE] };

const cases: readonly (readonly [Partial<NodeShape>, string])[] = [
  [{ nics: 0 }, '6Gi for the request bodies of 16 cores with 12 + 4 shards'],
  [{ nics: 0, sets: [NARROW, WIDE, NARROW] }, '6Gi for the request bodies of 16 cores with 12 + 4 shards'],
  [{}, '16Gi for the transfers of 16 cores with 63 other nodes'],
  [{ nics: 0, nodes: 256 }, '16Gi for the transfers of 16 cores with 255 other nodes'],
  [{ drivesBudgetBytes: 30 * GIB }, '30Gi for the index of its drives'],
  [{ nodes: 8, sets: [NARROW] }, '5Gi for the RDMA endpoints of 16 cores and 10 NICs among 8 nodes'],
  [{ cores: 2, nics: 16, nodes: 8 }, '3Gi for the RDMA endpoints of 2 cores and 16 NICs among 8 nodes'],
  [{ nics: 1, nodes: 4, sets: [NARROW] }, '2Gi for the request bodies of 16 cores with 2 + 2 shards'],
];

for (const [change, expected] of cases) {
  test(`${JSON.stringify(change)} needs ${expected}`, () => {
    const need = memoryNeed({ ...LARGE, ...change });
    assert.equal(`${neededValue(need)} for ${need.purpose}`, expected);
  });
}

test('the value that is named is enough, and less is not', () => {
  assert.equal(memoryShortage(LARGE, 16 * GIB), undefined);
  assert.equal(memoryShortage(LARGE, 15 * GIB)?.neededBytes, 16 * GIB);
});

test('a trial cluster is short of memory only for its drives', () => {
  const trial = { cores: 4, nics: 1, nodes: 4, sets: [NARROW] };
  assert.equal(memoryShortage(trial, GIB / 4), undefined);
  assert.equal(memoryShortage({ ...trial, drivesBudgetBytes: GIB }, GIB / 4)?.purpose, 'the index of its drives');
  assert.equal(memoryShortage({ ...trial, sets: [WIDE] }, GIB / 4)?.neededBytes, 2 * GIB);
});
