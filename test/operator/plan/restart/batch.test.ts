/** Members that share no erasure set restart together, after a canary and only while every restarted member is back. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { check } from '../../../../node/config/check.ts';
import { quorums } from '../../../../node/layout/quorum.ts';
import { batchOf, StatusSchema } from '../../../../operator/api/status.ts';
import type { Pass } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedPod, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { seed } from '../../../support/random.ts';
import { answersOf, carryOut, configHashes, revisionsOf, runningSnapshot, samplePod } from '../../sample-snapshot.ts';
import { LargeFleet } from '../large-fleet.ts';
import { condition, message, withFields } from '../pass-views.ts';

const WIDE = { setSize: 16, parity: 4 };

for (const [nodes, update, batches, largest] of [
  [64, {}, 17, 4],
  [256, {}, 17, 16],
  [64, { maxUnavailable: 1 }, 64, 1],
  [64, { maxUnavailable: '2%' }, 33, 2],
] as const) {
  test(`${nodes} nodes with ${JSON.stringify(update)} restart in ${batches} batches`, () => {
    const fleet = new LargeFleet(WIDE, update, nodes);
    const sizes = fleet.settle().map(({ length }) => length);
    assert.deepEqual([sizes[0], sizes.length, Math.max(...sizes), fleet.updated().length], [1, batches, largest, nodes]);
  });
}

test('whatever happens meanwhile, a rollout has at most one member of each set down, and the set keeps its write quorum', async () => {
  const anyStep = fc.record({
    kind: fc.constantFrom('pass', 'pass', 'pass', 'pass', 'pass', 'up', 'up', 'up', 'heal', 'cordon', 'uncordon', 'kill'),
    id: fc.nat(23),
  });
  // Sets of 16 and of 10 overlap on these nodes.
  const anyShape = fc.constantFrom([24, 4, 2], [24, 8, 4], [24, 16, 4], [25, 10, 4]);
  let together = 0;
  const holds = fc.property(anyShape, fc.array(anyStep, { minLength: 60, maxLength: 90 }), ([nodes, setSize, parity], steps) => {
    const fleet = new LargeFleet({ setSize, parity }, {}, nodes);
    const sets = fleet.layout.sets.map((set) => ({ ...set, members: set.slots.map((slot) => Number(slot.split('/')[0])) }));
    const down = new Set<number>();
    for (const { kind, id } of steps) {
      if (kind === 'up') {
        fleet.comeUp();
        fleet.pass(61);
        down.clear();
      } else if (kind === 'heal') fleet.heal();
      else if (kind === 'kill') fleet.kill(id);
      else if (kind !== 'pass') fleet.cordon(id, kind === 'cordon');
      // Lost and drained members are not awaited, but they count as away below.
      if (kind === 'kill' || kind === 'cordon') down.delete(id);
      const batch = kind === 'pass' ? fleet.rollOut() : [];
      if (batch.length > 1) together += 1;
      for (const member of batch) if (!fleet.isCordoned(member)) down.add(member);
      const away = fleet.away();
      for (const set of sets.filter(({ members }) => batch.some((member) => members.includes(member)))) {
        assert.equal(new Set(set.members.filter((member) => down.has(member) || batch.includes(member))).size, 1, `set ${set.id}`);
        assert.ok(set.members.filter((member) => !away.has(member)).length >= quorums(set).write, `set ${set.id}`);
      }
    }
  });
  await fc.assert(holds, { seed, numRuns: 40 });
  assert.ok(together > 10, `only ${together} batches had several members`);
});

/** Twelve nodes in three sets, whose image was just changed. */
class Rollout {
  snapshot: Snapshot;
  last: Pass;

  constructor(change: object = {}, edit: Parameters<typeof runningSnapshot>[0] = () => undefined) {
    const running = runningSnapshot((document) => {
      Object.assign(document.pool, { nodes: { count: 12, gpu: 'Ignore', rdma: 'Ignore' } });
      edit(document);
    }, 12);
    this.snapshot = withFields(running, { image: { repository: 'other/node' }, ...change });
    this.last = planPass(this.snapshot);
  }

  /** Three passes, as the operator makes them. Returns the members whose pods they delete. */
  run(podRefusals?: Snapshot['podRefusals']): number[] {
    return [0, 1, 2].flatMap(() => {
      const { pods, cluster, nowMs } = this.snapshot;
      const away = (cluster.status.members ?? []).filter(({ nodeName }) => !pods.some((pod) => pod.nodeName === nodeName && pod.ready));
      const from = { away: new Set(away.map(({ id }) => id)), nowMs, hashes: configHashes(this.last.actions) };
      const seen = { ...this.snapshot, answers: answersOf(cluster.status, from) };
      const first = planPass(seen);
      const refused = [...(podRefusals ?? [])].filter(([pool]) => first.successors?.has(pool));
      this.last = refused.length === 0 ? first : planPass({ ...seen, podRefusals: new Map(refused) });
      assert.deepEqual(check(StatusSchema, this.last.status).problems, []);
      this.snapshot = carryOut(seen, this.last);
      return this.last.actions.flatMap((action) => (action.kind === 'delete-pod' ? [Number(action.name.replace('pod-node-', ''))] : []));
    });
  }

  /** Creates the missing pods, and lets `minReadySeconds` pass twice. */
  comeUp(changes: Readonly<Record<number, Partial<ObservedPod>>> = {}): void {
    const { pods, cluster, nowMs } = this.snapshot;
    const revisions = revisionsOf(this.last);
    const made = (cluster.status.members ?? [])
      .filter(({ nodeName }) => !pods.some((pod) => pod.nodeName === nodeName))
      .map(({ id, nodeName, pool }) => samplePod(nodeName, { pool, revision: revisions[pool] ?? '', readySinceMs: nowMs, ...changes[id] }));
    this.snapshot = { ...this.snapshot, pods: [...pods, ...made], nowMs: nowMs + 60_000 };
  }

  /** Restarts the canary. Returns the second batch. */
  second(): number[] {
    assert.deepEqual(this.run(), [11]);
    this.comeUp();
    return this.run();
  }
}

const UNREADY = { ready: false, readySinceMs: undefined, trouble: 'Unhealthy' };

test('a batch is in the status, and is progress', () => {
  const rollout = new Rollout();
  assert.deepEqual(rollout.second(), [10, 7, 3]);
  const { status } = rollout.last;
  assert.deepEqual([status.rollout?.first, status.rollout?.done, batchOf(status.rollout).map(({ id }) => id)], [11, 4, [10, 7, 3]]);
  assert.equal(condition(status, 'Degraded'), 'False NodesStarting');
});

test('one failing pod stops every group, and a correction reaches all broken pods', () => {
  const rollout = new Rollout();
  rollout.second();
  rollout.comeUp({ 7: UNREADY, 3: UNREADY });
  rollout.snapshot = { ...rollout.snapshot, nowMs: rollout.snapshot.nowMs + 900_000 };
  assert.deepEqual(rollout.run(), []);
  assert.match(message(rollout.last.status, 'Stalled'), /member 3 \(node-3\) is not ready/);
  rollout.snapshot = withFields(rollout.snapshot, { image: { repository: 'third/node' } });
  assert.deepEqual(rollout.run(), [7]);
  rollout.comeUp();
  assert.deepEqual(rollout.run(), [11, 6, 3]);
});

test('an outdated pod that crashes is replaced, and the failing one is still awaited', () => {
  const rollout = new Rollout();
  rollout.second();
  rollout.comeUp({ 3: UNREADY });
  const pods = rollout.snapshot.pods.map((pod) => (pod.nodeName === 'node-8' ? { ...pod, ...UNREADY, running: false } : pod));
  rollout.snapshot = { ...rollout.snapshot, pods };
  assert.deepEqual(rollout.run(), [8]);
  rollout.comeUp();
  assert.deepEqual(rollout.run(), []);
});

test('a broken canary on a node that is being drained proves nothing', () => {
  const rollout = new Rollout();
  rollout.run();
  rollout.comeUp({ 11: UNREADY });
  const nodes = rollout.snapshot.nodes.map((node) => ({ ...node, cordoned: node.name === 'node-11' }));
  rollout.snapshot = { ...rollout.snapshot, nodes };
  assert.deepEqual(rollout.run(), [7]);
});

test('a pause holds the next batch', () => {
  const rollout = new Rollout();
  rollout.run();
  rollout.comeUp();
  rollout.snapshot = withFields(rollout.snapshot, { paused: true });
  assert.deepEqual(rollout.run(), []);
});

test('members whose sets lose their write quorum restart alone', () => {
  const rollout = new Rollout({ update: { availability: 'Readable' } }, ({ pool }) =>
    Object.assign(pool, { erasure: { setSize: 2, parity: 1 } }),
  );
  const annotations = { 'openlake.dev/approve-rollout': rollout.last.status.rollout?.id ?? '' };
  rollout.snapshot = { ...rollout.snapshot, cluster: { ...rollout.snapshot.cluster, annotations } };
  assert.deepEqual(rollout.second(), [10]);
});

for (const [isSkipped, batch] of [
  ['false', [10]],
  ['true', [10, 7, 3]],
] as const) {
  test(`with skip-admission-check=${isSkipped}, pods that grow restart ${batch.length} at a time`, () => {
    const rollout = new Rollout();
    const pods = rollout.snapshot.pods.map((pod) => ({ ...pod, usage: { 'requests.memory': 1 } }));
    const annotations = { 'openlake.dev/skip-admission-check': isSkipped };
    rollout.snapshot = { ...rollout.snapshot, pods, cluster: { ...rollout.snapshot.cluster, annotations } };
    assert.deepEqual(rollout.second(), batch);
  });
}

test('a pool whose pods admission refuses is skipped, and the rollout stalls after the other one', () => {
  const rollout = new Rollout({}, ({ spec, pool }) => {
    const named = (name: string, ids: readonly number[]): object => ({
      ...pool,
      name,
      nodes: { count: ids.length, names: ids.map((id) => `node-${id}`), gpu: 'Ignore', rdma: 'Ignore' },
    });
    Object.assign(spec, { pools: [named('p0', [0, 1, 2, 3]), named('p1', [4, 5, 6, 7])] });
  });
  const restarted = Array.from({ length: 6 }).flatMap(() => {
    const batch = rollout.run(new Map([['p1', 'violates PodSecurity']]));
    rollout.comeUp();
    return batch;
  });
  assert.deepEqual([restarted, condition(rollout.last.status, 'Stalled')], [[3, 2, 1, 0], 'True PodCannotReturn']);
});
