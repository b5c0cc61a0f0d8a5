/** Metrics of each cluster: its erasure sets by state, sets at risk, conditions, and whether a rollout is blocked. */
import { Gauge, type Registry } from 'prom-client';
import type { ClusterStatus } from '../api/status.ts';
import type { SetHealth } from '../plan/health/sets.ts';

type ClusterName = { readonly namespace: string; readonly name: string };

export type ClusterMetrics = {
  /** Sets the values of a cluster. */
  readonly show: (cluster: ClusterName, seen: { readonly status: ClusterStatus; readonly sets: readonly SetHealth[] }) => void;
  /** Removes a cluster, as namespace/name. Otherwise an alert on its last values would never resolve. */
  readonly forget: (key: string) => void;
};

const cluster = ['namespace', 'name'] as const;

export function createClusterMetrics(registry: Registry): ClusterMetrics {
  const registers = [registry];
  const sets = new Gauge({
    name: 'openlake_operator_sets',
    help: 'Number of erasure sets by state, as the nodes report it.',
    labelNames: [...cluster, 'state'],
    registers,
  });
  const setsAtRisk = new Gauge({
    name: 'openlake_operator_sets_at_risk',
    help: 'Number of erasure sets that may hold objects with no redundancy, so that one more drive failure may lose data.',
    labelNames: cluster,
    registers,
  });
  const conditions = new Gauge({
    name: 'openlake_operator_condition',
    help: 'Always 1. The labels give the status and reason of each condition of a cluster.',
    labelNames: [...cluster, 'type', 'status', 'reason'],
    registers,
  });
  const rolloutBlocked = new Gauge({
    name: 'openlake_operator_rollout_blocked',
    help: '1 while a rollout waits for anything but the return of the previous node.',
    labelNames: cluster,
    registers,
  });
  /** The series of each cluster, to remove them later. */
  const shown = new Map<string, Shown>();

  const forget = (key: string): void => {
    const last = shown.get(key);
    if (last === undefined) return;
    for (const labels of last.states) sets.remove(labels);
    for (const labels of last.conditions) conditions.remove(labels);
    setsAtRisk.remove(last.cluster);
    rolloutBlocked.remove(last.cluster);
    shown.delete(key);
  };
  return {
    forget,
    show: ({ namespace, name }, { status, sets: health }) => {
      const key = `${namespace}/${name}`;
      forget(key);
      const counts = Object.entries(status.setCounts ?? {});
      const states = counts.map(([state, count]) => {
        const labels = { namespace, name, state };
        sets.set(labels, count);
        return labels;
      });
      const values = (status.conditions ?? []).map(({ type, status: value, reason }) => {
        const labels = { namespace, name, type, status: value, reason };
        conditions.set(labels, 1);
        return labels;
      });
      setsAtRisk.set({ namespace, name }, status.bootstrapped === true ? health.filter(isAtRisk).length : 0);
      const reason = status.rollout?.blockedReason;
      rolloutBlocked.set({ namespace, name }, Number(reason !== undefined && reason !== 'PreviousNotBack'));
      shown.set(key, { cluster: { namespace, name }, states, conditions: values });
    },
  };
}

type Labels = Readonly<Record<string, string>>;
type Shown = { readonly cluster: ClusterName; readonly states: readonly Labels[]; readonly conditions: readonly Labels[] };

function isAtRisk({ state, minShards, data }: SetHealth): boolean {
  return state !== 'Unknown' && minShards <= data;
}
