/** The metrics of the operator. */
import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import type { TenantState } from '../tenants/tenants.ts';
import { type ClusterMetrics, createClusterMetrics } from './cluster-metrics.ts';

export type OperatorMetrics = {
  readonly registry: Registry;
  readonly reconciles: Counter<'result'>;
  readonly reconcileSeconds: Histogram;
  readonly statusWrites: Counter;
  readonly podRestarts: Counter;
  readonly apiErrors: Counter;
  readonly clusters: ClusterMetrics;
};

/** `read` has the values that are read when metrics are scraped. */
export function createMetrics(read: {
  readonly queueDepth: () => number;
  readonly isLeader: () => boolean;
  /** Each bucket and user. */
  readonly tenants: () => readonly TenantState[];
}): OperatorMetrics {
  const registers = [new Registry()];
  const [registry] = registers as [Registry];
  const gauge = (name: string, about: { readonly help: string; readonly value: () => number }): void => {
    const made: Gauge = new Gauge({
      name,
      help: about.help,
      registers,
      collect: (): void => made.set(about.value()),
    });
  };
  gauge('openlake_operator_queue_depth', { help: 'Number of clusters in the work queue.', value: read.queueDepth });
  gauge('openlake_operator_leader', { help: '1 on the operator that holds the Lease.', value: () => (read.isLeader() ? 1 : 0) });
  const tenants: Gauge = new Gauge({
    name: 'openlake_operator_tenants',
    help: 'Number of OpenLakeBuckets and OpenLakeUsers by the reason of their Ready condition.',
    labelNames: ['kind', 'reason'],
    registers,
    collect: (): void => {
      tenants.reset();
      for (const { kind, reason } of read.tenants()) tenants.inc({ kind, reason });
    },
  });
  const stalled: Gauge = new Gauge({
    name: 'openlake_operator_tenants_stalled',
    help: 'Number of stalled OpenLakeBuckets and OpenLakeUsers by their namespace and the reason of their Stalled condition.',
    labelNames: ['namespace', 'kind', 'reason'],
    registers,
    collect: (): void => {
      stalled.reset();
      for (const { namespace, kind, stalledFor: reason } of read.tenants())
        if (reason !== undefined) stalled.inc({ namespace, kind, reason });
    },
  });
  return {
    registry,
    reconciles: new Counter({
      name: 'openlake_operator_reconciles_total',
      help: 'Cluster reconciliations by result.',
      labelNames: ['result'],
      registers,
    }),
    reconcileSeconds: new Histogram({
      name: 'openlake_operator_reconcile_seconds',
      help: 'Duration of a cluster reconciliation.',
      buckets: [0.01, 0.05, 0.1, 0.5, 1, 2, 5, 10],
      registers,
    }),
    statusWrites: new Counter({ name: 'openlake_operator_status_writes_total', help: 'Cluster status updates.', registers }),
    podRestarts: new Counter({ name: 'openlake_operator_pod_restarts_total', help: 'Pods deleted for a restart.', registers }),
    apiErrors: new Counter({ name: 'openlake_operator_api_errors_total', help: 'Failed reconciliations and watches.', registers }),
    clusters: createClusterMetrics(registry),
  };
}
