/** What a slow member means for the health of its erasure sets, and for restarts and replacements. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assessSet, type SetFacts, type SlotCondition } from '../../../node/layout/health.ts';
import { whyNotReplaced, whyNotStopped } from '../../../node/layout/safety.ts';
import { withMissedWrites } from '../../../node/layout/slot-reports.ts';
import { mergeSlowMembers, withSlowSlots } from '../../../node/layout/slow-members.ts';
import { sampleSlowMember } from '../sample-slow-member.ts';

/** Two slots on each node. */
function setOf(data: number, parity: number, conditions: Readonly<Record<number, SlotCondition>> = {}): SetFacts {
  const slots = Array.from({ length: data + parity }, (_, slot) => ({
    node: slot >> 1,
    drive: slot % 2,
    condition: conditions[slot >> 1] ?? 'Redundant',
  }));
  return { id: 0, data, parity, slots };
}

const slowed = (set: SetFacts, ...members: Parameters<typeof withSlowSlots>[1]): SetFacts[] =>
  withMissedWrites([withSlowSlots(set, members)], 500);
const restart = (sets: readonly SetFacts[], node: number): string | undefined =>
  whyNotStopped(sets, { node, name: `node-${node}`, keep: 'Writable' })?.message;
const replace = (sets: readonly SetFacts[], node: number): string | undefined =>
  whyNotReplaced(sets, { node, name: `node-${node}`, poweredOff: new Set(), confirmation: '' });

test('a slow slot votes, but its set is Degraded and has only the shards of a write quorum', () => {
  const { state, voting, minShards, reason } = assessSet(withSlowSlots(setOf(12, 4), [sampleSlowMember(3, 'Drive', { drive: 1 })]));
  assert.deepEqual([state, voting, minShards, reason], ['Degraded', 16, 14, 'slot 7 (node 3, drive 1) is slow']);
});

test('a set stays writable if a further node fails, and a node that is down is not also slow', () => {
  const set = withSlowSlots(setOf(12, 4, { 0: 'Unreachable' }), [sampleSlowMember(0, 'Node'), sampleSlowMember(3, 'Link')]);
  assert.equal(assessSet(set).state, 'Degraded');
  assert.deepEqual(
    set.slots.flatMap(({ slow }, slot) => (slow === true ? [slot] : [])),
    [6, 7],
  );
});

test('neighbors wait for a slow member, which the message names', () => {
  const sets = slowed(setOf(12, 4), sampleSlowMember(3, 'Node'));
  const message = 'set 0: without node-0, 12 of 16 slots remain and 14 are required; also unavailable: 2 of 2 drives of member 3 (slow)';
  assert.equal(restart(sets, 0), message);
  assert.equal(replace(sets, 0), message);
  assert.match(restart(slowed(setOf(5, 3), sampleSlowMember(3, 'Drive')), 0) ?? '', /\(slot 6 of member 3 is slow;/);
});

test('a node waits neither for its own slowness nor for its hints, even if it does not report', () => {
  for (const [data, parity] of [
    [12, 4],
    [5, 3],
  ] as const) {
    for (const cause of ['Node', 'Link', 'Drive'] as const) {
      const sets = slowed(setOf(data, parity, cause === 'Node' ? { 3: 'Unreported' } : {}), sampleSlowMember(3, cause));
      assert.deepEqual([restart(sets, 3), replace(sets, 3)], [undefined, undefined], `${data} + ${parity}, ${cause}`);
    }
  }
});

test('a slow node still waits for another member that is down, healing or slow', () => {
  const own = sampleSlowMember(3, 'Node');
  for (const condition of ['Unreachable', 'Healing'] as const)
    assert.match(restart(slowed(setOf(12, 4, { 0: condition }), own), 3) ?? '', /^set 0: /);
  assert.match(restart(slowed(setOf(12, 4), own, sampleSlowMember(0, 'Drive')), 3) ?? '', /member 0 \(slow\)/);
});

test('hints count only against the sets with a slow slot', () => {
  const sets = [withSlowSlots(setOf(5, 3), [sampleSlowMember(3, 'Drive')]), setOf(5, 3)];
  assert.deepEqual(
    withMissedWrites(sets, 9).map(({ missedWrites }) => missedWrites),
    [9, 0],
  );
});

test('reports are merged into one entry for each slow node and drive, with the longest time', () => {
  const [node, drive] = [sampleSlowMember(3, 'Node'), sampleSlowMember(0, 'Drive')];
  const other = { ...drive, drive: 1 };
  const reports = [{ slowMembers: [node, other] }, undefined, {}, { slowMembers: [{ ...node, drive: 1, seconds: 2 }, drive] }];
  assert.deepEqual(mergeSlowMembers(reports), [drive, other, node]);
});
