/** Nodes that their platform marks for removal: members leave them at once, one at a time, and in turn with the platform's drains. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Deployment, V1Node, V1ObjectMeta } from '@kubernetes/client-node';
import * as fc from 'fast-check';
import { observeNode } from '../../../../operator/observe/nodes.ts';
import type { ObservedNode, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { seed } from '../../../support/random.ts';
import { samplePod, withOwnSlots } from '../../sample-snapshot.ts';
import { condition } from '../pass-views.ts';
import { DELAY_SECONDS, Fleet } from './fleet.ts';

const tainted = (key: string, value?: string): V1Node => ({ spec: { taints: [{ key, effect: 'NoSchedule', ...(value && { value }) }] } });
const cordoned = (metadata: V1Node['metadata'] = {}): V1Node => ({ metadata, spec: { unschedulable: true } });
const UPGRADE = { 'gke-current-operation': 'operation_type: UPGRADE_NODES\nlock_end_timestamp: 1740376866\n' };
const coreWeave = (state: string, pending?: string): V1ObjectMeta => ({
  labels: { 'node.coreweave.cloud/state': state, ...(pending && { 'node.coreweave.cloud/pending-state': pending }) },
});
const NO_BALANCERS = { 'node.kubernetes.io/exclude-from-external-load-balancers': 'true' };
const EKS = tainted('eks.amazonaws.com/nodegroup', 'unschedulable');

function edit(fleet: Fleet, name: string, raw: V1Node): void {
  const { labels, taints = [], cordoned: isCordoned, deleting = false, annotations = {} } = observeNode(raw);
  fleet.editNode(name, { labels, taints, cordoned: isCordoned, deleting, annotations });
}

function remove(fleet: Fleet, name: string): void {
  fleet.off.add(name);
  fleet.snapshot = { ...fleet.snapshot, nodes: fleet.snapshot.nodes.filter((node: ObservedNode) => node.name !== name) };
}

function automated(members: number, parity: number, spares = members): Fleet {
  const fleet = new Fleet({ members, spares, setSize: members, parity });
  fleet.automate();
  return fleet;
}

const marks: readonly V1Node[] = [
  cordoned({ labels: { 'operation.gke.io/type': 'drain' } }),
  cordoned({ annotations: UPGRADE }),
  cordoned({ labels: { 'eks.amazonaws.com/nodegroup': 'storage', ...NO_BALANCERS } }),
  cordoned({ labels: { 'kubernetes.azure.com/upgrade-status': 'Quarantined' } }),
  cordoned(coreWeave('production', 'triage')),
  { metadata: coreWeave('triage') },
  cordoned({ labels: { 'qos.coreweave.cloud/pending-preemption': 'true' } }),
  { metadata: { deletionTimestamp: new Date(0) } },
  EKS,
  ...['karpenter.sh/disrupted', 'ToBeDeletedByClusterAutoscaler', 'aws-node-termination-handler/spot-itn'].map((key) => tainted(key)),
];

/** The machine returns under its name. */
const outages: readonly V1Node[] = [
  tainted('node.cloudprovider.kubernetes.io/shutdown'),
  tainted('remediator.kubernetes.azure.com/unschedulable'),
  tainted('cloud.google.com/impending-node-termination'),
  tainted('aws-node-termination-handler/scheduled-maintenance'),
  { metadata: coreWeave('production-reboot') },
  cordoned(coreWeave('production', 'production-reboot')),
];

const noMarks: readonly V1Node[] = [
  cordoned(),
  cordoned({ labels: NO_BALANCERS }),
  cordoned({ labels: { 'eks.amazonaws.com/nodegroup': 'storage' } }),
  { metadata: { annotations: UPGRADE } },
  tainted('eks.amazonaws.com/nodegroup', 'storage'),
  tainted('DeletionCandidateOfClusterAutoscaler'),
  cordoned(coreWeave('production', 'production-triage')),
  ...outages,
];

test('a mark moves the member without the delay, and a cordon or a reboot does not', () => {
  for (const raw of [...marks, ...noMarks]) {
    const fleet = automated(4, 2);
    edit(fleet, 'node-2', raw);
    fleet.run();
    assert.deepEqual(fleet.moved(), marks.includes(raw) ? [2] : [], JSON.stringify(raw));
  }
});

test('without automatic replacement, or without a spare that stays, the member keeps serving and nothing is Stalled', () => {
  const manual = new Fleet({ members: 4, spares: 1, setSize: 4, parity: 2 });
  const short = automated(4, 2, 1);
  for (const fleet of [manual, short]) {
    edit(fleet, 'node-2', EKS);
    if (fleet === short) edit(fleet, 'node-4', { metadata: { labels: { 'operation.gke.io/type': 'drain' } } });
    fleet.run(1000);
    assert.deepEqual([fleet.moved(), fleet.status.phase, condition(fleet.status, 'Stalled')], [[], 'Ready', 'False NotStalled']);
  }
  assert.match(short.membership, /^False NodeMarkedForRemoval: member 2 .* no node can replace it: node-4 is about to be removed/);
});

test('a marked member that goes down while cordoned, as when its node is recreated in place, waits without being Stalled', () => {
  const fleet = automated(4, 2, 0);
  edit(fleet, 'node-2', cordoned({ annotations: UPGRADE }));
  fleet.off.add('node-2');
  fleet.run(1000);
  assert.match(fleet.membership, /^False NodeMarkedForRemoval: member 2 .* no node can replace it/);
  assert.equal(condition(fleet.status, 'Stalled'), 'False NotStalled');
});

const discouraged = (key: string): V1Node => ({ spec: { taints: [{ key, effect: 'PreferNoSchedule' }] } });
const successor = (...spares: readonly V1Node[]): string => {
  const fleet = automated(4, 2, spares.length);
  for (const [index, raw] of spares.entries()) edit(fleet, `node-${4 + index}`, raw);
  edit(fleet, 'node-2', EKS);
  fleet.run();
  return fleet.member(2).nodeName;
};

test('a node that is about to go is no spare, and one that may go is the last choice', () => {
  assert.equal(successor(...marks, ...outages, discouraged('node.cluster.x-k8s.io/outdated-revision')), 'node-2');
  const [spot, unneeded] = [
    { metadata: { labels: { 'karpenter.sh/capacity-type': 'spot' } } },
    discouraged('DeletionCandidateOfClusterAutoscaler'),
  ];
  assert.deepEqual([successor(spot, unneeded, {}), successor(spot, unneeded), successor(spot)], ['node-6', 'node-5', 'node-4']);
});

test('a member stays while anything else in its set is amiss, although 12 + 4 would tolerate both', () => {
  const faults: readonly ((fleet: Fleet) => unknown)[] = [
    (fleet) => fleet.healing.add(5),
    (fleet) => fleet.off.add('node-5'),
    (fleet) => edit(fleet, 'node-5', cordoned()),
    (fleet) => edit(fleet, 'node-5', { metadata: coreWeave('production-reboot') }),
  ];
  for (const fault of faults) {
    const fleet = automated(16, 4, 1);
    fault(fleet);
    edit(fleet, 'node-2', EKS);
    fleet.run();
    assert.deepEqual(fleet.moved(), []);
    assert.match(fleet.membership, /^False NodeMarkedForRemoval: .*set 0 is not fully redundant.*member 5/);
  }
  const lossy = automated(16, 4, 1);
  edit(lossy, 'node-2', EKS);
  lossy.run(0, (snapshot) => withOwnSlots(snapshot, () => ({ unrecoverable: 1 })));
  assert.match(lossy.membership, /^False NodeMarkedForRemoval: .*set 0 has unrecoverable objects/);
});

test('marked Nodes that are deleted before a spare appears need no delay, unlike one that had no mark', () => {
  const fleet = automated(16, 4, 2);
  for (const name of ['node-16', 'node-17']) fleet.editNode(name, { unfit: 'is not Ready' });
  for (const name of ['node-1', 'node-2']) edit(fleet, name, EKS);
  fleet.run();
  for (const name of ['node-1', 'node-2']) remove(fleet, name);
  fleet.restartOperator();
  for (const name of ['node-16', 'node-17']) fleet.editNode(name, { unfit: undefined });
  fleet.run();
  assert.deepEqual(fleet.moved(), [1]);
  fleet.healing.clear();
  fleet.run();
  assert.deepEqual([fleet.moved(), fleet.member(2).removalMark], [[1, 2], undefined]);

  const unmarked = automated(4, 2);
  edit(unmarked, 'node-1', EKS);
  unmarked.pass();
  edit(unmarked, 'node-1', {});
  unmarked.pass();
  remove(unmarked, 'node-1');
  unmarked.run(DELAY_SECONDS - 1);
  assert.deepEqual(unmarked.moved(), []);
});

test('a rollout that waits for the marked nodes does not hold them', () => {
  const fleet = automated(4, 2);
  for (const id of [0, 1, 2, 3]) edit(fleet, `node-${id}`, EKS);
  const rollout = { id: 'earlier', done: 1, total: 4, current: 3 };
  fleet.run(0, (snapshot) => ({
    ...snapshot,
    pods: snapshot.pods.map((pod) => (pod.nodeName === 'node-3' ? pod : { ...pod, revision: 'outdated' })),
    cluster: { ...snapshot.cluster, status: { rollout, ...snapshot.cluster.status } },
  }));
  assert.deepEqual([fleet.status.rollout?.current, fleet.moved()], [3, [0]]);
});

/** One set with its guards and a budget of 1. It checks after every pass that at most one member is out of service. */
class Guarded {
  readonly fleet: Fleet;
  /** Nodes whose guard is gone. */
  readonly evicted: Set<string> = new Set();
  readonly #readySinceMs = new Map<string, number>();

  constructor(members: number, parity: number) {
    this.fleet = automated(members, parity);
    for (const name of this.#ready()) this.#readySinceMs.set(name, 0);
  }

  #ready(): string[] {
    const { status, healing, off } = this.fleet;
    const names = (status.members ?? []).filter(({ id }) => !healing.has(id)).map(({ nodeName }) => nodeName);
    return names.filter((name) => !this.evicted.has(name) && !off.has(name));
  }

  /** As the eviction API. */
  evict(name: string): boolean {
    if (this.#ready().length === this.fleet.status.members?.length) this.evicted.add(name);
    return this.evicted.has(name);
  }

  /** `meanwhile` happens after the operator has observed the cluster, and before it acts. */
  pass(seconds = 1, meanwhile?: () => void): void {
    const { fleet } = this;
    for (const name of this.#ready()) if (!this.#readySinceMs.has(name)) this.#readySinceMs.set(name, fleet.snapshot.nowMs);
    const guards = this.#ready().map((name) => samplePod(name, { name, readySinceMs: this.#readySinceMs.get(name) }));
    const { actions } = fleet.pass(seconds, (snapshot: Snapshot) => {
      meanwhile?.();
      return { ...snapshot, guards };
    });
    for (const action of actions) if (action.kind === 'evict-guard') this.evict(action.name);
    assert.ok(this.#ready().length >= (fleet.status.members?.length ?? 0) - 1, 'at most one member is out of service');
  }

  run(passes: number, seconds = 1): void {
    for (let turn = 0; turn < passes; turn += 1) this.pass(seconds);
  }
}

test('if all nodes are marked, a drain that waits gets the first turn, and the operator takes it otherwise', () => {
  const cluster = new Guarded(4, 2);
  const { fleet } = cluster;
  for (const id of [0, 1, 2, 3]) edit(fleet, `node-${id}`, EKS);
  cluster.run(6);
  assert.deepEqual([fleet.moved(), cluster.evict('node-3')], [[0], false]);
  fleet.healing.clear();
  cluster.run(2, 10);
  assert.ok(cluster.evict('node-3'));
  cluster.run(6);
  assert.deepEqual(fleet.moved(), [0, 3]);
  fleet.healing.clear();
  cluster.run(6, 10);
  assert.deepEqual(fleet.moved(), [0, 1, 3]);
});

test('the guards roll without deleting a ready one while some run on nodes that are leaving', () => {
  const cluster = new Guarded(4, 2);
  const strategy = (): unknown =>
    cluster.fleet.last.actions.flatMap((action) =>
      action.kind === 'apply' && action.object.kind === 'Deployment' ? [(action.object as V1Deployment).spec?.strategy?.rollingUpdate] : [],
    );
  cluster.pass();
  assert.deepEqual(strategy(), [{ maxSurge: 0, maxUnavailable: 1 }]);
  edit(cluster.fleet, 'node-1', cordoned());
  cluster.pass();
  assert.deepEqual(strategy(), [{ maxSurge: 1, maxUnavailable: 0 }]);
  // The guard of a member that was replaced manually is still ready on its old node.
  edit(cluster.fleet, 'node-1', {});
  cluster.fleet.request({ id: 2, incarnation: 1, nodeName: 'node-4' });
  cluster.fleet.run(0, (snapshot) => ({ ...snapshot, guards: [samplePod('node-2')] }));
  assert.deepEqual([cluster.fleet.moved(), strategy()], [[2], [{ maxSurge: 1, maxUnavailable: 0 }]]);
});

const step = fc.record({
  kind: fc.constantFrom('mark', 'mark all', 'cordon', 'drain', 'drain', 'heal', 'wait', 'restart'),
  node: fc.nat(),
});

for (const [members, parity, numRuns] of [
  [4, 2, 25],
  [16, 4, 4],
] as const) {
  test(`in any order of marks, drains and backfills, ${members - parity} + ${parity} loses one member at a time, and all marked ones move`, async () => {
    const holds = fc.property(fc.array(step, { minLength: 12, maxLength: 30 }), (steps) => {
      const cluster = new Guarded(members, parity);
      const { fleet } = cluster;
      const marked = new Set<number>();
      const mark = (id: number): void => {
        marked.add(id);
        edit(fleet, `node-${id}`, marks[id % marks.length] ?? EKS);
      };
      for (const { kind, node } of steps) {
        const id = node % members;
        const name = `node-${id}`;
        if (kind === 'mark') mark(id);
        if (kind === 'mark all') for (let each = 0; each < members; each += 1) mark(each);
        if (kind === 'cordon') fleet.editNode(name, { cordoned: true });
        if (kind === 'heal') fleet.healing.clear();
        if (kind === 'restart') fleet.restartOperator();
        const drains = kind === 'drain' && marked.has(id) && fleet.member(id).nodeName === name;
        cluster.pass(kind === 'wait' ? 40 : 1, () => drains && cluster.evict(name));
        if (drains && cluster.evicted.has(name) && node % 3 === 0) remove(fleet, name);
      }
      for (let turn = 0; turn < marked.size && fleet.moved().length < marked.size; turn += 1) {
        fleet.healing.clear();
        cluster.run(4, 40);
      }
      assert.deepEqual(new Set(fleet.moved()), marked);
    });
    await fc.assert(holds, { seed, numRuns });
  });
}
