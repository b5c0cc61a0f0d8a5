/** Nodes that their platform erases get no new member unless the resource acknowledges it. Replacement and recovery do not ask. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { observeNode } from '../../../../operator/observe/nodes.ts';
import { platformsOf } from '../../../../operator/plan/health/platforms.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedNode, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { carryOut, freshSnapshot, runningSnapshot } from '../../sample-snapshot.ts';
import { condition, message, withFields } from '../pass-views.ts';
import { GrowingFleet } from '../pools/growing-fleet.ts';
import { DELAY_SECONDS, Fleet } from '../replace/fleet.ts';
import { PodFleet } from '../restart/pod-fleet.ts';

const GKE = { labels: { 'cloud.google.com/gke-nodepool': 'storage' } };
const SPOT = { labels: { ...GKE.labels, 'cloud.google.com/gke-spot': 'true' } };
const ADOPT = { adopt: 'c'.repeat(32) };

const withNodes = (snapshot: Snapshot, change: (index: number) => Partial<ObservedNode>): Snapshot => ({
  ...snapshot,
  nodes: snapshot.nodes.map((node, index) => ({ ...node, ...change(index) })),
});
const acknowledge = (snapshot: Snapshot, ...acknowledgedPlatforms: readonly string[]): Snapshot =>
  withFields(snapshot, { disruption: { acknowledgedPlatforms } });

function settle(start: Snapshot): Snapshot {
  let snapshot = start;
  for (let turn = 0; turn < 4; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  return snapshot;
}

/** The numbers of the members' nodes. */
const chosen = (snapshot: Snapshot): number[] =>
  (settle(snapshot).cluster.status.members ?? []).map(({ nodeName }) => Number(nodeName.slice('node-'.length)));

test('a new cluster waits, and names the hazard, its remedy and the field, also if it lists its nodes', () => {
  const listed = freshSnapshot(({ pool }) => Object.assign(pool, { nodes: { count: 4, names: ['node-0', 'node-1', 'node-2', 'node-3'] } }));
  for (const fresh of [freshSnapshot(), listed]) {
    const waiting = settle(withNodes(fresh, () => GKE));
    const { status } = waiting.cluster;
    assert.deepEqual([status.members, condition(status, 'NodesEligible')], [undefined, 'False NodesNotEligible']);
    for (const text of [message(status, 'NodesEligible'), status.candidates?.[0]?.reason ?? ''])
      assert.match(text, /add GKE to spec.disruption.acknowledgedPlatforms.*one hour.*maintenance exclusion/);
    assert.deepEqual(chosen(acknowledge(waiting, 'EKS', 'Other')), []);
    assert.deepEqual(chosen(acknowledge(waiting, 'GKE')), [0, 1, 2, 3]);
  }
});

test('the hazard is named although many other nodes are rejected', () => {
  const { status } = settle(withNodes(freshSnapshot(undefined, 100), (index) => (index < 96 ? { unfit: `is ${index}` } : GKE))).cluster;
  assert.match(message(status, 'NodesEligible'), /acknowledgedPlatforms.*end of support/);
  assert.equal(status.candidates?.[0]?.nodeName, 'node-96');
});

test('Spot instances need their own acknowledgement, and then come after nodes without RDMA and in a crowded zone', () => {
  const better = { labels: { ...SPOT.labels, 'topology.kubernetes.io/zone': 'b' }, resources: ['rdma/a'] };
  const preferring = freshSnapshot(({ pool }) => Object.assign(pool, { nodes: { count: 4, gpu: 'Ignore', rdma: 'Prefer' } }), 8);
  const withSpot = (count: number): Snapshot => withNodes(preferring, (index) => (index < count ? better : GKE));
  assert.deepEqual(chosen(acknowledge(withSpot(4), 'GKE', 'Spot')), [4, 5, 6, 7]);
  assert.deepEqual(chosen(acknowledge(withSpot(5), 'GKE', 'Spot')), [5, 6, 7, 0]);
  assert.deepEqual(chosen(acknowledge(withSpot(5), 'GKE')), []);
});

const platforms = (providerID: string, machine?: string): string => {
  const annotations = machine === undefined ? {} : { 'cluster.x-k8s.io/machine': machine };
  return platformsOf(observeNode({ metadata: { annotations }, spec: { providerID } }))
    .map(({ name }) => name)
    .join();
};

test('clouds and Cluster API count without labels, and bare metal, kind and k3s do not', () => {
  const clouds = ['aws:///us-east-1a/i-1', 'gce://p/z/a', 'azure:///subscriptions/1', 'hcloud://1', 'ocid1.instance.oc1', 'new-cloud://a'];
  for (const id of clouds) assert.equal(platforms(id), 'Other', id);
  const servers = ['metal3://ns/a/b', 'baremetalhost:///ns/a', 'tinkerbell://ns/a', 'maas:///z/a', 'sidero://1', 'talos://metal/10.0.0.1'];
  for (const id of [...servers, 'hrobot://1', 'hcloud://bm-1', 'kind://docker/kind/kind-worker'])
    assert.deepEqual([platforms(id), platforms(id, 'workers-x7k2p')], ['', ''], id);
  for (const id of ['', 'k3s://a', 'rke2://a', 'vsphere://4201'])
    assert.deepEqual([platforms(id), platforms(id, 'custom-0123456789ab'), platforms(id, 'workers-x7k2p')], ['', '', 'Other'], id);
});

test('an added pool waits for the acknowledgement, also in a cluster that was adopted', () => {
  const fleet = new GrowingFleet();
  fleet.snapshot = withFields(
    withNodes(fleet.snapshot, (index) => (index < 4 ? {} : GKE)),
    ADOPT,
  );
  fleet.setPools({}, { name: 'p1' });
  fleet.run();
  assert.deepEqual([fleet.states, condition(fleet.status, 'NodesEligible')], ['p0 Active, p1 Pending', 'False NodesNotEligible']);
  assert.match(message(fleet.status, 'NodesEligible'), /add GKE to spec.disruption.acknowledgedPlatforms.*maintenance exclusion/);
  fleet.snapshot = acknowledge(fleet.snapshot, 'GKE');
  fleet.run();
  assert.equal(fleet.status.members?.length, 8);
});

test('a cluster keeps its members without its status, and gets them back in their order without any record', () => {
  const running = runningSnapshot();
  const lost = { ...running, pods: [], answers: new Map(), cluster: { ...running.cluster, status: { observedGeneration: -1 } } };
  for (const start of [lost, withFields(freshSnapshot(), ADOPT)]) {
    const snapshot = withNodes(start, (index) => (index === 0 ? SPOT : GKE));
    assert.deepEqual(chosen(snapshot), [0, 1, 2, 3]);
    assert.equal(condition(settle(snapshot).cluster.status, 'Stalled'), 'True BudgetNotEnforced');
  }
});

const successor = (isOnGke: (index: number) => boolean, ask: (fleet: Fleet) => void): string => {
  const fleet = new Fleet({ members: 4, spares: 2, setSize: 4, parity: 2 });
  fleet.snapshot = withNodes(fleet.snapshot, (index) => (isOnGke(index) ? GKE : {}));
  fleet.off.add('node-3');
  ask(fleet);
  fleet.run(DELAY_SECONDS + 100);
  return fleet.member(3).nodeName;
};
const automate = (fleet: Fleet): void => fleet.automate();
const request = (fleet: Fleet): void => fleet.request({ id: 3, incarnation: 1, nodeName: 'node-5' });

test('a member is replaced on a platform that is not acknowledged, by a node outside it if there is one', () => {
  assert.deepEqual(
    [successor(() => true, automate), successor(() => true, request), successor((index) => index < 5, automate)],
    ['node-4', 'node-5', 'node-5'],
  );
});

test('a rollout restarts every pod while the cluster is Stalled for its platform and its tolerations', () => {
  const fleet = new PodFleet(({ spec }) => Object.assign(spec, { pod: { tolerations: [{ operator: 'Exists' }] } }));
  for (const machine of fleet.machines) machine.labels = GKE.labels;
  fleet.edit({ io: { memory: '16Gi' } });
  fleet.run(30);
  assert.deepEqual(
    [condition(fleet.status, 'Reconciling'), condition(fleet.status, 'Stalled')],
    ['True RollingRestart', 'True BudgetNotEnforced'],
  );
  fleet.run(400);
  assert.deepEqual([fleet.restarts, fleet.down.most, condition(fleet.status, 'Stalled')], [[1, 1, 1, 1], 1, 'True BudgetNotEnforced']);
});
