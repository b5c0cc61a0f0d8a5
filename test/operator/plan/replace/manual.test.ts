/** Replacement by an entry of `spec.replacement.members`: what changes, what is refused, and that an entry takes effect once. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseNodeConfig } from '../../../../node/config/load.ts';
import { describeCluster } from '../../../../operator/cli/kube/describe-cluster.ts';
import { certificateRequest } from '../../../../operator/desired/s3-certificate.ts';
import { markTaken, observeOthers } from '../../../../operator/observe/observe.ts';
import { yes } from '../../../../operator/plan/conditions.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedNode } from '../../../../operator/plan/snapshot.ts';
import { sampleCluster, wholeConfigs } from '../../sample-cluster.ts';
import { revisionsOf } from '../../sample-snapshot.ts';
import { Fleet } from './fleet.ts';

const ENTRY = { id: 3, incarnation: 1, nodeName: 'node-4' };

const fourNodes = (): Fleet => new Fleet({ members: 4, spares: 2, setSize: 4, parity: 2 });

const poolOf = (spec: Record<string, unknown>): Record<string, object> => (spec['pools'] as Record<string, object>[])[0] ?? {};

function applied(fleet: Fleet, kind: string): string {
  return JSON.stringify(fleet.last.actions.filter((action) => action.kind === 'apply' && action.object.kind === kind));
}

test('the node is claimed, then recorded, and only then do the children change; no pod restarts', () => {
  const fleet = fourNodes();
  const { layout } = fleet.status;
  const revisions = revisionsOf(fleet.last);
  fleet.off.add('node-3');
  fleet.request(ENTRY);
  const passes = [fleet.pass()];
  assert.deepEqual([fleet.member(3).nodeName, fleet.member(3).claimedNode], ['node-3', 'node-4']);
  passes.push(fleet.pass());
  const { nodeName, address, incarnation, claimedNode } = fleet.member(3);
  assert.deepEqual([nodeName, address, incarnation, claimedNode], ['node-4', '10.0.0.5', 1, undefined]);
  assert.doesNotMatch(JSON.stringify(passes.map(({ actions }) => actions)), /node-4/);
  passes.push(fleet.pass());
  for (const kind of ['DaemonSet', 'Deployment']) assert.deepEqual(applied(fleet, kind).match(/node-[34]/g), ['node-4']);

  const configs = wholeConfigs(fleet.snapshot.secrets.find(({ name }) => name === 'sample-config')?.data ?? {});
  assert.deepEqual([...configs.keys()], ['node-0', 'node-1', 'node-2', 'node-4']);
  for (const [name, text] of configs) {
    const parsed = parseNodeConfig(text);
    assert.ok(parsed.kind === 'ok', JSON.stringify(parsed));
    assert.equal(parsed.config.node.incarnation ?? 0, name === 'node-4' ? 1 : 0);
    assert.deepEqual([parsed.config.nodes[3]?.address, parsed.config.nodes[3]?.incarnation], ['10.0.0.5', 1]);
    assert.equal(text.match(/incarnation/g)?.length, name === 'node-4' ? 2 : 1, 'an incarnation of 0 is omitted');
    assert.equal(parsed.config.cluster.bootstrap, false);
  }
  passes.push(fleet.pass(), fleet.pass());
  assert.match(fleet.membership, /^False ReplacementInProgress/);
  fleet.healing.clear();
  passes.push(fleet.pass());
  assert.match(fleet.membership, /^True Stable/);
  assert.deepEqual([fleet.status.layout, revisionsOf(fleet.last)], [layout, revisions]);
  assert.ok(passes.every(({ actions }) => actions.every(({ kind }) => kind !== 'delete-pod')));
  const normal = fleet.events.filter(({ type, reason }) => type === 'Normal' && reason.includes('Replace')).map(({ reason }) => reason);
  assert.deepEqual(normal, ['NodeReplaced', 'ReplacementCompleted']);
  const request = JSON.stringify(certificateRequest(sampleCluster(), fleet.status.members ?? []));
  assert.deepEqual(request.match(/node-[34]|10\.0\.0\.[45]/g), ['node-4', '10.0.0.5']);
});

test('an entry takes effect once: keeping, removing and applying it again move nothing, even after the member moved back', () => {
  const fleet = fourNodes();
  for (const entry of [ENTRY, { id: 3, incarnation: 2, nodeName: 'node-3' }]) {
    fleet.request(entry);
    fleet.run();
    fleet.healing.clear();
  }
  for (const entries of [[ENTRY], [], [ENTRY]]) {
    fleet.request(...entries);
    fleet.run();
    assert.deepEqual([fleet.member(3).nodeName, fleet.member(3).incarnation], ['node-3', 2]);
    assert.match(fleet.membership, /^True Stable/);
  }
  assert.deepEqual(
    fleet.member(3).previousNodes?.map(({ nodeName }) => nodeName),
    ['node-4'],
  );
});

test('a lost status is restored with the incarnation and the replaced node', () => {
  const fleet = fourNodes();
  fleet.request(ENTRY);
  fleet.run();
  const { snapshot } = fleet;
  const { status } = planPass({ ...snapshot, pods: [], cluster: { ...snapshot.cluster, status: { observedGeneration: -1 } } });
  const { nodeName, incarnation, previousNodes } = status.members?.[3] ?? {};
  assert.deepEqual([nodeName, incarnation, previousNodes?.[0]?.nodeName], ['node-4', 1, 'node-3']);
});

const zoneB = { labels: { 'topology.kubernetes.io/zone': 'b' } };
const refusals: readonly (readonly [object, Partial<ObservedNode>, RegExp])[] = [
  [{ id: 9 }, {}, /members\[id=9\]: expected the ID of a member/],
  [{ incarnation: 2 }, {}, /incarnation = 2: expected 1/],
  [{ nodeName: 'nowhere' }, {}, /node nowhere does not exist/],
  [{ nodeName: 'node-1' }, {}, /is the node of member 1 already/],
  [{}, { address: '10.0.0.1' }, /has the address 10.0.0.1 of member 0/],
  [{}, { unfit: 'is cordoned' }, /node node-4 is cordoned/],
  [{}, { taints: [{ key: 'team', effect: 'NoSchedule' }] }, /has the taint team/],
  [{}, { taints: [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }] }, /has the taint node.kubernetes.io\/out-of-service/],
  [{}, { taints: [{ key: 'node.kubernetes.io/disk-pressure', effect: 'NoSchedule' }] }, /disk-pressure:NoSchedule, and starts no/],
  [{}, zoneB, /is in another zone: its label topology.kubernetes.io\/zone is b, not absent/],
];

test('a wrong entry and an ineligible node are refused with the reason, and with one Warning', () => {
  for (const [entry, node, expected] of refusals) {
    const fleet = fourNodes();
    fleet.editNode('node-4', node);
    fleet.request({ ...ENTRY, ...entry });
    fleet.run();
    assert.deepEqual(fleet.moved(), []);
    assert.match(fleet.membership, /^False ReplacementInvalid/);
    assert.match(fleet.membership, expected);
    assert.equal(fleet.events.filter(({ reason }) => reason === 'ReplacementInvalid').length, 1);
  }
});

test('the requirements of the pool apply: selector, RDMA resources, and blank drives', () => {
  const changes: readonly (readonly [(spec: Record<string, unknown>) => unknown, RegExp])[] = [
    [(spec) => Object.assign(poolOf(spec)['nodes'] ?? {}, { selector: { matchLabels: { a: 'b' } } }), /label a is absent/],
    [(spec) => Object.assign(spec, { transport: { rdma: { resource: 'rdma/a' } } }), /has no allocatable rdma\/a/],
    [(spec) => Object.assign(poolOf(spec)['drives'] ?? {}, { adoptBlank: false }), /drives.adoptBlank of pool p0 is false/],
  ];
  for (const [change, expected] of changes) {
    const fleet = fourNodes();
    fleet.editSpec(change);
    fleet.request(ENTRY);
    fleet.run();
    assert.deepEqual(fleet.moved(), []);
    assert.match(fleet.membership, expected);
  }
});

test('allowZoneChange records the new zone, and a pool with nodes.names accepts a node outside the list', () => {
  const fleet = fourNodes();
  fleet.editSpec((spec) => Object.assign(poolOf(spec)['nodes'] ?? {}, { names: ['node-0', 'node-1', 'node-2', 'node-3'] }));
  fleet.editNode('node-4', zoneB);
  fleet.request({ ...ENTRY, allowZoneChange: true });
  fleet.run();
  fleet.healing.clear();
  fleet.pass();
  assert.deepEqual([fleet.member(3).nodeName, fleet.member(3).zone], ['node-4', 'b']);
  assert.match(fleet.membership, /^True Stable/);
});

test('a member that is down waits for k fully redundant slots, and one that serves for the write quorum', () => {
  const fleet = fourNodes();
  fleet.healing.add(0);
  fleet.request(ENTRY);
  fleet.run();
  assert.match(fleet.membership, /^False ReplacementUnsafe: member 3 \(node-3\) is not replaced yet: set 0: without node-3, 2 of 4/);
  fleet.off.add('node-3');
  fleet.healing.add(1);
  fleet.run();
  assert.match(fleet.membership, /set 0 would keep 1 fully redundant slots, and needs 2/);
  assert.deepEqual(fleet.moved(), []);
  fleet.healing.delete(1);
  fleet.run();
  assert.deepEqual(fleet.moved(), [3]);
});

test('two lost members of 2 + 2 move only together, and only once both are confirmed to be powered off', () => {
  const fleet = fourNodes();
  const second = { id: 2, incarnation: 1, nodeName: 'node-5' };
  const off = { poweredOff: true };
  fleet.off.add('node-2').add('node-3');
  fleet.request(ENTRY, second);
  fleet.run();
  assert.match(fleet.membership, /members with 2 slots of set 0 can fence the node, and 3 are needed: .* --powered-off/);
  for (const entries of [[], [second]]) {
    fleet.request({ ...ENTRY, ...off }, ...entries);
    fleet.run();
    assert.match(fleet.membership, /needs members with 1 more slots: bring back node-2, or replace them too/);
  }
  assert.deepEqual(fleet.moved(), []);
  // The survivors have restarted, and have too few peers to compare their drives with.
  fleet.healing.add(0).add(1);
  fleet.request({ ...ENTRY, ...off }, { ...second, ...off });
  fleet.run(100);
  assert.deepEqual(fleet.moved(), [2, 3]);
});

test('a new node does not fence the next lost member before its own drives are backfilled', () => {
  const fleet = fourNodes();
  fleet.off.add('node-3');
  fleet.request(ENTRY);
  fleet.run();
  fleet.off.add('node-2');
  fleet.request({ id: 2, incarnation: 1, nodeName: 'node-5' });
  fleet.run();
  assert.deepEqual(fleet.moved(), [3]);
  fleet.healing.clear();
  fleet.run();
  assert.deepEqual(fleet.moved(), [2, 3]);
});

test('with more parity than data, k slots are too few for a blank drive to take over a slot', () => {
  const fleet = new Fleet({ members: 6, spares: 4, setSize: 6, parity: 4 });
  const lost = [2, 3, 4, 5];
  for (const id of lost) fleet.off.add(`node-${id}`);
  fleet.request(...lost.map((id) => ({ id, incarnation: 1, nodeName: `node-${id + 4}`, poweredOff: true })));
  fleet.run();
  assert.deepEqual(fleet.moved(), []);
  assert.match(fleet.membership, /set 0 would keep 2 slots with data, and needs 3/);
});

test('of two serving members of a set, the second moves after the backfill of the first', () => {
  const fleet = fourNodes();
  fleet.request(ENTRY, { id: 2, incarnation: 1, nodeName: 'node-5' });
  fleet.run(100);
  assert.deepEqual(fleet.moved(), [3]);
  fleet.healing.clear();
  fleet.run();
  assert.deepEqual(fleet.moved(), [2, 3]);
});

test('nothing moves on stale reports, while paused, with an old Lease, or after a pass that could not be applied', () => {
  const fleet = fourNodes();
  fleet.off.add('node-3');
  fleet.request(ENTRY);
  fleet.run(0, (snapshot) => ({ ...snapshot, nowMs: snapshot.nowMs + 11_000 }));
  assert.match(fleet.membership, /the state of set 0 is unknown/);
  fleet.editSpec((spec) => Object.assign(spec, { paused: true }));
  fleet.run();
  fleet.editSpec((spec) => Object.assign(spec, { paused: false }));
  fleet.run(0, (snapshot) => ({ ...snapshot, leaseAgeMs: 6000 }));
  assert.deepEqual([fleet.moved(), fleet.member(3).claimedNode], [[], 'node-4']);
  fleet.pass(1, (snapshot) => {
    assert.equal(planPass(snapshot, { Stalled: yes('Forbidden') }).status.members?.[3]?.nodeName, 'node-3');
    return snapshot;
  });
  assert.deepEqual(fleet.moved(), [3]);
});

test('of two clusters that claim one node, each sees the claim of the other and withdraws', () => {
  const fleet = fourNodes();
  fleet.request(ENTRY);
  fleet.pass();
  const claims = (fleet.status.members ?? []).map((member) => ({ ...member, nodeName: `other-${member.id}` }));
  const rival = { metadata: { name: 'rival', namespace: 'x', uid: 'z' }, status: { observedGeneration: 1, members: claims } };
  const others = observeOthers([rival], fleet.snapshot.cluster);
  fleet.pass(1, (snapshot) => ({ ...snapshot, others, nodes: snapshot.nodes.map((node) => markTaken(node, others)) }));
  assert.deepEqual([fleet.moved(), fleet.member(3).claimedNode], [[], undefined]);
  assert.match(fleet.membership, /node node-4 is a member of cluster x\/rival/);
});

test('a new node that does not serve is reported after the progress deadline', () => {
  const fleet = fourNodes();
  fleet.request(ENTRY);
  fleet.run();
  fleet.off.add('node-4');
  fleet.run(850);
  assert.match(fleet.membership, /^False ReplacementInProgress/);
  fleet.run(100);
  assert.match(fleet.membership, /^False ReplacementStalled: member 3 \(node-4\) .* 900 s after it moved: node node-4 is not ready/);
});

test('the old node is reported once when it returns, and does not get its member back', () => {
  const fleet = fourNodes();
  fleet.off.add('node-3');
  fleet.request(ENTRY);
  fleet.run();
  const shown = (): string => describeCluster({ metadata: { name: 'sample', namespace: 'ns' }, status: fleet.status }, []);
  assert.match(shown(), /Replaced nodes:\n {2}node-3 \(offline, fenced\): was member 3 until 2026-.*; incarnation 1 runs on node-4/);
  fleet.off.clear();
  fleet.run();
  assert.match(shown(), /node-3 \(online, fenced\)/);
  const returned = fleet.events.filter(({ reason }) => reason === 'ReplacedNodeReturned');
  assert.equal(returned.length, 1);
  assert.match(returned[0]?.message ?? '', /openlake.dev\/drives-wiped=3-0$/);
  assert.doesNotMatch(applied(fleet, 'DaemonSet'), /node-3/);
});
