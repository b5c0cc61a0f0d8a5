/** The steps by which pools are added and decommissioned, their plan, and which layouts nodes accept. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeMovePlan, planMoves } from '../../../node/layout/move-plan.ts';
import { setsInUse, sourcesOf, withHash, withMove, withoutMoves, withSets } from '../../../node/layout/moves.ts';
import { type LayoutDecision, nextLayout, type PoolWish, withPools } from '../../../node/layout/next-layout.ts';
import { summarizeRebalance } from '../../../node/layout/progress.ts';
import { type Layout, whyNotSuccessor } from '../../../node/layout/succession.ts';
import { whyNotWrittenOff, writeOff } from '../../../node/layout/write-off.ts';
import { FIRST, GIB, pool, reportsOf, type World } from './pool-fixture.ts';

const leaving = { decommission: true };
const weightsOf = ({ sets }: Layout): string => sets.map(({ id, weight }) => `${id}:${weight}`).join(' ');
const statesOf = ({ pools }: LayoutDecision): string => pools.map(({ state, reason }) => (reason ? `${state}/${reason}` : state)).join(' ');
const unfinished: World = { progress: () => ({ complete: false }) };

/** Passes until nothing changes. Every node, however long it was away, accepts each layout. */
function settle(first: Layout, wishes: readonly PoolWish[], world: World = {}): LayoutDecision & { readonly steps: string[] } {
  const [layouts, steps] = [[first], [] as string[]];
  for (let decision: LayoutDecision = { layout: first, pools: [] }; ;) {
    const remembered = wishes.map((wish, index) => ({ ...wish, state: decision.pools[index]?.state }));
    const next = nextLayout(decision.layout, remembered, reportsOf(decision.layout, world));
    if (next.layout === decision.layout && statesOf(next) === statesOf(decision)) return { ...next, steps };
    for (const earlier of layouts) assert.equal(whyNotSuccessor(earlier, next.layout), undefined);
    layouts.push(next.layout);
    steps.push(`${next.layout.epoch} | ${weightsOf(next.layout)} | ${statesOf(next)}`);
    decision = next;
  }
}

test('a pool that replaces another is filled first, one step per epoch', () => {
  const { steps, layout } = settle(FIRST, [pool('a', leaving), pool('b')]);
  assert.deepEqual(steps, [
    '2 | 0:100 1:100 2:0 3:0 | Active/DecommissionQueued Joining',
    '2 | 0:100 1:100 2:0 3:0 | Active/DecommissionQueued Filling',
    '3 | 0:100 1:100 2:100 3:100 | Active/DecommissionQueued Filling',
    '4 | 0:100 1:100 2:100 3:100 | Active/DecommissionQueued Active',
    '5 | 0:0 1:0 2:100 3:100 | Decommissioning Active',
    '6 | 0:0 1:0 2:100 3:100 | Decommissioning Active',
    '7 | 2:100 3:100 | Decommissioned Active',
  ]);
  assert.deepEqual([layout.placementEpoch, layout.moves, layout.retiredSets], [6, undefined, [0, 1]]);
});

test('a pool says why it waits if no node is ready, or if a node that is behind keeps a finished move in the layout', () => {
  const wishes = [pool('a'), pool('b')];
  const starting = reportsOf(FIRST).map((report) => ({ ...report, clusterVersion: 0 }));
  assert.equal(statesOf(nextLayout(FIRST, wishes, starting)), 'Active Pending/WaitingForNodes');
  const { layout } = settle(FIRST, wishes, unfinished);
  const behind = reportsOf(layout).map((report) => (report.node === 1 ? { ...report, epoch: 2 } : report));
  assert.equal(nextLayout(layout, wishes, behind).pools[1]?.message, 'node 1 has layout epoch 2: expected 3');
});

test('weights follow usable bytes and the weights of the pools, and set IDs are not reused', () => {
  const grown = settle(FIRST, [pool('a'), pool('b', {}, 1), pool('c', { weight: 50 })], { capacityGib: { b: 200 } }).layout;
  assert.equal(weightsOf(grown), '0:100 1:100 2:300 3:300 4:50 5:50');
  const shrunk = settle(grown, [pool('a'), pool('b'), pool('c', leaving)]).layout;
  assert.equal(weightsOf(settle(shrunk, [pool('a'), pool('b'), pool('d')]).layout), '0:100 1:100 2:300 3:300 6:100 7:100');
});

test('nothing changes while a reachable node is behind or a new drive is missing', () => {
  const wishes = [pool('a'), pool('b')];
  assert.equal(nextLayout(FIRST, wishes, []).layout, FIRST);
  const joined = withPools(FIRST, [pool('b')]);
  const filling = [pool('a'), pool('b', { state: 'Filling' })];
  const behind = reportsOf(joined).map((report) => (report.node === 1 ? { ...report, epoch: 1 } : report));
  assert.equal(nextLayout(joined, filling, behind).pools[1]?.message, 'node 1 has layout epoch 1: expected 2');
  const without = (lost: number) => reportsOf(joined).filter(({ node }) => node !== lost);
  assert.equal(nextLayout(joined, filling, without(5)).pools[1]?.message, 'drive 0 of node 5 does not serve yet');
  assert.equal(statesOf(nextLayout(joined, wishes, without(5))), 'Active Joining/WaitingForNodes');
  assert.equal(nextLayout(joined, filling, without(1)).layout.epoch, 3);
});

test('a move ends only by the newest report of every source, for this placement epoch', () => {
  const wishes = [pool('a'), pool('b')];
  const moving = settle(FIRST, wishes, unfinished).layout;
  const ends = (...worlds: World[]): boolean =>
    nextLayout(
      moving,
      wishes,
      worlds.flatMap((world) => reportsOf(moving, world)),
    ).layout !== moving;
  assert.equal(ends({ progress: (set) => ({ complete: set !== 1 }) }), false);
  assert.equal(ends({ progress: () => ({ placementEpoch: 2 }) }), false);
  assert.equal(ends({ progress: () => ({ sequence: 9 }) }, unfinished), true);
});

test('a decommission is refused if the objects do not fit or no pool is left, and waits for a purge', () => {
  const grown = settle(FIRST, [pool('a'), pool('b')]).layout;
  const wishes = [pool('a', leaving), pool('b')];
  const full = settle(grown, wishes, { usedGib: { a: 43, b: 43 } });
  assert.deepEqual([full.layout, statesOf(full)], [grown, 'Active/InsufficientCapacity Active']);
  assert.match(full.pools[0]?.message ?? '', /pool b would be 86% full: expected at most 85%/);
  assert.equal(statesOf(settle(grown, wishes, { usedGib: { a: 42, b: 42 } })), 'Decommissioned Active');
  assert.equal(statesOf(settle(FIRST, [pool('a', leaving)])), 'Active/LastPool');
  assert.equal(statesOf(settle(grown, wishes, { progress: (set) => ({ needsPurge: set === 2 }) })), 'Active/DecommissionQueued Active');
});

test('a growth interrupts a decommission, which continues although its wish was withdrawn', () => {
  const draining = settle(settle(FIRST, [pool('a'), pool('b')]).layout, [pool('a', leaving), pool('b')], unfinished).layout;
  const wishes = [pool('a'), pool('b'), pool('c')];
  const both = settle(draining, wishes, unfinished);
  assert.equal(statesOf(both), 'Decommissioning Active Filling');
  assert.deepEqual(
    both.layout.moves?.map(({ weights }) => weights.join(' ')),
    ['100 100 100 100 0 0', '0 0 100 100 0 0'],
  );
  const drained = withoutMoves(both.layout);
  assert.equal(weightsOf(nextLayout(drained, wishes, reportsOf(drained)).layout), '2:100 3:100 4:100 5:100');
});

test('a pool that has only joined leaves without a move', () => {
  const { layout } = settle(withPools(FIRST, [pool('b')]), [pool('a'), pool('b', leaving)]);
  assert.deepEqual([weightsOf(layout), layout.placementEpoch], ['0:100 1:100', undefined]);
});

test('a node rejects steps that would hide objects', () => {
  const joined = withPools(FIRST, [pool('b')]);
  const moving = withMove(joined, new Map([[2, 100]]));
  const grown = withoutMoves(moving);
  const drained = withoutMoves(withMove(grown, new Map([[0, 0]])));
  const cases: readonly (readonly [Layout, Layout, RegExp])[] = [
    [joined, withHash({ ...moving, moves: [] }), /expected a move from the weights of epoch 2/],
    [joined, withMove(joined, new Map([[0, 50]])), /only fills empty sets/],
    [joined, withMove(joined, new Map([[0, 0]]).set(2, 100)), /only fills empty sets/],
    [moving, withMove(moving, new Map([[0, 0]])), /without other moves/],
    [moving, withHash({ ...grown, placementEpoch: 3 }), /moves: expected those of epoch 3/],
    [moving, withSets(moving, moving.sets.slice(1)), /set 0 holds objects/],
    [drained, withMove(drained, new Map([[0, 100]])), /only fills empty sets/],
    [drained, withHash({ ...drained, epoch: 7, retiredSets: [] }), /retired_sets/],
    [grown, withHash({ ...FIRST, epoch: 9 }), /placement_epoch = 0: expected 4/],
  ];
  for (const [current, next, reason] of cases) assert.match(whyNotSuccessor(current, next) ?? '', reason);
});

test('a move ends without the sets that were written off during it', () => {
  const wishes = [pool('a'), pool('b')];
  const growing = settle(FIRST, wishes, unfinished).layout;
  for (const [lost, sources, weights] of [
    [[1], [0], '0:100 1:0 2:100 3:100'],
    [[2], [0, 1], '0:100 1:100 2:0 3:100'],
    [[2, 3], [], '0:100 1:100 2:0 3:0'],
  ] as const) {
    const next = writeOff(growing, lost);
    assert.deepEqual([whyNotWrittenOff(growing, lost), whyNotSuccessor(growing, next), next.moves], [undefined, undefined, growing.moves]);
    assert.deepEqual([[...sourcesOf(next)], setsInUse(next).length], [sources, 4 - lost.length]);
    assert.equal(settle(next, wishes, { progress: () => ({ placementEpoch: growing.epoch }) }).layout, next);
    const { layout } = settle(next, wishes);
    assert.deepEqual([weightsOf(layout), layout.moves], [weights, undefined]);
  }
  const interrupted = settle(growing, [...wishes, pool('c')], unfinished).layout;
  assert.match(whyNotWrittenOff(interrupted, [1]) ?? '', /interrupted another move/);
});

test('a pool that is lost during its decommission stays in the layout until the move has ended', () => {
  const wishes = [pool('a', leaving), pool('b', leaving), pool('c')];
  const draining = settle(settle(FIRST, [pool('a'), pool('b'), pool('c')]).layout, wishes, unfinished).layout;
  assert.equal(whyNotWrittenOff(draining, [0, 1]), undefined);
  const next = writeOff(draining, [0, 1]);
  assert.equal(settle(next, wishes, unfinished).layout, next);
  assert.equal(weightsOf(settle(next, wishes).layout), '4:100 5:100');
});

test('a write-off after a move is a new placement', () => {
  const moving = settle(FIRST, [pool('a'), pool('b')], unfinished).layout;
  const grown = withoutMoves(moving);
  const next = writeOff(grown, [1]);
  assert.deepEqual([next.placementEpoch, whyNotSuccessor(grown, next)], [6, undefined]);
  assert.match(whyNotSuccessor(grown, withHash({ ...next, placementEpoch: 4 })) ?? '', /placement_epoch = 4: expected more than 4/);
  assert.equal(settle(next, [pool('a'), pool('b')]).layout, next);
  assert.equal(weightsOf(settle(next, [pool('a', leaving), pool('b')]).layout), '2:100 3:100');
});

test('the summary adds up the sources and names the most serious reason', () => {
  const { layout } = settle(FIRST, [pool('a'), pool('b')], unfinished);
  const half = { complete: false, movedBytes: 100, plannedBytes: 400, bytesPerSecond: 10 };
  const summary = (progress: NonNullable<World['progress']>, of = layout) => summarizeRebalance(of, reportsOf(of, { progress }));
  assert.deepEqual(
    summary(() => half),
    { state: 'Moving', message: '', movedBytes: 200, plannedBytes: 800, bytesPerSecond: 20, secondsLeft: 30, stuck: [] },
  );
  assert.equal(summary((set) => ({ ...half, waiting: set === 1 ? 'TargetFull' : 'Paused' }))?.state, 'TargetFull');
  const halted = summary((set) => (set === 1 ? { ...half, waiting: 'TargetFull' } : half));
  assert.deepEqual([halted?.bytesPerSecond, halted?.secondsLeft], [10, undefined]);
  assert.equal(summary(() => ({ needsPurge: true }), withoutMoves(layout))?.state, 'Purging');
  assert.equal(
    summary(() => ({}), withoutMoves(layout)),
    undefined,
  );
});

test('the plan names what moves, how long it takes and what is tolerated', () => {
  const drives = reportsOf(FIRST).flatMap((report) => report.drives);
  const plan = (driveBytes?: number) => {
    const wishes = [pool('a', leaving), { ...pool('b', {}, 1), driveBytes }];
    return describeMovePlan(planMoves({ layout: FIRST, wishes, drives, rateBytesPerSecond: GIB / 4 }));
  };
  assert.deepEqual(plan().toSpliced(7, 3), [
    'Fill pool b: moves about 24.0 GiB, 60% of all objects',
    '  time: at least 1m36s at the rate limit',
    '  afterwards: the drives of pool b are 4% full',
    '  meanwhile, writes tolerate the loss of 1 of the nodes, or 1 of the drives of each set',
    '  meanwhile, reads tolerate the loss of 1 of the nodes, or 1 of the drives of each set',
    'Decommission pool a: moves about 16.0 GiB, 40% of all objects',
    '  time: at least 1m4s at the rate limit',
    'Note: the drives of pool b are assumed to have 100.0 GiB each',
  ]);
  assert.match(plan(5 * GIB).at(-1) ?? '', /^Decommission pool a: refused, because the drives of pool b would be 134% full/);
});
