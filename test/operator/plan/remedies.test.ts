/** Carries out what docs/operating/troubleshooting.md advises for the reasons of a blocked replacement or pool change. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planPass } from '../../../operator/plan/pass.ts';
import { runningSnapshot } from '../sample-snapshot.ts';
import { condition } from './pass-views.ts';
import { GrowingFleet } from './pools/growing-fleet.ts';
import { DELAY_SECONDS, Fleet } from './replace/fleet.ts';

type Change<Cluster> = (fleet: Cluster) => void;
/** A remedy, and what is true after it. */
type Remedies<Cluster> = Readonly<Record<string, readonly [Change<Cluster>, string]>>;
type Problem<Cluster> = { readonly reason: string; readonly cause: Change<Cluster>; readonly remedies: Remedies<Cluster> };

const entry = (nodeName: string, incarnation = 1): object => ({ id: 3, incarnation, nodeName });

const replacements: readonly Problem<Fleet>[] = [
  {
    reason: 'ReplacementInvalid',
    cause: (fleet) => {
      fleet.off.add('node-16');
      fleet.request(entry('node-16'));
    },
    remedies: {
      'the entry is corrected': [(fleet) => fleet.request(entry('node-17')), 'node-17'],
      'the entry is removed': [(fleet) => fleet.request(), 'node-3'],
      'the node is prepared': [(fleet) => fleet.off.clear(), 'node-16'],
    },
  },
  {
    reason: 'NoEligibleSpare',
    cause: (fleet) => {
      fleet.automate({ spareSelector: { matchLabels: { spare: 'yes' } } });
      fleet.off.add('node-3');
    },
    remedies: {
      'a spare is added': [(fleet) => fleet.editNode('node-17', { labels: { spare: 'yes' } }), 'node-17'],
      'the node is replaced manually': [(fleet) => fleet.request(entry('node-16')), 'node-16'],
    },
  },
  {
    reason: 'ReplacementUnsafe',
    cause: (fleet) => {
      for (const id of [1, 2, 3]) fleet.off.add(`node-${id}`);
      fleet.request(entry('node-16'));
    },
    remedies: {
      'other members return': [(fleet) => ['node-1', 'node-2'].forEach((name) => fleet.off.delete(name)), 'node-16'],
      'all that are lost are powered off and replaced': [
        (fleet) => fleet.request(...[3, 2, 1].map((id) => ({ id, incarnation: 1, nodeName: `node-${19 - id}`, poweredOff: true }))),
        'node-16',
      ],
    },
  },
  {
    reason: 'TooManyNodesDown',
    cause: (fleet) => {
      fleet.automate();
      for (const id of [3, 8, 9]) fleet.off.add(`node-${id}`);
    },
    remedies: {
      'the nodes return': [(fleet) => fleet.off.clear(), 'node-3'],
      'the nodes are replaced manually': [
        (fleet) => fleet.request(...[3, 8, 9].map((id, index) => ({ id, incarnation: 1, nodeName: `node-${16 + index}` }))),
        'node-16',
      ],
    },
  },
  {
    reason: 'ReplacementStalled',
    cause: (fleet) => {
      fleet.request(entry('node-16'));
      fleet.run();
      fleet.off.add('node-16');
    },
    remedies: {
      'the new node is repaired': [(fleet) => fleet.off.clear(), 'node-16'],
      'another node replaces it': [(fleet) => fleet.request(entry('node-17', 2)), 'node-17'],
    },
  },
];

for (const { reason, cause, remedies } of replacements) {
  for (const [name, [remedy, nodeName]] of Object.entries(remedies)) {
    test(`${reason} ends when ${name}`, () => {
      const fleet = new Fleet({ members: 16, spares: 4, setSize: 8, parity: 4 });
      cause(fleet);
      fleet.run(2 * DELAY_SECONDS);
      assert.equal(condition(fleet.status, 'MembershipStable'), `False ${reason}`);
      remedy(fleet);
      for (let turn = 0; turn < 4; turn += 1) {
        fleet.run(turn === 0 ? DELAY_SECONDS : 0);
        fleet.healing.clear();
      }
      assert.match(fleet.membership, /^True /);
      assert.equal(fleet.member(3).nodeName, nodeName);
    });
  }
}

const [P0, P1, P2] = [{}, { name: 'p1' }, { name: 'p2' }];
const LEAVING = { decommission: true };
const withNodes = (count: number): object => ({ ...P1, nodes: { count, gpu: 'Ignore', rdma: 'Ignore' } });
const REMOVED: Remedies<GrowingFleet> = { 'the pool is removed from the spec': [(fleet) => fleet.setPools(P0), 'p0 Active'] };

const poolChanges: readonly Problem<GrowingFleet>[] = [
  {
    reason: 'InsufficientCapacity',
    cause: (fleet) => {
      fleet.setPools(P0, P1);
      fleet.run();
      fleet.usedShare = 0.9;
      fleet.setPools(LEAVING, P1);
    },
    remedies: {
      'space is freed': [(fleet) => Object.assign(fleet, { usedShare: 0.5 }), 'p0 Decommissioned, p1 Active'],
      'a pool is added': [(fleet) => fleet.setPools(LEAVING, P1, P2), 'p0 Decommissioned, p1 Active, p2 Active'],
      'decommission is unset': [(fleet) => fleet.setPools(P0, P1), 'p0 Active, p1 Active'],
    },
  },
  {
    reason: 'LastPool',
    cause: (fleet) => {
      fleet.setPools(P0, { ...P1, weight: 0 });
      fleet.run();
      fleet.setPools(LEAVING, { ...P1, weight: 0 });
    },
    remedies: {
      'a pool is added': [(fleet) => fleet.setPools(LEAVING, { ...P1, weight: 0 }, P2), 'p0 Decommissioned, p1 Pending, p2 Active'],
      'decommission is unset': [(fleet) => fleet.setPools(P0, { ...P1, weight: 0 }), 'p0 Active, p1 Pending'],
    },
  },
  {
    reason: 'NodesNotEligible',
    cause: (fleet) => {
      const nodes = fleet.snapshot.nodes.map((node, index) => (index < 6 ? node : { ...node, unfit: 'is not Ready' }));
      fleet.snapshot = { ...fleet.snapshot, nodes };
      fleet.setPools(P0, P1);
    },
    remedies: {
      'more nodes are provided': [
        (fleet) => Object.assign(fleet, { snapshot: { ...fleet.snapshot, nodes: new GrowingFleet().snapshot.nodes } }),
        'p0 Active, p1 Active',
      ],
    },
  },
  {
    reason: 'LayoutImpossible',
    cause: (fleet) => fleet.setPools(P0, { ...withNodes(2), erasure: undefined }),
    remedies: { 'the pool is corrected': [(fleet) => fleet.setPools(P0, withNodes(4)), 'p0 Active, p1 Active'], ...REMOVED },
  },
  {
    reason: 'WaitingForNodes',
    cause: (fleet) => {
      fleet.away.add(5);
      fleet.setPools(P0, P1);
    },
    remedies: { 'the node returns': [(fleet) => fleet.away.clear(), 'p0 Active, p1 Active'] },
  },
];

function settledFleet(): GrowingFleet {
  return Object.assign(new GrowingFleet(), { progress: {} });
}

for (const { reason, cause, remedies } of poolChanges) {
  for (const [name, [remedy, states]] of Object.entries(remedies)) {
    test(`${reason} ends when ${name}`, () => {
      const fleet = settledFleet();
      cause(fleet);
      fleet.run();
      assert.equal(condition(fleet.status, 'Rebalancing'), `True ${reason}`);
      remedy(fleet);
      fleet.run();
      fleet.run();
      assert.equal(fleet.states, states);
      assert.doesNotMatch(condition(fleet.status, 'Rebalancing'), /^True/);
    });
  }
}

test('Invalid and PoolNotDrained end when the field is corrected, or the pool is restored and decommissioned', () => {
  const fleet = settledFleet();
  const stalled = (...pools: readonly object[]): string => {
    fleet.setPools(...pools);
    fleet.run();
    return condition(fleet.status, 'Stalled');
  };
  assert.equal(stalled(P0, { ...P1, erasure: { setSize: 4, parity: 4 } }), 'True Invalid');
  assert.match(stalled(P0, P1), /^False/);
  assert.equal(stalled(P1), 'True PoolNotDrained');
  assert.match(stalled(LEAVING, P1), /^False/);
  assert.match(stalled(P1), /^False/);
  assert.equal(fleet.states, 'p1 Active');
});

test('ConfigRefused ends once the node gets a configuration that it accepts', () => {
  const running = runningSnapshot();
  const answers = new Map(running.answers);
  const answer = answers.get(1);
  assert.ok(answer?.config !== undefined);
  answers.set(1, { ...answer, config: { ...answer.config, refusal: 'log.level is not valid' } });
  const { status } = planPass({ ...running, answers });
  assert.deepEqual([condition(status, 'Stalled'), condition(status, 'Ready')], ['True ConfigRefused', 'True Serving']);
  assert.match(status.conditions?.find(({ type }) => type === 'Stalled')?.message ?? '', /node-1.*log\.level is not valid/);
  assert.equal(condition(planPass({ ...running, cluster: { ...running.cluster, status } }).status, 'Stalled'), 'False NotStalled');
});
