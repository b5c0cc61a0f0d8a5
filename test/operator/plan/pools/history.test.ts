/** Pools together with the rest of a cluster's life: former nodes, replacements, restarts and restored Secrets. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { layoutRecordOf } from '../../../../node/config/layout-record.ts';
import type { Survey } from '../../../../node/config/layout-recovery.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import { chooseSpare } from '../../../../operator/plan/replace/successor.ts';
import type { Snapshot } from '../../../../operator/plan/snapshot.ts';
import { sampleCluster } from '../../sample-cluster.ts';
import { carryOut, freshSnapshot } from '../../sample-snapshot.ts';
import { condition, kinds, message, withSpec } from '../pass-views.ts';
import { GrowingFleet } from './growing-fleet.ts';

const [P0, P1, P2] = [{}, { name: 'p1' }, { name: 'p2' }];

/** p1, on node-4 to node-7, has replaced p0. */
function renewed(): GrowingFleet {
  const fleet = new GrowingFleet();
  fleet.progress = {};
  fleet.setPools({ ...P0, decommission: true }, P1);
  fleet.run();
  assert.equal(fleet.states, 'p0 Decommissioned, p1 Active');
  fleet.setPools(P1);
  fleet.run();
  return fleet;
}

const nodesOf = ({ status }: GrowingFleet, name: string): unknown =>
  status.members?.flatMap(({ pool, nodeName }) => (pool === name ? nodeName : []));

function labelAsWiped(fleet: GrowingFleet, name: string, value: string): void {
  const nodes = fleet.snapshot.nodes.map((node) =>
    node.name === name ? { ...node, labels: { 'openlake.dev/drives-wiped': value } } : node,
  );
  fleet.snapshot = { ...fleet.snapshot, nodes };
}

test('a selector takes a node of a decommissioned pool only once it is labeled as wiped, also under the same pool name', () => {
  const fleet = renewed();
  labelAsWiped(fleet, 'node-1', '1-0');
  labelAsWiped(fleet, 'node-2', '7-0');
  fleet.setPools(P0, P1);
  fleet.run();
  assert.deepEqual([fleet.states, nodesOf(fleet, 'p0')], ['p0 Active, p1 Active', ['node-1', 'node-8', 'node-9', 'node-10']]);
  assert.deepEqual(
    fleet.status.layout?.retiredNodes?.map(({ nodeName }) => nodeName),
    ['node-0', 'node-2', 'node-3'],
  );
  fleet.setPools(P0, P1, P2);
  fleet.run();
  assert.match(message(fleet.status, 'NodesEligible'), /node-0: has the outdated drives of member 0: .* openlake.dev\/drives-wiped=0-0/);

  const names = ['node-0', 'node-2', 'node-3', 'node-11'];
  fleet.setPools(P0, P1, { ...P2, nodes: { count: 4, names } });
  fleet.run();
  assert.deepEqual([nodesOf(fleet, 'p2'), fleet.status.layout?.retiredNodes], [names, undefined]);
});

test('a node of a decommissioned pool is no spare until it is labeled as wiped', () => {
  const fleet = renewed();
  const { members = [], layout } = fleet.status;
  const resource = sampleCluster(({ spec }) => Object.assign(spec, fleet.snapshot.cluster.spec));
  const spare = (): unknown =>
    members[0] && layout && chooseSpare(members[0], { resource, members, layout, nodes: fleet.snapshot.nodes, devices: {} });
  assert.deepEqual(spare(), { nodeName: 'node-8' });
  labelAsWiped(fleet, 'node-3', '3-0');
  assert.deepEqual(spare(), { nodeName: 'node-3' });
});

test('an added pool leaves a node to the replacement that waits for it', () => {
  const fleet = new GrowingFleet();
  // Without this member, the set cannot spare the one to replace.
  fleet.away.add(2);
  const members = [{ id: 1, incarnation: 1, nodeName: 'node-5' }];
  fleet.snapshot = withSpec(fleet.snapshot, (spec) => Object.assign(spec, { replacement: { members } }));
  fleet.setPools(P0, P1);
  fleet.run();
  assert.equal(condition(fleet.status, 'MembershipStable'), 'False ReplacementUnsafe');
  assert.deepEqual(nodesOf(fleet, 'p1'), ['node-4', 'node-6', 'node-7', 'node-8']);
});

test('a replacement entry may outlive the pool of its member', () => {
  const fleet = renewed();
  const stability = (id: number): string => {
    const members = [{ id, incarnation: 1, nodeName: 'node-11' }];
    fleet.snapshot = withSpec(fleet.snapshot, (spec) => Object.assign(spec, { replacement: { members } }));
    fleet.run();
    return condition(fleet.status, 'MembershipStable');
  };
  assert.deepEqual([stability(2), stability(8)], ['True Stable', 'False ReplacementInvalid']);
});

test('pools can be reordered', () => {
  const fleet = new GrowingFleet();
  fleet.setPools(P0, P1);
  fleet.run();
  const { configs } = fleet;
  fleet.setPools(P1, P0);
  fleet.run();
  assert.deepEqual(fleet.configs, configs);
});

test('a correction of a pool that cannot join restarts its pods although its sets have no quorum', () => {
  const fleet = new GrowingFleet();
  for (const id of [4, 5, 6, 7]) fleet.away.add(id);
  fleet.setPools(P0, P1);
  fleet.run();
  const seen = fleet.observe();
  const outdated: Snapshot = { ...seen, pods: seen.pods.map((pod) => (pod.pool === 'p1' ? { ...pod, revision: 'older' } : pod)) };
  const { rollout } = planPass(outdated).status;
  assert.deepEqual([rollout?.current, rollout?.blockedReason], [7, undefined]);
});

test('a manifest that lacks a pool of the identity Secret is refused after the status was lost', () => {
  const fleet = new GrowingFleet();
  fleet.setPools(P0, P1);
  fleet.run();
  fleet.setPools(P0);
  const pass = planPass({ ...fleet.snapshot, pods: [], cluster: { ...fleet.snapshot.cluster, status: { observedGeneration: -1 } } });
  assert.deepEqual([condition(pass.status, 'SpecValid'), kinds(pass)], ['False PoolNotDrained', []]);
});

test('a pool that had not started when the cluster was lost may still format its drives after the adoption', () => {
  const fleet = new GrowingFleet();
  for (const id of [4, 5, 6, 7]) fleet.away.add(id);
  fleet.setPools(P0, P1);
  fleet.run();
  const { clusterId: cluster = '' } = fleet.status;
  const surveyOf = (id: number): Survey => {
    const config = fleet.configs.get(`node-${id}`);
    const drive = { path: '/mnt/openlake/d0', problem: '' };
    if (config === undefined || id >= 4) return { drives: [drive] };
    const place = { cluster, set: 0, slot: config.sets[0]?.slots.findIndex(({ node }) => node === id) ?? 0 };
    return { drives: [{ ...drive, place }], record: layoutRecordOf(config) };
  };
  let snapshot = freshSnapshot(({ spec, pool }) => {
    const named = (name: string, first: number): object => ({
      ...pool,
      name,
      nodes: { count: 4, names: [0, 1, 2, 3].map((index) => `node-${first + index}`) },
    });
    Object.assign(spec, { adopt: cluster, pools: [named('p0', 0), named('p1', 4)] });
  }, 8);
  for (let turn = 0; turn < 3; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  const starting = { info: undefined, config: undefined, view: undefined, error: 'status 503' };
  const answers = new Map(snapshot.nodes.map((_, id) => [id, { ...starting, surveys: [surveyOf(id)] }]));
  const { members = [] } = planPass({ ...snapshot, answers }).status;
  assert.deepEqual(
    members.flatMap(({ id, joining }) => (joining ? [id] : [])),
    [4, 5, 6, 7],
  );
});
