/** What the status of a running cluster says on platforms where a budget is only a delay. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedNode, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { runningSnapshot, samplePod } from '../../sample-snapshot.ts';
import { condition, conditionText, message, withFields } from '../pass-views.ts';

/** Four guarded members and a spare. */
function guarded(changes: Readonly<Record<string, Partial<ObservedNode>>>): Snapshot {
  const snapshot = runningSnapshot(undefined, 5);
  return {
    ...snapshot,
    nodes: snapshot.nodes.map((node) => ({ ...node, ...changes[node.name] })),
    children: [{ kind: 'PodDisruptionBudget', name: 'sample-guard', uid: 'budget' }],
    guards: snapshot.pods.map(({ nodeName }) => samplePod(nodeName)),
  };
}

const protection = (snapshot: Snapshot): string => conditionText(planPass(snapshot).status, 'DrainProtected');
const acknowledge = (snapshot: Snapshot, ...acknowledgedPlatforms: readonly string[]): Snapshot =>
  withFields(snapshot, { disruption: { acknowledgedPlatforms } });

const GKE = { 'cloud.google.com/gke-nodepool': 'storage' };
const KARPENTER = { 'karpenter.sh/nodepool': 'gpus' };

const platforms: readonly (readonly [string, Record<string, string>, RegExp])[] = [
  ['GKE', GKE, /one hour.*maintenance exclusion.*end of support/],
  ['EKS', { 'eks.amazonaws.com/nodegroup': 'storage', 'eks.amazonaws.com/capacityType': 'ON_DEMAND' }, /--force/],
  ['EKSAutoMode', { ...KARPENTER, 'eks.amazonaws.com/compute-type': 'auto' }, /21 days/],
  ['AKS', { 'kubernetes.azure.com/agentpool': 'storage' }, /--enable-force-upgrade.*end of support/],
  ['Karpenter', KARPENTER, /a new NodePool .*expireAfter: Never and no terminationGracePeriod.*an existing one starts/],
  ['CoreWeave', { 'node.coreweave.cloud/state': 'production' }, /every reboot.*link every bucket/],
  ['Spot', { 'kubernetes.azure.com/scalesetpriority': 'spot' }, /on-demand/],
];

for (const [name, labels, setting] of platforms) {
  test(`a member on ${name} makes the cluster Stalled until that is acknowledged, and it stays Ready`, () => {
    const snapshot = guarded({ 'node-2': { labels } });
    const { status, events } = planPass(snapshot);
    assert.match(protection(snapshot), new RegExp(`^False BudgetNotEnforced: .*add ${name} to spec.disruption.acknowledged.* node-2$`));
    assert.match(message(status, 'Stalled'), setting);
    assert.deepEqual(
      [status.phase, condition(status, 'Reconciling'), condition(status, 'Stalled'), events.map(({ reason }) => reason)],
      ['Ready', 'False UpToDate', 'True BudgetNotEnforced', ['BudgetNotEnforced']],
    );
    assert.deepEqual(planPass({ ...snapshot, cluster: { ...snapshot.cluster, status } }).events, []);
    assert.match(protection(acknowledge(snapshot, name)), /^True PlatformAcknowledged: /);
    assert.equal(condition(planPass(acknowledge(snapshot, name)).status, 'Stalled'), 'False NotStalled');
  });
}

test('an acknowledgement covers neither another platform, nor Spot instances, nor an announced removal', () => {
  const mixed = guarded({ 'node-0': { labels: { ...GKE, 'cloud.google.com/gke-spot': 'true' } }, 'node-1': { labels: KARPENTER } });
  assert.match(protection(acknowledge(mixed, 'GKE')), /^False BudgetNotEnforced: Spot .* add Spot, Karpenter to /);
  const marked = acknowledge(guarded({ 'node-0': { labels: { ...GKE, 'operation.gke.io/type': 'drain' } } }), 'GKE');
  assert.match(protection(marked), /^False NodeMarkedForRemoval: .*operation.gke.io\/type=drain.*node-0; set spec.replacement.automatic/);
  assert.equal(condition(planPass(marked).status, 'Stalled'), 'False NotStalled');
});

const tolerating = (labels: Record<string, string>, toleration: object): Snapshot =>
  withFields(acknowledge(guarded({ 'node-0': { labels } }), 'Karpenter', 'EKSAutoMode'), { pod: { tolerations: [toleration] } });

test('guards that tolerate the taint of a drain protect nothing, whatever is acknowledged', () => {
  const [all, disrupted] = [{ operator: 'Exists' }, { key: 'karpenter.sh/disrupted', operator: 'Exists' }];
  const bypassed = /^False BudgetNotEnforced: spec.pod.tolerations tolerates karpenter.sh\/disrupted:NoSchedule, so Karpenter deletes /;
  for (const labels of [KARPENTER, { 'eks.amazonaws.com/compute-type': 'auto' }])
    for (const toleration of [all, disrupted, { ...all, key: '', effect: 'NoSchedule' }])
      assert.match(protection(tolerating(labels, toleration)), bypassed);
  assert.match(
    protection(tolerating({}, all)),
    /^False BudgetNotEnforced: .* node.kubernetes.io\/unschedulable:NoSchedule, so an evicted /,
  );
  assert.equal(condition(planPass(tolerating({}, all)).status, 'Stalled'), 'True BudgetNotEnforced');
  assert.match(protection(tolerating({}, disrupted)), /^True /);
  for (const toleration of [
    { ...all, effect: 'NoExecute' },
    { ...all, key: 'dedicated' },
  ])
    assert.match(protection(tolerating(KARPENTER, toleration)), /^True /);
});

test('the longest warning for one node keeps its remedy and the name of the node', () => {
  const labels = { 'kubernetes.azure.com/agentpool': 'storage', 'kubernetes.azure.com/scalesetpriority': 'spot' };
  const snapshot = withFields(guarded({ 'node-0': { labels } }), { pod: { tolerations: [{ operator: 'Exists' }] } });
  assert.match(protection(snapshot), /add AKS, Spot to .* node-0$/);
});

test('nodes that are no members do not count, and a missing guard comes first', () => {
  assert.equal(protection(guarded({ 'node-4': { labels: GKE } })), 'True Guarded: ');
  assert.match(protection({ ...guarded({ 'node-0': { labels: GKE } }), guards: [] }), /^False GuardsMissing/);
});

test('the hazard is Stalled whatever DrainProtected reports, but tolerations are none without guards', () => {
  const snapshot = guarded({ 'node-0': { labels: GKE } });
  const others: readonly Snapshot[] = [
    { ...snapshot, guards: [] },
    withFields(snapshot, { disruption: { guard: false } }),
    withFields(snapshot, { paused: true }),
    guarded({ 'node-0': { labels: { ...GKE, 'operation.gke.io/type': 'drain' } } }),
    guarded({ 'node-0': { providerId: 'aws:///eu-west-1a/i-0123' } }),
  ];
  for (const { status } of others.map((other) => planPass(other)))
    assert.deepEqual([status.phase, condition(status, 'Stalled')], ['Ready', 'True BudgetNotEnforced']);
  const unguarded = withFields(guarded({}), { disruption: { guard: false }, pod: { tolerations: [{ operator: 'Exists' }] } });
  assert.equal(condition(planPass(unguarded).status, 'Stalled'), 'False NotStalled');
});

test('a hazard hides no other reason', () => {
  const snapshot = withFields(guarded({ 'node-0': { labels: GKE } }), { update: { type: 'OnApproval' }, io: { memory: '16Gi' } });
  const pods = snapshot.pods.map((pod) => ({ ...pod, revision: 'old' }));
  assert.match(condition(planPass({ ...snapshot, pods }).status, 'Stalled'), /^True WaitingForApproval/);
});
