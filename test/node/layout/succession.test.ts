/** Which layouts may follow each other, and what that means for the place of keys. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { layoutKeysOf, layoutOf } from '../../../node/config/layout-record.ts';
import { compareConfigs } from '../../../node/config/reload.ts';
import { checkRules } from '../../../node/config/rules.ts';
import { layoutHash } from '../../../node/layout/hash.ts';
import { withMove, withSets } from '../../../node/layout/moves.ts';
import { type Layout, whyNotSuccessor } from '../../../node/layout/succession.ts';
import { whyNotWrittenOff, writeOff } from '../../../node/layout/write-off.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { placeKey } from './place-key.ts';

const set = (id: number, weight: number, nodes = [0, 1, 2, 3]) => {
  return { id, pool: 'p0', data: 2, parity: 2, weight, slots: nodes.map((node) => ({ node, drive: id })) };
};
const layout = (epoch: number, sets: Layout['sets']): Layout => ({ epoch, hash: layoutHash({ epoch, sets }), sets });
const places = ({ sets }: Layout): number[] =>
  Array.from({ length: 1000 }, (_, key) => placeKey({ bucketId: 7n, key: Buffer.from(String(key)) }, sets));
const first = layout(1, [set(0, 100), set(1, 100), set(2, 100)]);

test('a set of weight 0 joins and leaves without moving a key', () => {
  const joined = layout(2, [...first.sets, set(3, 0)]);
  assert.equal(whyNotSuccessor(first, joined), undefined);
  assert.equal(whyNotSuccessor(joined, layout(3, first.sets)), undefined);
  assert.deepEqual(places(joined), places(first));
});

test('a layout that would hide objects is no successor', () => {
  const cases: readonly (readonly [Layout, RegExp])[] = [
    [layout(1, [...first.sets, set(3, 0)]), /the hash of epoch 1/],
    [layout(2, [...first.sets, set(3, 100)]), /set 3 has weight 100/],
    [layout(2, [set(0, 100), set(1, 0), set(2, 100)]), /set 1 holds objects/],
    [layout(2, [set(0, 100), set(1, 50), set(2, 100)]), /set 1 holds objects/],
    [layout(2, [set(0, 100), set(1, 100, [1, 0, 2, 3]), set(2, 100)]), /set 1 holds objects/],
    [layout(2, first.sets.toReversed()), /in the order of epoch 1/],
  ];
  for (const [next, reason] of cases) assert.match(whyNotSuccessor(first, next) ?? '', reason);
  assert.match(whyNotSuccessor(layout(2, first.sets), first) ?? '', /layout.epoch = 1: expected at least 2/);
  // Where no set has a weight, all count as equal.
  assert.match(whyNotSuccessor(layout(1, [set(0, 0)]), layout(2, [set(0, 0), set(1, 0)])) ?? '', /set 1 has weight 0/);
});

test('a write-off moves only the keys of its sets, skips an epoch, and is final', () => {
  const next = writeOff(first, [1]);
  assert.equal(whyNotSuccessor(first, next), undefined);
  const before = places(first);
  assert.ok(places(next).every((id, key) => id !== 1 && (before[key] === 1 || before[key] === id)));
  assert.notEqual(next.hash, layoutHash({ epoch: next.epoch, sets: next.sets }));
  assert.match(whyNotSuccessor(layout(2, first.sets), next) ?? '', /only those of epoch 4 or later/);
  assert.match(whyNotSuccessor(next, layout(4, first.sets)) ?? '', /layout.write_offs/);
  assert.match(whyNotWrittenOff(next, [1]) ?? '', /holds no objects/);
  assert.match(whyNotWrittenOff(next, [0, 2]) ?? '', /no set would be left/);
});

test('a configuration with a write-off during a move is valid only with the placement epoch of the write-off', () => {
  const config = sampleConfig();
  const joined = withSets(layoutOf(config), [...config.sets, set(1, 0)]);
  const next = writeOff(withMove(joined, new Map([[1, 100]])), [0]);
  const isRefused = (of: Layout): boolean =>
    checkRules({ ...config, ...layoutKeysOf(of) }).some(({ path }) => path === 'layout.placement_epoch');
  assert.deepEqual([next, { ...next, placementEpoch: 3 }].map(isRefused), [false, true]);
});

test('sets on other nodes are added live; one on this node waits for a restart, together with its epoch', () => {
  const config = sampleConfig();
  const withSet = (nodes: number[]) => {
    const sets = [...config.sets, set(1, 0, nodes)];
    return compareConfigs(config, { ...config, sets, layout: { epoch: 2, hash: layoutHash({ epoch: 2, sets }) } });
  };
  const keys = ['layout.epoch', 'layout.hash', 'sets'];
  assert.deepEqual(withSet([4, 5, 6, 7]), { live: keys, restart: [], refused: [] });
  assert.deepEqual(withSet([0, 1, 2, 3]), { live: [], restart: keys, refused: [] });
});
