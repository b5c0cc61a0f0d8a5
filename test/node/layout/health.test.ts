/** The assessment and the safety rule, against a model that knows which slots hold each acknowledged write. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { assessSet, type SetFacts, type SlotCondition, type SlotFacts } from '../../../node/layout/health.ts';
import { type Coding, quorums } from '../../../node/layout/quorum.ts';
import { type Replacement, whyNotLost, whyNotReplaced, whyNotStopped } from '../../../node/layout/safety.ts';

const RUNS = { numRuns: 3000 };
const CODINGS = [
  [1, 1],
  [1, 2],
  [2, 1],
  [2, 2],
  [2, 4],
  [4, 2],
  [5, 3],
  [8, 4],
  [4, 4, 5],
  [8, 4, 9],
].map(([data = 0, parity = 0, writeQuorum]): Coding => ({ data, parity, ...(writeQuorum !== undefined && { writeQuorum }) }));

const anyCondition = fc.oneof(
  { weight: 10, arbitrary: fc.constant<SlotCondition>('Redundant') },
  { weight: 2, arbitrary: fc.constant<SlotCondition>('Healing') },
  { weight: 3, arbitrary: fc.constantFrom<SlotCondition>('Unreachable', 'Failed', 'Blank', 'Backfilling') },
);

/** A set with one or two slots on each node, and one of its nodes. */
const anyCase = fc
  .record({
    coding: fc.constantFrom(...CODINGS),
    perNode: fc.constantFrom(1, 2),
    drives: fc.array(fc.record({ condition: anyCondition, space: fc.nat(9) }), { minLength: 12, maxLength: 12 }),
    target: fc.nat(11),
    isTargetDown: fc.boolean(),
  })
  .map(({ coding, perNode, drives, target, isTargetDown }) => {
    const { size } = quorums(coding);
    const node = Math.floor((target % size) / perNode);
    const slots = drives.slice(0, size).map(({ condition, space }, slot): SlotFacts => {
      const own = Math.floor(slot / perNode);
      return { node: own, drive: slot % perNode, condition: isTargetDown && own === node ? 'Unreachable' : condition, full: space === 5 };
    });
    return { set: { id: 0, ...coding, slots } satisfies SetFacts, node };
  });

const answers = ({ condition }: SlotFacts): boolean => ['Redundant', 'Healing', 'Backfilling'].includes(condition);

/**
 * The shards of the least fortunate write, over every choice of the N - W slots that may miss one. A Redundant slot has healed what it
 * missed, and a replaced one has lost what it had.
 */
function worstShards(set: SetFacts, without?: number): number {
  const { size, write } = quorums(set);
  const choices = (from: number, left: number): number[][] =>
    left === 0
      ? [[]]
      : Array.from({ length: size - from }, (_, offset) => from + offset).flatMap((slot) =>
          choices(slot + 1, left - 1).map((rest) => [slot, ...rest]),
        );
  const shardsIf = (missed: readonly number[]): number =>
    set.slots.filter(
      ({ node, condition }, slot) => node !== without && (condition === 'Redundant' || (condition === 'Healing' && !missed.includes(slot))),
    ).length;
  return Math.min(...choices(0, size - write).map(shardsIf));
}

function replacement(node: number, { slots }: SetFacts): Replacement {
  const members = [...new Set(slots.map((slot) => slot.node))].map((id) => ({ id, nodeName: `node-${id}` }));
  return { node, name: `node-${node}`, members, poweredOff: new Set(), confirmation: 'by hand' };
}

test('the state of a set follows from its quorums, and no write has fewer shards than it claims', async () => {
  const states = new Set<string>();
  const property = fc.property(anyCase, ({ set }) => {
    const { size, write, meet } = quorums(set);
    const { state, minShards, full, reason } = assessSet(set);
    states.add(full ? 'full' : state);
    const knowing = set.slots.filter((slot) => answers(slot) && slot.condition !== 'Backfilling').length;
    // protocol.md, "Evaluating responses": W slots that know nothing may hide a newer version.
    const reads = knowing >= meet && knowing >= set.data;
    const writes = set.slots.filter((slot) => answers(slot) && slot.full !== true).length >= write;
    assert.equal(state === 'Offline', !reads);
    assert.equal(state === 'ReadOnly', reads && !writes);
    assert.equal(full, reads && !writes && set.slots.filter(answers).length >= write);
    assert.equal(
      state === 'Healthy',
      worstShards(set) === size && set.slots.every((slot) => slot.condition === 'Redundant' && slot.full !== true),
    );
    assert.equal(state === 'Healthy', reason === '');
    assert.equal(whyNotLost([set], [0]) === undefined, !reads);
    assert.ok(minShards <= worstShards(set));
    assert.ok(minShards >= Math.min(write, worstShards(set)));
  });
  await fc.assert(property, RUNS);
  assert.deepEqual([...states].toSorted(), ['Degraded', 'Healing', 'Healthy', 'Offline', 'ReadOnly', 'full']);
});

test('a node that may stop leaves every write readable, and a writable set writable', async () => {
  let allowed = 0;
  const property = fc.property(anyCase, fc.constantFrom('Writable', 'Readable'), ({ set, node }, keep) => {
    if (whyNotStopped([set], { node, name: 'it', keep }) !== undefined) return;
    allowed += 1;
    const slots = set.slots.map((slot): SlotFacts => (slot.node === node ? { ...slot, condition: 'Unreachable' } : slot));
    const { state } = assessSet({ ...set, slots });
    assert.ok(worstShards(set, node) >= set.data);
    assert.notEqual(state, 'Offline');
    if (keep === 'Writable' && !assessSet(set).full) assert.notEqual(state, 'ReadOnly');
  });
  await fc.assert(property, RUNS);
  assert.ok(allowed > 300, `${allowed} restarts`);
});

test('a node that may be replaced holds no shard that a write needs, whether or not the cluster runs', async () => {
  let allowed = 0;
  const property = fc.property(anyCase, fc.boolean(), fc.boolean(), ({ set, node }, isAutomatic, isClusterStopped) => {
    if (whyNotReplaced([set], { ...replacement(node, set), isAutomatic, isClusterStopped }) !== undefined) return;
    allowed += 1;
    assert.ok(worstShards(set, node) >= set.data);
    const fencing = set.slots.filter((slot) => slot.node !== node && slot.condition !== 'Unreachable');
    assert.ok(fencing.length >= quorums(set).write);
  });
  await fc.assert(property, RUNS);
  assert.ok(allowed > 300, `${allowed} replacements`);
});

test('a fully redundant set spares any node that its write quorum tolerates, and with missed writes only if W exceeds k', () => {
  for (const coding of CODINGS) {
    const { size, write } = quorums(coding);
    const set = {
      id: 0,
      ...coding,
      slots: Array.from({ length: size }, (_, node): SlotFacts => ({ node, drive: 0, condition: 'Redundant' })),
    };
    assert.equal(whyNotReplaced([set], replacement(0, set)) === undefined, size > write);
    const hinted = whyNotReplaced([{ ...set, missedWrites: 1 }], replacement(0, set));
    assert.equal(hinted === undefined, size > write && write > coding.data);
  }
});

test('a set with unrecoverable objects is Degraded, but does not hold back restarts', () => {
  const slots = [0, 7, 10, 0].map((unrecoverable, node): SlotFacts => ({ node, drive: 0, condition: 'Redundant', unrecoverable }));
  const set = { id: 0, data: 2, parity: 2, slots };
  const { state, unrecoverable, minShards, reason } = assessSet(set);
  assert.deepEqual([state, unrecoverable, minShards], ['Degraded', 10, 0]);
  assert.equal(reason, 'at least 10 unrecoverable objects, listed by GET /v1/heal on node 2');
  assert.equal(whyNotStopped([set], { node: 0, name: 'it', keep: 'Writable' }), undefined);
});

test('slow slots may lack any write, and still no restart or replacement leaves one unreadable', async () => {
  let allowed = 0;
  const property = fc.property(anyCase, fc.uniqueArray(fc.nat(11), { minLength: 1, maxLength: 3 }), ({ set, node }, slow) => {
    const isSlow = (slot: SlotFacts): boolean => slow.includes(slot.node) && slot.condition === 'Redundant';
    const reported = { ...set, missedWrites: 1, slots: set.slots.map((slot) => ({ ...slot, slow: isSlow(slot) })) };
    const actual = { ...set, slots: set.slots.map((slot): SlotFacts => (isSlow(slot) ? { ...slot, condition: 'Healing' } : slot)) };
    assert.ok(assessSet(reported).minShards <= worstShards(actual));
    const refusals = [
      whyNotStopped([reported], { node, name: 'it', keep: 'Readable' }),
      whyNotReplaced([reported], replacement(node, set)),
    ];
    if (!refusals.includes(undefined)) return;
    allowed += Number(slow.includes(node));
    assert.ok(worstShards(actual, node) >= set.data);
  });
  await fc.assert(property, RUNS);
  assert.ok(allowed > 50, `${allowed} stops of slow nodes`);
});
