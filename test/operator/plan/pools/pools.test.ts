/** The passes that add and decommission pools. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1PodDisruptionBudget } from '@kubernetes/client-node';
import { validateCluster } from '../../../../operator/api/validate.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import { averageDrives, type Preview, previewPools } from '../../../../operator/plan/pools/preview.ts';
import { sampleCluster, sampleDocument } from '../../sample-cluster.ts';
import { carryOut, runningSnapshot } from '../../sample-snapshot.ts';
import { condition, kinds, message, withSpec } from '../pass-views.ts';
import { GrowingFleet } from './growing-fleet.ts';

const [P0, P1, P2] = [{}, { name: 'p1' }, { name: 'p2' }];
const LEAVING = { decommission: true };

function grown(): GrowingFleet {
  const fleet = new GrowingFleet();
  fleet.progress = {};
  fleet.setPools(P0, P1);
  fleet.run();
  assert.equal(fleet.states, 'p0 Active, p1 Active');
  return fleet;
}

/** What `kubectl openlake plan` prints. */
function planFromStatus({ status: { members = [], layout, pools = [] }, snapshot }: GrowingFleet): Preview {
  assert.ok(layout !== undefined);
  const cluster = sampleCluster(({ spec }) => Object.assign(spec, snapshot.cluster.spec));
  return previewPools({ cluster, members, layout, rebalance: undefined, drives: averageDrives(layout, pools), candidatesOf: () => [] });
}

const joining = ({ configs }: GrowingFleet): number[] => [...configs.values()].flatMap(({ node }) => (node.joining ? [node.id] : []));

test('an added pool joins, is filled once all its drives serve, and never makes the cluster unready', () => {
  const fleet = new GrowingFleet();
  for (const id of [4, 5, 6, 7]) fleet.away.add(id);
  fleet.setPools(P0, P1);
  fleet.run();
  assert.equal(fleet.states, 'p0 Active, p1 Joining');
  assert.deepEqual(joining(fleet), [4, 5, 6, 7]);
  assert.deepEqual([fleet.status.phase, fleet.status.writable], ['Ready', true]);
  assert.match(message(fleet.status, 'Rebalancing'), /pool p1 is Joining: drive 0 of node \d does not serve yet/);

  fleet.away.clear();
  fleet.run();
  assert.deepEqual([fleet.states, joining(fleet)], ['p0 Active, p1 Filling', []]);
  assert.deepEqual([condition(fleet.status, 'Rebalancing'), condition(fleet.status, 'Reconciling')], ['True Moving', 'False UpToDate']);
  assert.deepEqual([fleet.status.rebalance?.movedBytes, fleet.status.rebalance?.plannedBytes], [1200, 5700]);

  fleet.progress = {};
  fleet.run();
  assert.deepEqual([fleet.states, condition(fleet.status, 'Rebalancing')], ['p0 Active, p1 Active', 'False Balanced']);
  assert.deepEqual(fleet.events.flatMap((event) => (event.reason === 'PoolChanged' ? [event.message] : [])).slice(-3), [
    'pool p1 is Joining',
    'pool p1 is Filling',
    'pool p1 is Active',
  ]);
  const checked = validateCluster({ ...(sampleDocument() as object), status: fleet.status });
  assert.ok(checked.kind === 'ok', JSON.stringify(checked));
});

test('a pool that cannot join says why, and changes nothing', () => {
  const cases: readonly [object, string][] = [
    [{ ...P1, nodes: { count: 12, gpu: 'Ignore' } }, 'NodesNotEligible'],
    [{ ...P1, nodes: { count: 2, gpu: 'Ignore' }, erasure: undefined }, 'LayoutImpossible'],
  ];
  for (const [pool, reason] of cases) {
    const fleet = new GrowingFleet();
    const { layout } = fleet.status;
    fleet.setPools(P0, pool);
    fleet.run();
    assert.deepEqual([fleet.states, condition(fleet.status, 'Rebalancing')], ['p0 Active, p1 Pending', `True ${reason}`]);
    assert.deepEqual([fleet.status.layout, fleet.status.members?.length, fleet.status.phase], [layout, 4, 'Ready']);
    assert.equal(fleet.events.filter((event) => event.reason === reason && event.type === 'Warning').length, 1);
  }
});

test('a decommissioned pool loses its pods only after its objects have moved, and its IDs are not reused', () => {
  const fleet = grown();
  const stuck = [{ bucket: 'logs', key: 'a/b', kind: 'object', reason: 'too few shards' }];
  fleet.progress = { complete: false, waiting: 'Stuck', stuck };
  fleet.setPools(P0, { ...P1, ...LEAVING });
  fleet.run();
  assert.deepEqual([fleet.states, condition(fleet.status, 'Rebalancing')], ['p0 Active, p1 Decommissioning', 'True Stuck']);
  assert.deepEqual(fleet.status.rebalance?.stuck[0], stuck[0]);
  assert.ok(kinds(fleet.last).includes('apply DaemonSet sample-p1'));

  fleet.progress = {};
  fleet.snapshot = { ...fleet.snapshot, children: [{ kind: 'DaemonSet', name: 'sample-p1', uid: 'u' }] };
  fleet.run();
  assert.deepEqual([fleet.states, fleet.configs.size], ['p0 Active, p1 Decommissioned', 4]);
  assert.ok(fleet.last.actions.some((action) => action.kind === 'delete-child' && action.name === 'sample-p1'));

  fleet.setPools(P0, P2);
  fleet.run();
  assert.equal(fleet.states, 'p0 Active, p2 Active');
  assert.deepEqual(
    fleet.status.members?.map(({ id }) => id),
    [0, 1, 2, 3, 8, 9, 10, 11],
  );
  assert.deepEqual(
    fleet.status.layout?.sets.map(({ id }) => id),
    [0, 2],
  );
});

test('a decommission that would not fit does not begin, and the plan says so', () => {
  const fleet = grown();
  fleet.usedShare = 0.9;
  fleet.setPools(LEAVING, P1);
  fleet.run();
  assert.deepEqual([fleet.states, condition(fleet.status, 'Rebalancing')], ['p0 Active, p1 Active', 'True InsufficientCapacity']);
  const preview = planFromStatus(fleet);
  assert.ok(preview.isRefused);
  assert.match(preview.lines.join('\n'), /Decommission pool p0: refused, because the drives of pool p1 would be 90% full/);
});

test('the plan leaves out what compaction frees, and allows for records in another erasure code', () => {
  const wider = { ...P1, erasure: { setSize: 4, parity: 1 } };
  const fleet = new GrowingFleet();
  fleet.progress = {};
  fleet.setPools(P0, wider);
  fleet.run();
  Object.assign(fleet, { usedShare: 0.9, liveShare: 2 / 3, recordShare: 1 / 3 });
  fleet.run();
  fleet.setPools(LEAVING, wider);
  // Of a drive, 30% are records and 30% are content, which three data shards share instead of two.
  const percent = Number(/the drives of pool p1 are (\d+)% full/.exec(planFromStatus(fleet).lines.join('\n'))?.[1]);
  assert.ok(Math.abs(percent - 50) <= 2, `${percent}%`);
});

test('a pool whose nodes never start can be decommissioned', () => {
  const fleet = new GrowingFleet();
  for (const id of [4, 5, 6, 7]) fleet.away.add(id);
  fleet.setPools(P0, P1);
  fleet.run();
  fleet.setPools(P0, { ...P1, ...LEAVING });
  fleet.run();
  assert.deepEqual([fleet.states, fleet.status.members?.length], ['p0 Active, p1 Decommissioned', 4]);
});

test('spec.rebalance reaches the nodes, and spec.paused stops changes of the layout', () => {
  const fleet = new GrowingFleet();
  fleet.snapshot = withSpec(fleet.snapshot, (spec) => Object.assign(spec, { rebalance: { paused: true, ratePerSecond: '1Gi' } }));
  fleet.run();
  assert.deepEqual(fleet.configs.get('node-0')?.rebalance, { paused: true, rate_bytes_per_second: 2 ** 30 });
  fleet.snapshot = withSpec(fleet.snapshot, (spec) => Object.assign(spec, { paused: true }));
  fleet.setPools(P0, P1);
  fleet.run();
  assert.equal(fleet.states, 'p0 Active, p1 Pending');
});

test('a lost status comes back with the move, and gives a pending pool no sets', () => {
  const fleet = new GrowingFleet();
  fleet.setPools(P0, P1);
  fleet.run();
  const { layout } = fleet.status;
  assert.equal(layout?.moves?.length, 1);
  fleet.setPools(P0, P1, P2);
  const lost = { ...fleet.snapshot, pods: [], cluster: { ...fleet.snapshot.cluster, status: { observedGeneration: -1 } } };
  assert.deepEqual(carryOut(lost, planPass(lost)).cluster.status.layout, layout);
});

test('a pool that was created with weight 0 stays empty', () => {
  const running = runningSnapshot(({ spec, pool }) => Object.assign(spec, { pools: [pool, { ...pool, name: 'p1', weight: 0 }] }), 8);
  const { status } = planPass(running);
  assert.deepEqual([status.pools?.[1]?.state, condition(status, 'Rebalancing')], ['Active', 'False Balanced']);
});

test('the first guard keeps its name, and its budget does not select the guards of the added pool', () => {
  const fleet = grown();
  const pass = planPass({ ...fleet.snapshot, children: [{ kind: 'Deployment', name: 'sample-guard', uid: 'u' }] });
  const budgets = pass.actions.flatMap((action) =>
    action.kind === 'apply' && action.object.kind === 'PodDisruptionBudget' ? [action.object as V1PodDisruptionBudget] : [],
  );
  assert.deepEqual(
    budgets.map(({ metadata, spec }) => [metadata?.name, spec?.selector?.matchExpressions]),
    [
      ['sample-guard', [{ key: 'openlake.dev/guard', operator: 'DoesNotExist' }]],
      ['sample-guard-4', undefined],
    ],
  );
});
