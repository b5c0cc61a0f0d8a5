/** Automatic replacement: when a spare takes over, and that no order of failures, partitions and operator restarts makes it unsafe. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { quorums } from '../../../../node/layout/quorum.ts';
import type { MemberStatus } from '../../../../operator/api/status.ts';
import type { Snapshot } from '../../../../operator/plan/snapshot.ts';
import { DELAY_SECONDS, Fleet } from './fleet.ts';

const CODING = { data: 4, parity: 4 };

/** Two sets of 4+4 without a common node: members 0 to 7, and 8 to 15. Each tolerates two failures for writes. */
function twoSets(settings?: object): Fleet {
  const fleet = new Fleet({ members: 16, spares: 4, setSize: 8, parity: CODING.parity });
  fleet.automate(settings);
  return fleet;
}

test('a spare takes over after the delay, and the status is not rewritten meanwhile', () => {
  const fleet = twoSets();
  fleet.off.add('node-3');
  fleet.run();
  const waiting = fleet.status;
  assert.match(fleet.membership, /^False ReplacementScheduled: member 3 \(node-3\) is down; .* at 2026-01-01T00:10:00.000Z$/);
  fleet.run(DELAY_SECONDS - 1);
  assert.deepEqual(fleet.status, waiting);
  fleet.run(1);
  assert.deepEqual([fleet.moved(), fleet.member(3).nodeName, fleet.member(3).downSince], [[3], 'node-16', undefined]);
});

test('without the field, no node is replaced', () => {
  const fleet = new Fleet({ members: 4, spares: 1, setSize: 4, parity: 2 });
  fleet.off.add('node-3');
  fleet.run(4000);
  assert.deepEqual([fleet.moved(), fleet.member(3).downSince], [[], undefined]);
});

const withoutAnswers = (snapshot: Snapshot): Snapshot => ({ ...snapshot, answers: new Map() });

const interruptions: Readonly<Record<string, (fleet: Fleet) => void>> = {
  'the node returns': (fleet) => {
    fleet.off.delete('node-3');
    fleet.pass();
    fleet.off.add('node-3');
  },
  'the operator restarts': (fleet) => fleet.restartOperator(),
  'the operator makes no pass for an hour': (fleet) => fleet.pass(3600),
  'the operator reaches no node': (fleet) => fleet.pass(1, withoutAnswers),
  'the reports are stale': (fleet) => fleet.pass(1, (snapshot) => ({ ...snapshot, nowMs: snapshot.nowMs + 11_000 })),
  'a partition hides more nodes': (fleet) => {
    fleet.off.add('node-8').add('node-9');
    fleet.run(10 * DELAY_SECONDS);
    assert.match(fleet.membership, /^False TooManyNodesDown: .* 3 members .* is 2: node-3, node-8, node-9$/);
    for (const name of ['node-8', 'node-9']) fleet.off.delete(name);
  },
};

for (const [name, interrupt] of Object.entries(interruptions)) {
  test(`the delay starts over if ${name}`, () => {
    const fleet = twoSets();
    fleet.off.add('node-3');
    fleet.run(DELAY_SECONDS - 20);
    interrupt(fleet);
    fleet.run(DELAY_SECONDS - 1);
    assert.deepEqual(fleet.moved(), []);
    fleet.run(1);
    assert.deepEqual(fleet.moved(), [3]);
  });
}

test('a node is not down while its peers reach it or its kubelet reports, nor while it is cordoned', () => {
  const hidden = twoSets();
  hidden.editNode('node-3', { ready: false });
  hidden.run(2 * DELAY_SECONDS, (snapshot) => ({ ...snapshot, answers: new Map([...snapshot.answers].filter(([id]) => id !== 3)) }));
  const crashing = twoSets();
  crashing.off.add('node-3');
  crashing.run(2 * DELAY_SECONDS, (snapshot) => ({ ...snapshot, nodes: crashing.snapshot.nodes }));
  const cordoned = twoSets();
  cordoned.off.add('node-3');
  cordoned.editNode('node-3', { cordoned: true });
  cordoned.run(2 * DELAY_SECONDS);
  assert.deepEqual([hidden.moved(), crashing.moved(), cordoned.moved()], [[], [], []]);
});

test('members of one set are replaced one after the other, and a member of another set does not wait', () => {
  const fleet = twoSets({ maxUnavailableNodes: 3 });
  fleet.off.add('node-1').add('node-2').add('node-9');
  fleet.run(2 * DELAY_SECONDS);
  assert.deepEqual(fleet.moved(), [1, 9]);
  assert.match(fleet.membership, /member 2 \(node-2\) is down; a spare replaces it after the backfill of member 1/);
  fleet.healing.clear();
  fleet.run();
  assert.deepEqual(fleet.moved(), [1, 2, 9]);
});

test('a set without write quorum waits for its nodes', () => {
  const fleet = twoSets({ maxUnavailableNodes: 3 });
  fleet.off.add('node-1').add('node-2').add('node-3');
  fleet.run(2 * DELAY_SECONDS);
  assert.deepEqual(fleet.moved(), []);
  assert.match(fleet.membership, /^False ReplacementUnsafe: .*set 0 has no write quorum/);
});

test('a spare matches the selector, and a replaced node becomes one only with the label of its replacement', () => {
  const labels = { spare: 'yes' };
  const fleet = twoSets({ spareSelector: { matchLabels: labels } });
  fleet.off.add('node-3');
  fleet.run();
  assert.match(fleet.membership, /^False NoEligibleSpare: .*node-16 label spare is absent, not yes/);
  for (const name of ['node-3', 'node-18']) fleet.editNode(name, { labels });
  fleet.run(DELAY_SECONDS);
  assert.equal(fleet.member(3).nodeName, 'node-18');
  fleet.healing.clear();
  fleet.off.clear();
  fleet.off.add('node-5');
  fleet.editNode('node-3', { labels: { ...labels, 'openlake.dev/drives-wiped': '3-7' } });
  fleet.run(DELAY_SECONDS);
  assert.match(fleet.membership, /replace it: node-3 has the outdated drives of member 3: .*drives-wiped=3-0/);
  fleet.editNode('node-3', { labels: { ...labels, 'openlake.dev/drives-wiped': '3-0' } });
  fleet.run();
  assert.deepEqual([fleet.member(5).nodeName, fleet.member(3).previousNodes], ['node-3', undefined]);
});

const step = fc.oneof(
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('toggle'), nodes: fc.uniqueArray(fc.nat(19), { minLength: 1, maxLength: 1 }) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('toggle'), nodes: fc.uniqueArray(fc.nat(19), { minLength: 3, maxLength: 8 }) }) },
  { weight: 6, arbitrary: fc.record({ kind: fc.constantFrom('wait', 'wait', 'wait', 'heal', 'restart', 'blind', 'restore') }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('request'), id: fc.nat(15), node: fc.integer({ min: 14, max: 19 }) }) },
);

/** The same cluster as the operator's, with what really happened to its machines. */
class Witness {
  readonly fleet: Fleet = twoSets({ afterSeconds: 100 });
  /** Since when each machine has been off, under the eyes of one operator. */
  readonly offSinceMs: Map<string, number> = new Map();
  request: { readonly id: number; readonly incarnation: number; readonly nodeName: string } | undefined;
  automatic = 0;

  pass(seconds: number): void {
    const { fleet } = this;
    const before = fleet.status.members ?? [];
    const healing = new Set(fleet.healing);
    fleet.pass(seconds);
    for (const name of this.offSinceMs.keys()) if (!fleet.off.has(name)) this.offSinceMs.delete(name);
    for (const name of fleet.off) if (!this.offSinceMs.has(name)) this.offSinceMs.set(name, fleet.snapshot.nowMs);
    const moved = before.filter(({ id, nodeName }) => fleet.member(id).nodeName !== nodeName);
    assert.ok(moved.length <= 1, 'one member moves per pass');
    assert.equal(new Set(fleet.status.members?.map(({ nodeName }) => nodeName)).size, before.length);
    for (const old of before) assert.equal(fleet.member(old.id).incarnation ?? 0, (old.incarnation ?? 0) + (moved.includes(old) ? 1 : 0));
    for (const old of moved) this.#checkMove(old, { before, healing });
  }

  #checkMove(old: MemberStatus, { before, healing }: { readonly before: readonly MemberStatus[]; readonly healing: Set<number> }): void {
    const { off, snapshot } = this.fleet;
    const now = this.fleet.member(old.id);
    const others = before.filter(({ id }) => id !== old.id && id >> 3 === old.id >> 3);
    const up = others.filter(({ nodeName }) => !off.has(nodeName));
    assert.ok(!off.has(now.nodeName));
    assert.ok(up.filter(({ id }) => !healing.has(id)).length >= CODING.data, 'k slots are fully redundant');
    const isRequested = this.request?.id === old.id && this.request.incarnation === now.incarnation;
    if (!isRequested || !off.has(old.nodeName)) assert.ok(up.length >= quorums(CODING).write, 'the set keeps its write quorum');
    if (isRequested) return;
    this.automatic += 1;
    assert.ok(snapshot.nowMs - (this.offSinceMs.get(old.nodeName) ?? snapshot.nowMs) >= 100_000, 'it was off for the whole delay');
    assert.ok(before.filter(({ id, nodeName }) => off.has(nodeName) || healing.has(id)).length <= 2, 'few members are unavailable');
    assert.ok(!others.some(({ id }) => healing.has(id)), 'no other member of the set is being backfilled');
  }
}

type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

function take(witness: Witness, next: Step): void {
  const { fleet } = witness;
  if ('nodes' in next) for (const name of next.nodes.map((node) => `node-${node}`)) if (!fleet.off.delete(name)) fleet.off.add(name);
  if ('id' in next) {
    witness.request = { id: next.id, incarnation: (fleet.member(next.id).incarnation ?? 0) + 1, nodeName: `node-${next.node}` };
    fleet.request(witness.request);
  }
  if (next.kind === 'heal') fleet.healing.clear();
  if (next.kind === 'restore') fleet.off.clear();
  if (next.kind === 'restart') fleet.restartOperator();
  if (next.kind === 'blind') fleet.pass(1, withoutAnswers);
  if (next.kind === 'restart' || next.kind === 'blind') witness.offSinceMs.clear();
  for (const seconds of next.kind === 'wait' ? [55, 55, 1] : [1]) witness.pass(seconds);
}

test('in any order of failures, partitions, requests and operator restarts, every move is safe', async () => {
  const failure: Step[] = [{ kind: 'toggle', nodes: [3] }, { kind: 'wait' }];
  let automatic = 0;
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 25 }), (steps) => {
      const witness = new Witness();
      for (const next of steps) take(witness, next);
      automatic += witness.automatic;
    }),
    { numRuns: 30, examples: [[failure]] },
  );
  assert.ok(automatic > 0);
});
