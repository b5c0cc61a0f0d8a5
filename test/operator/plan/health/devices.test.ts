/** Neither a device plugin that reports no devices nor jobs that have them all keep a storage pod from starting. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Pass } from '../../../../operator/plan/actions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedPod, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { carryOut, revisionsOf, runningSnapshot, samplePod } from '../../sample-snapshot.ts';

const DEVICE = 'rdma/hca';

/** A cluster whose pods have devices. `lacking`: nodes whose device plugin reports none. */
function running(lacking: readonly string[], spec: object = {}): Snapshot {
  const snapshot = runningSnapshot(({ spec: draft }) => Object.assign(draft, { transport: { rdma: { resource: DEVICE } } }, spec));
  return offering({ ...snapshot, pods: snapshot.pods.map((pod) => ({ ...pod, devices: [DEVICE] })) }, lacking);
}

function offering(snapshot: Snapshot, lacking: readonly string[]): Snapshot {
  return { ...snapshot, nodes: snapshot.nodes.map((node) => ({ ...node, resources: lacking.includes(node.name) ? [] : [DEVICE] })) };
}

/** Whether new pods ask for the device. */
function asks(pass: Pass): boolean {
  const sets = pass.actions.flatMap((action) => (action.kind === 'apply' && action.object.kind === 'DaemonSet' ? [action.object] : []));
  assert.equal(sets.length, 1);
  return JSON.stringify(sets).includes(DEVICE);
}

const deletions = (pass: Pass): string[] => pass.actions.flatMap((action) => (action.kind === 'delete-pod' ? [action.name] : []));

const withPod = (snapshot: Snapshot, nodeName: string, change: Partial<ObservedPod>): Snapshot => ({
  ...snapshot,
  pods: [...snapshot.pods.filter((pod) => pod.nodeName !== nodeName), samplePod(nodeName, change)],
});

test('running pods keep their device, whatever the plugin reports', () => {
  const pass = planPass(running(['node-2']));
  assert.deepEqual([asks(pass), deletions(pass)], [true, []]);
});

/** What the API server has of the DaemonSet after a pass. */
function after(snapshot: Snapshot, pass: Pass): Snapshot {
  const child = { kind: 'DaemonSet', name: 'sample-p0', uid: 'd', devices: asks(pass) ? [DEVICE] : [] };
  return { ...carryOut(snapshot, pass), children: [child] };
}

/** The cluster with a pod on node-2 that waits for its device. */
function waiting(snapshot: Snapshot, seconds = 180): Snapshot {
  const revision = revisionsOf(planPass(snapshot))['p0'] ?? '';
  return withPod(snapshot, 'node-2', {
    revision,
    ready: false,
    readySinceMs: undefined,
    running: false,
    phase: 'Pending',
    devices: [DEVICE],
    trouble: `Unschedulable: 0/4 nodes are available: 1 Insufficient ${DEVICE}`,
    unschedulableSinceMs: snapshot.nowMs - seconds * 1000,
  });
}

for (const [reason, lacking] of [
  ['the plugin reports none', ['node-2']],
  ['jobs have them all', []],
] as const) {
  test(`a pod that times out waiting for a device is recreated without it, as ${reason}`, () => {
    let snapshot = waiting(running(lacking));
    const revision = revisionsOf(planPass(snapshot))['p0'] ?? '';
    let pass = planPass(snapshot);
    assert.deepEqual([asks(pass), deletions(pass)], [false, []], 'the template first');
    assert.equal(snapshot.pods[0]?.revision, revision, 'no other pod restarts for it');
    snapshot = after(snapshot, pass);
    pass = planPass(snapshot);
    assert.deepEqual([asks(pass), deletions(pass)], [false, ['pod-node-2']]);
    snapshot = after(snapshot, pass);
    pass = planPass(snapshot);
    assert.equal(asks(pass), false, 'until its successor is there');
    snapshot = withPod(after(snapshot, pass), 'node-2', { revision, devices: [] });
    pass = planPass(snapshot);
    assert.deepEqual([asks(pass), deletions(pass)], [true, []]);
    snapshot = after(snapshot, pass);
    for (let turn = 0; turn < 3; turn += 1) {
      pass = planPass(snapshot);
      assert.deepEqual([asks(pass), deletions(pass)], [true, []], 'it keeps running while no device appears');
      snapshot = after(snapshot, pass);
    }
  });
}

test('a pod that waits for one rail keeps the others', () => {
  const rails = ['rdma/rail1', 'rdma/rail10', 'rdma/rail2'];
  const base = runningSnapshot(({ spec }) => Object.assign(spec, { transport: { rdma: { resources: rails } } }));
  const offered = { ...base, nodes: base.nodes.map((node) => ({ ...node, resources: rails })) };
  const requested = (devices: readonly string[], insufficient: string): string[] => {
    const trouble = `Unschedulable: 0/4 nodes are available: 1 Insufficient ${insufficient}. preemption: not eligible`;
    const pending = { ready: false, running: false, phase: 'Pending', devices, trouble, unschedulableSinceMs: base.nowMs - 180_000 };
    const { actions } = planPass(withPod(offered, 'node-2', pending));
    const sets = actions.flatMap((action) => (action.kind === 'apply' && action.object.kind === 'DaemonSet' ? [action.object] : []));
    return rails.filter((rail) => JSON.stringify(sets).includes(`"${rail}"`));
  };
  assert.deepEqual(requested(rails, 'cpu'), rails);
  assert.deepEqual(requested(rails, 'rdma/rail10'), ['rdma/rail1', 'rdma/rail2']);
  assert.deepEqual(requested(['rdma/rail1', 'rdma/rail2'], 'rdma/rail2'), ['rdma/rail1'], 'the rail that it already omits stays omitted');
});

test('a device plugin has time to start, and pods keep their device where RDMA is required', () => {
  assert.equal(asks(planPass(waiting(running(['node-2']), 179))), true);
  assert.equal(asks(planPass(waiting(running(['node-2'], { network: { rdma: 'Required' } })))), true);
});

test('a node that keeps pods out takes the device from no other', () => {
  const snapshot = running(['node-2']);
  const pods = snapshot.pods.filter(({ nodeName }) => nodeName !== 'node-2');
  assert.equal(asks(planPass({ ...snapshot, pods })), true);
  const taints = [{ key: 'maintenance', effect: 'NoExecute' }];
  const nodes = snapshot.nodes.map((node) => (node.name === 'node-2' ? { ...node, taints } : node));
  assert.equal(asks(planPass({ ...waiting(snapshot), nodes })), true);
});

test('where RDMA is switched off, no pod asks for a device', () => {
  assert.equal(asks(planPass(running([], { network: { rdma: 'Off' } }))), false);
});
