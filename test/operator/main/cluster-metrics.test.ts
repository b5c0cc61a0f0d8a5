/** Metrics of clusters, which end with the cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Registry } from 'prom-client';
import { createClusterMetrics } from '../../../operator/main/cluster-metrics.ts';
import { eventually } from '../../support/wait.ts';
import { startFakeKube } from '../fake-kube/fake-kube.ts';
import { createResource, isDone, place, startOperator } from './running-operator.ts';

test('a deleted cluster leaves no series, so that no alert on it lasts for ever', async () => {
  await using kube = await startFakeKube();
  createResource(kube);
  await using operator = startOperator(kube);
  await eventually(() => isDone(kube));
  const { address } = JSON.parse(operator.lines.find((line) => line.includes('"listening"')) ?? '{}') as { readonly address: string };
  const series = async (): Promise<readonly string[]> =>
    (await (await fetch(`http://${address}/metrics`)).text()).split('\n').filter((line) => line.includes('name="sample"'));
  for (const name of ['sets{', 'sets_at_risk{', 'condition{', 'rollout_blocked{'])
    await eventually(
      async () => (await series()).some((line) => line.startsWith(`openlake_operator_${name}`)),
      () => name,
    );
  kube.store.remove(place);
  await eventually(async () => (await series()).length === 0);
  assert.equal(kube.store.get(place), undefined);
});

test('a condition has one series, whatever it was before; sets without a spare shard are counted once in service', async () => {
  const registry = new Registry();
  const metrics = createClusterMetrics(registry);
  const show = (reason: string, bootstrapped: boolean): void => {
    const condition = { type: 'Ready', status: 'True' as const, reason, message: '', lastTransitionTime: '' };
    const set = { id: 0, pool: 'p0', data: 2, parity: 2, writeQuorum: 3, readQuorum: 2, voting: 3, reason: '', serving: {}, whole: {} };
    const sets = [2, 3].map((minShards) => ({
      ...set,
      state: 'Degraded' as const,
      minShards,
      agreeing: [],
      healing: '',
      slots: [],
      full: false,
      unrecoverable: 0,
    }));
    metrics.show({ namespace: 'ns', name: 'a' }, { status: { observedGeneration: 1, bootstrapped, conditions: [condition] }, sets });
  };
  const samples = async (): Promise<readonly string[]> => (await registry.metrics()).split('\n').filter((line) => /^\w/.test(line));
  show('Bootstrapping', false);
  show('Serving', true);
  assert.deepEqual(await samples(), [
    'openlake_operator_sets_at_risk{namespace="ns",name="a"} 1',
    'openlake_operator_condition{namespace="ns",name="a",type="Ready",status="True",reason="Serving"} 1',
    'openlake_operator_rollout_blocked{namespace="ns",name="a"} 0',
  ]);
});
