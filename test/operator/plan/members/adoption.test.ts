/** A deleted resource, and the next one for the same drives. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClusterStatus } from '../../../../operator/api/status.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { Snapshot } from '../../../../operator/plan/snapshot.ts';
import { carryOut, freshSnapshot, NOW_MS, runningSnapshot, sampleNodes, samplePod, secretNames } from '../../sample-snapshot.ts';
import { condition, kinds, message, places, withSpec } from '../pass-views.ts';

test('a resource has no finalizer, and loses that of older operators', () => {
  const running = runningSnapshot();
  const old = planPass({ ...running, cluster: { ...running.cluster, finalizers: ['openlake.dev/cluster'] } });
  assert.deepEqual(kinds(old), ['remove-finalizer', ...kinds(planPass(running))]);
});

test('a deleted resource held by a finalizer loses its workloads, then the pods, then the rest; Secrets with data stay', () => {
  const running = runningSnapshot();
  const children = ['DaemonSet', 'Deployment', 'Service', 'Secret'].map((kind) => ({ kind, name: `sample-${kind}`, uid: kind }));
  const deleting: Snapshot = {
    ...running,
    children,
    cluster: { ...running.cluster, deleting: true, finalizers: ['openlake.dev/cluster'] },
  };
  assert.deepEqual(kinds(planPass(deleting)), ['delete-child', 'delete-child']);
  const waiting = planPass({ ...deleting, children: children.slice(2) });
  assert.deepEqual(kinds(waiting), []);
  assert.match(message(waiting.status, 'Reconciling'), /waiting for pods to terminate: pod-node-0/);
  // If the kubelet is lost, its pod never ends, and the rest is removed without it.
  const lost = running.pods.map((pod) => ({ ...pod, deletedAtMs: NOW_MS - 120_000 }));
  const last = planPass({ ...deleting, children: children.slice(2), pods: lost });
  assert.deepEqual(kinds(last), ['delete-child', 'delete-child', 'remove-finalizer']);
  assert.match(
    message(last.status, 'Reconciling'),
    /^the drives keep their data: set spec.adopt to c{32} in a new resource to serve it again/,
  );
});

test('the next resource of a name waits until the pods of the last one have ended', () => {
  const [pod] = runningSnapshot().pods;
  assert.ok(pod !== undefined);
  const next = { ...freshSnapshot(), pods: [pod] };
  const pass = planPass(next);
  assert.deepEqual(kinds(pass), []);
  assert.equal(message(pass.status, 'Reconciling'), 'waiting for the pods of a previous resource of this name to terminate: pod-node-0');
  assert.notDeepEqual(kinds(planPass({ ...next, pods: [{ ...pod, deletedAtMs: NOW_MS - 120_000 }] })), []);
});

test('a new resource over old drives must adopt them, and gets members and layout back', () => {
  const running = runningSnapshot();
  const identity = running.secrets.filter((secret) => secret.name === secretNames.identity);
  const next = freshSnapshot();
  const renewed: Snapshot = { ...next, secrets: identity, cluster: { ...next.cluster, uid: 'uid-2' } };
  const refused = planPass(renewed);
  assert.equal(condition(refused.status, 'SpecValid'), 'False DrivesHoldData');
  assert.deepEqual(kinds(refused), []);
  assert.match(message(refused.status, 'SpecValid'), /set spec.adopt to c{32}/);

  const nodes = [...sampleNodes(6)].toReversed();
  let adopting: Snapshot = { ...withSpec(renewed, (spec) => Object.assign(spec, { adopt: 'c'.repeat(32) })), nodes };
  adopting = carryOut(adopting, planPass(adopting));
  const recorded = planPass(adopting);
  assert.deepEqual(places(recorded.status), places(running.cluster.status));
  assert.deepEqual(recorded.status.layout, running.cluster.status.layout);
  const third = planPass(carryOut(adopting, recorded));
  assert.ok(kinds(third).includes('apply DaemonSet sample-p0'));
  const text = JSON.stringify(third.actions);
  assert.match(text, /bootstrap = false/);

  const rival = planPass({
    ...adopting,
    others: [{ name: 'old', namespace: 'ns', uid: 'uid-0', clusterId: 'c'.repeat(32), hasPods: true }],
  });
  assert.equal(condition(rival.status, 'SpecValid'), 'False AdoptInUse');
});

/** A new resource whose nodes refuse their drives, as after its namespace was deleted and created again. */
function overOldDrives(owner: string): Snapshot {
  let snapshot = freshSnapshot();
  for (let turn = 0; turn < 3; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
  const terminationMessage = `/mnt/openlake/d0 belongs to cluster ${owner}, this is cluster ${'c'.repeat(32)}`;
  return {
    ...snapshot,
    pods: snapshot.nodes.map(({ name }) => samplePod(name, { ready: false, readySinceMs: undefined, terminationMessage })),
  };
}

test('with drives of an earlier cluster without its Secret, the resource names that cluster, and adopts it on request', () => {
  const old = 'a'.repeat(32);
  const snapshot = overOldDrives(old);
  const { status } = planPass(snapshot);
  assert.equal(
    message(status, 'SpecValid'),
    `drives on node-0, node-1, node-2, node-3 hold the data of cluster ${old}: set spec.adopt to ${old} to serve it, or wipe them to start empty`,
  );
  assert.deepEqual(
    (['Ready', 'Stalled', 'Degraded'] as const).map((type) => condition(status, type)),
    ['False Bootstrapping', 'True DrivesHoldData', 'Unknown NotInService'],
  );
  let adopting = withSpec(snapshot, (spec) => Object.assign(spec, { adopt: old }));
  for (let turn = 0; turn < 2; turn += 1) adopting = carryOut(adopting, planPass(adopting));
  assert.equal(adopting.cluster.status.clusterId, old);
  assert.deepEqual(places(adopting.cluster.status), places(snapshot.cluster.status));
  assert.equal(adopting.secrets.find(({ name }) => name === secretNames.identity)?.data['clusterId'], old);
  assert.match(JSON.stringify(planPass(adopting).actions), new RegExp(`id = \\\\"${old}\\\\"`));
  assert.equal(condition(planPass(adopting).status, 'SpecValid'), 'True Valid');
  // A cluster that was in service can't adopt another one.
  const running = runningSnapshot();
  const other = planPass(withSpec(running, (spec) => Object.assign(spec, { adopt: old })));
  assert.equal(condition(other.status, 'SpecValid'), 'False DrivesHoldData');
});

test('who was which member is not guessed: without the Secret all must be there, or be named', () => {
  const adopt = 'a'.repeat(32);
  const statusWith = (nodes: Snapshot['nodes'], names?: readonly string[]): ClusterStatus => {
    let snapshot: Snapshot = freshSnapshot(({ spec, pool }) => {
      Object.assign(spec, { adopt });
      if (names !== undefined) Object.assign(pool, { nodes: { count: 4, names } });
    });
    snapshot = { ...snapshot, nodes };
    for (let turn = 0; turn < 2; turn += 1) snapshot = carryOut(snapshot, planPass(snapshot));
    return snapshot.cluster.status;
  };
  const nodes = sampleNodes(5).map((node) => (node.name === 'node-1' ? { ...node, ready: false, unfit: 'is not Ready' } : node));
  const refused = statusWith(nodes);
  assert.equal(refused.members, undefined);
  assert.match(message(refused, 'NodesEligible'), /it is unknown which 4 of 5 nodes were the members of pool p0: list them in nodes.names/);
  assert.equal(statusWith(nodes.slice(0, 4)).members, undefined);
  const names = ['node-2', 'node-0', 'node-4', 'node-3'];
  assert.deepEqual(
    statusWith(nodes, names).members?.map(({ nodeName }) => nodeName),
    names,
  );
  assert.equal(statusWith(sampleNodes(4)).members?.length, 4);
});

test('a resource of which no pod ever ran leaves nothing to adopt: the corrected one begins where it ended', () => {
  let snapshot = freshSnapshot(({ pool }) => Object.assign(pool, { nodes: { count: 4, gpu: 'Require' } }));
  snapshot = carryOut(snapshot, planPass(snapshot));
  assert.equal(condition(planPass(snapshot).status, 'NodesEligible'), 'False NodesNotEligible');
  const next = freshSnapshot();
  let renewed: Snapshot = { ...next, secrets: snapshot.secrets, cluster: { ...next.cluster, uid: 'uid-2' } };
  for (let turn = 0; turn < 2; turn += 1) renewed = carryOut(renewed, planPass(renewed));
  const pass = planPass(renewed);
  assert.ok(kinds(pass).includes('apply DaemonSet sample-p0'), kinds(pass).join(', '));
  assert.equal(carryOut(renewed, pass).secrets.find(({ name }) => name === secretNames.identity)?.data['ownerUid'], 'uid-2');
});

test('nodes of a cluster to adopt that another cluster holds by now are named, and nothing starts', () => {
  const running = runningSnapshot();
  const identity = running.secrets.filter((secret) => secret.name === secretNames.identity);
  const next = freshSnapshot(({ spec }) => Object.assign(spec, { adopt: 'c'.repeat(32) }));
  const nodes = sampleNodes(4).map((node) =>
    node.name === 'node-2' ? { ...node, holder: 'ns/new', unfit: 'is a member of cluster ns/new' } : node,
  );
  let snapshot: Snapshot = { ...next, nodes, secrets: identity, cluster: { ...next.cluster, uid: 'uid-2' } };
  snapshot = carryOut(snapshot, planPass(snapshot));
  const pass = planPass(snapshot);
  assert.deepEqual(kinds(pass), ['create Secret sample-master-key-cccccccc-uid-2']);
  assert.equal(message(pass.status, 'NodesEligible'), 'node-2 was member 2, and is a member of cluster ns/new now');
  assert.equal(pass.status.members, undefined);
});
