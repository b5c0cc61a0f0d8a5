/** What the resource and `kubectl openlake status` say of faults that only a drive's own node knows. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Registry } from 'prom-client';
import type { SlotReport } from '../../../../node/layout/slot-reports.ts';
import { describeCluster } from '../../../../operator/cli/kube/describe-cluster.ts';
import { createClusterMetrics } from '../../../../operator/main/cluster-metrics.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import { revisionsOf, runningSnapshot, withOwnSlots } from '../../sample-snapshot.ts';
import { condition, withSpec } from '../pass-views.ts';

const running = runningSnapshot();

const CASES: readonly (readonly [slots: number, change: Partial<SlotReport>, ready: string, degraded: string, shown: RegExp])[] = [
  [
    3,
    { redundancy: 'Blank' },
    'False SetsUnavailable',
    'True SetsDegraded',
    /Failed, .*not all writable.*set 0 is Offline, 1 slots.*is Blank/s,
  ],
  [1, { redundancy: 'Backfilling' }, 'True Serving', 'True SetsDegraded', /0\/1 sets healthy, all writable.*is Backfilling/s],
  [2, { full: true }, 'False SetsFull', 'True SetsDegraded', /Degraded, .*not all writable.*set 0 is ReadOnly, 4 slots.*is full/s],
  [1, { unrecoverable: 10 }, 'True Serving', 'True ObjectsUnrecoverable', /0\/1 sets healthy.*at least 10 unrecoverable objects/s],
];

test('blank drives, a backfill, a full set and unrecoverable objects reach the conditions', () => {
  for (const [slots, change, ready, degraded, shown] of CASES) {
    const { status } = planPass(withOwnSlots(running, (_set, { slot }) => (slot < slots ? change : {})));
    assert.deepEqual([condition(status, 'Ready'), condition(status, 'Degraded')], [ready, degraded]);
    assert.match(describeCluster({ metadata: { name: 'sample', namespace: 'ns' }, status }, []), shown);
  }
});

test('a set is Offline, not Unknown, if Kubernetes confirms that too many of its silent members are down', () => {
  const silent = { ...running, answers: new Map([...running.answers].filter(([id]) => id === 0)) };
  const shown = (snapshot: typeof running) => {
    const { status } = planPass(snapshot);
    return [status.sets?.[0]?.state, status.setCounts?.offline, condition(status, 'Ready')];
  };
  const offline = ['Offline', 1, 'False SetsUnavailable'];
  assert.deepEqual(shown({ ...silent, pods: running.pods.filter(({ nodeName }) => nodeName === 'node-0') }), offline);
  assert.deepEqual(shown({ ...silent, nodes: running.nodes.map((node) => ({ ...node, ready: node.name === 'node-0' })) }), offline);
  // The members may be serving behind a firewall, and two of them are a read quorum.
  for (const pods of [running.pods, running.pods.slice(0, 2)])
    assert.deepEqual(shown({ ...silent, pods }), ['Unknown', 0, 'Unknown SetsUnknown']);
});

test('a rollout that a failed drive holds up is exported as blocked, so that the alert for its set fires', async () => {
  const edited = withSpec(running, (spec) => Object.assign(spec, { io: { cores: 3 } }));
  assert.equal(condition(planPass(edited).status, 'Reconciling'), 'True RollingRestart');
  const failed = withOwnSlots(edited, (_set, { slot }) => (slot === 0 ? { state: 'Failed' } : {}));
  // The member with that drive has been restarted already, which was safe.
  const revision = revisionsOf(planPass(edited))['p0'] ?? '';
  const { status } = planPass({ ...failed, pods: failed.pods.map((pod) => (pod.nodeName === 'node-0' ? { ...pod, revision } : pod)) });
  assert.deepEqual(
    [status.rollout?.blockedReason, status.setCounts?.degraded, condition(status, 'Reconciling')],
    ['SetsWouldLoseWrites', 1, 'True RollingRestart'],
  );
  const registry = new Registry();
  createClusterMetrics(registry).show({ namespace: 'ns', name: 'a' }, { status, sets: [] });
  assert.match(await registry.metrics(), /^openlake_operator_rollout_blocked\{.*\} 1$/m);
});
