/** What Flux, Helm and Argo CD conclude from the conditions, and which pods a rollout leaves alone. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readQuantity } from '../../../operator/api/quantity.ts';
import type { Pass } from '../../../operator/plan/actions.ts';
import { no } from '../../../operator/plan/conditions.ts';
import { planPass } from '../../../operator/plan/pass.ts';
import type { ObservedNode, Snapshot } from '../../../operator/plan/snapshot.ts';
import { answersOf, carryOut, configHashes, freshSnapshot, NOW_MS, runningSnapshot, samplePod } from '../sample-snapshot.ts';
import { condition, conditionText, kinds, message, withFields, withSpec } from './pass-views.ts';

const outlook = ({ status }: Pass): string[] => [
  condition(status, 'Reconciling'),
  condition(status, 'Stalled'),
  condition(status, 'Degraded'),
];
const next = (snapshot: Snapshot): Snapshot => carryOut(snapshot, planPass(snapshot));
const later = (snapshot: Snapshot, seconds: number): Snapshot => ({ ...snapshot, nowMs: snapshot.nowMs + seconds * 1000 });
const restarting = (more: object = {}): Snapshot => withFields(runningSnapshot(), { pod: { annotations: { restart: '1' } }, ...more });
const withNodes = (snapshot: Snapshot, names: RegExp, change: Partial<ObservedNode>): Snapshot => ({
  ...snapshot,
  nodes: snapshot.nodes.map((node) => (names.test(node.name) ? { ...node, ...change } : node)),
});
const answering = (snapshot: Snapshot, away: readonly number[], healing: readonly number[] = []): Snapshot => {
  const from = { away: new Set(away), healing: new Set(healing), nowMs: snapshot.nowMs, hashes: configHashes(planPass(snapshot).actions) };
  return { ...snapshot, answers: answersOf(snapshot.cluster.status, from) };
};

const protection = (snapshot: Snapshot): string => conditionText(planPass(snapshot).status, 'DrainProtected');

const actions = (snapshot: Snapshot): string => JSON.stringify(planPass(snapshot).actions);

test('the member that a rollout restarts is progress, and a second one that is down is not', () => {
  const deleted = next(next(restarting()));
  assert.equal(deleted.pods.length, 3);
  assert.deepEqual(outlook(planPass(answering(deleted, [3]))), ['True RollingRestart', 'False NotStalled', 'False NodesStarting']);
  assert.equal(condition(planPass(answering(deleted, [3, 1])).status, 'Degraded'), 'True SetsDegraded');
  assert.deepEqual(outlook(planPass(answering(later(deleted, 901), [3]))), ['False UpToDate', 'True RolloutStuck', 'True SetsDegraded']);
});

test('the last member heals as part of its rollout, and any other healing is a degradation', () => {
  const whole = runningSnapshot();
  assert.equal(condition(planPass(answering(whole, [], [0])).status, 'Degraded'), 'True SetsDegraded');
  const rollout = { id: 'last', done: 3, total: 4, current: 0, currentSince: new Date(NOW_MS).toISOString() };
  const ended = next(answering({ ...whole, cluster: { ...whole.cluster, status: { ...whole.cluster.status, rollout } } }, [], [0]));
  assert.deepEqual(outlook(planPass(answering(later(ended, 5000), [], [0]))), [
    'True Progressing',
    'False NotStalled',
    'False NodesStarting',
  ]);
  assert.deepEqual(outlook(planPass(answering(ended, []))), ['False UpToDate', 'False NotStalled', 'False AllHealthy']);
});

test('a new cluster is in progress until the kubelets have seen its pods ready', () => {
  const whole = runningSnapshot();
  const pods = whole.pods.map((pod) => ({ ...pod, ready: false, readySinceMs: undefined }));
  const status = { ...whole.cluster.status, bootstrapped: false };
  assert.deepEqual(outlook(planPass({ ...whole, pods, cluster: { ...whole.cluster, status } })), [
    'True Progressing',
    'False NotStalled',
    'False NodesStarting',
  ]);
  assert.equal(condition(planPass({ ...whole, pods }).status, 'Degraded'), 'True MembersNotServing');
});

test('a wait is Stalled at the deadline, and a change of the spec or the missing nodes end that', () => {
  const waiting = next(next(freshSnapshot(undefined, 3)));
  assert.equal(condition(planPass(later(waiting, 900)).status, 'Reconciling'), 'True NodesNotEligible');
  const overdue = next(next(later(waiting, 901)));
  assert.match(conditionText(overdue.cluster.status, 'Stalled'), /^True ProgressDeadlineExceeded: no progress for 900 s: .*pool/);
  for (const corrected of [withSpec(overdue, () => undefined), { ...overdue, nodes: freshSnapshot().nodes }])
    assert.equal(condition(planPass(corrected).status, 'Stalled'), 'False NotStalled');
});

test('what only an administrator can end is Stalled', () => {
  assert.equal(condition(planPass(restarting({ update: { type: 'OnApproval' } })).status, 'Stalled'), 'True WaitingForApproval');
  const refused = planPass({ ...runningSnapshot(), unapplied: [no('ConsoleNotExposed', 'denied')] });
  assert.deepEqual([conditionText(refused.status, 'Stalled'), refused.status.phase], ['True ConsoleNotExposed: denied', 'Ready']);
  const whole = runningSnapshot();
  const podless = { ...whole, pods: whole.pods.slice(1), refusals: new Map([['p0', 'FailedCreate: violates PodSecurity']]) };
  assert.match(conditionText(planPass(podless).status, 'Stalled'), /^True PodRefused: .*violates PodSecurity/);
});

test('a pass that ends early claims nothing that it has not checked', () => {
  const { status } = planPass(withFields(runningSnapshot(), { credentials: { root: [{ secretRef: { name: 'absent' } }] } }));
  const claimed = status.conditions?.filter((one) => one.status === 'True').map(({ type }) => type);
  assert.deepEqual([claimed, condition(status, 'ConfigApplied')], [['Ready', 'Reconciling'], 'Unknown NotEvaluated']);
});

test('a node without a running guard shows, unless it is being drained', () => {
  const whole = runningSnapshot();
  const children = [{ kind: 'PodDisruptionBudget', name: 'sample-guard', uid: 'budget' }];
  const guards = whole.nodes.map(({ name }) => samplePod(name));
  assert.equal(protection({ ...whole, children, guards }), 'True Guarded: ');
  assert.match(protection({ ...whole, guards }), /^False GuardsMissing: PodDisruptionBudget sample-guard does not exist/);
  const pending = { ...whole, children, guards: [samplePod('node-0', { running: false, trouble: 'ErrImagePull' }), ...guards.slice(1)] };
  assert.match(protection(pending), /^False GuardsMissing: no guard pod runs on node-0, .*ErrImagePull/);
  assert.equal(protection(withNodes(pending, /0/, { cordoned: true })), 'True Guarded: ');
});

test('a rollout skips a node on which no new pod would start', () => {
  const changes: readonly (readonly [Partial<ObservedNode>, RegExp])[] = [
    [{ taints: [{ key: 'example.com/gpu-unhealthy', value: 'true', effect: 'NoSchedule' }] }, /gpu-unhealthy=true:NoSchedule/],
    [{ taints: [{ key: 'node.kubernetes.io/disk-pressure', effect: 'NoSchedule' }] }, /disk-pressure/],
    [{ allocatable: { cpu: '900m', memory: '1Ti' } }, /requests 1 of cpu, and node node-3 has 900m/],
  ];
  for (const [change, text] of changes) {
    assert.equal(planPass(withNodes(restarting(), /3/, change)).status.rollout?.current, 2);
    const { status } = planPass(withNodes(restarting(), /./, change));
    assert.equal(condition(status, 'Stalled'), 'True PodCannotReturn');
    assert.match(message(status, 'Stalled'), text);
  }
});

test('a node that an autoscaler is about to remove counts as down, even if its taint is tolerated', () => {
  for (const key of ['karpenter.sh/disrupted', 'ToBeDeletedByClusterAutoscaler']) {
    const tolerant = restarting({ pod: { tolerations: [{ operator: 'Exists' }] } });
    const { rollout } = planPass(withNodes(tolerant, /[23]/, { taints: [{ key, effect: 'NoSchedule' }] })).status;
    assert.deepEqual([rollout?.current, rollout?.blockedReason], [undefined, 'SetsWouldLoseWrites']);
  }
});

test('a quota counts without the pod that is replaced', () => {
  const marked = next(restarting());
  const pods = marked.pods.map((pod) => ({ ...pod, usage: { 'requests.cpu': 1, 'limits.memory': 2 ** 30 } }));
  const isRestarted = (requested: string): boolean => {
    const amounts = `requested: ${requested},pods=1, used: cpu=4,limits.memory=4Gi,pods=4, limited: cpu=4,limits.memory=4Gi,pods=4`;
    return kinds(
      planPass({ ...marked, pods, podRefusals: new Map([['p0', `pods "a" is forbidden: exceeded quota: team, ${amounts}`]]) }),
    ).includes('delete-pod');
  };
  assert.deepEqual(['cpu=1,limits.memory=1Gi', 'cpu=1001m', 'limits.memory=1025Mi'].map(isRestarted), [true, false, false]);
});

test('a quota that is used up may hide another one, so a pod that grows is not deleted', () => {
  const marked = next(restarting());
  const podRefusals = new Map([['p0', 'pods "a" is forbidden: exceeded quota: count, requested: pods=1, used: pods=8, limited: pods=8']]);
  const isRestarted = (cpu: number): boolean => {
    const pods = marked.pods.map((pod) => ({ ...pod, usage: { 'requests.cpu': cpu } }));
    return kinds(planPass({ ...marked, pods, podRefusals })).includes('delete-pod');
  };
  assert.deepEqual([1, 0.5].map(isRestarted), [true, false]);
});

test('quantities have the values that Kubernetes gives them', () => {
  assert.deepEqual(['500m', '2', '1.5Gi', '1k', '1Ki', '1e3', '2E', '0'].map(readQuantity), [
    0.5,
    2,
    1.5 * 2 ** 30,
    1000,
    1024,
    1000,
    2e18,
    0,
  ]);
});

test('pods under a taint that the spec no longer tolerates are not left to their controllers', () => {
  const tainted = withNodes(restarting(), /[123]/, { taints: [{ key: 'dedicated', effect: 'NoExecute' }] });
  const guards = tainted.nodes.map(({ name }) => samplePod(name));
  const pods = tainted.pods.map((pod) => ({ ...pod, tolerations: [{ operator: 'Exists' as const }] }));
  assert.match(actions({ ...tainted, pods }), /"key":"dedicated","operator":"Exists","effect":"NoExecute"/);
  assert.match(actions({ ...tainted, guards }), /"paused":true/);
  assert.doesNotMatch(actions(tainted), /"dedicated"|"paused":true/);
});
