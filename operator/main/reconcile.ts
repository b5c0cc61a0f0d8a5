/**
 * Reconciles one resource: observes it, plans a pass, applies its actions, and writes status and Events.
 *
 * Transient errors are retried with backoff, and reported in the status from the third consecutive one. Errors that require an
 * administrator are reported immediately, as Stalled.
 */
import type { KubernetesObject } from '@kubernetes/client-node';
import { GROUP, KIND, VERSION } from '../api/cluster.ts';
import type { ClusterStatus } from '../api/status.ts';
import { applyActions, ChildLeaving, ChildNotOurs, findRefusals } from '../apply/apply.ts';
import { writeStatus } from '../apply/status.ts';
import type { KubeClient } from '../kube/client.ts';
import { ApiError, isConflict, isNotAdmitted, isTransient, lacksPermission } from '../kube/errors.ts';
import type { EventRecorder } from '../kube/events.ts';
import type { WorkResult } from '../kube/queue.ts';
import type { Caches } from '../observe/caches.ts';
import { observe } from '../observe/observe.ts';
import { type Finding, type Findings, no, yes } from '../plan/conditions.ts';
import { planPass } from '../plan/pass.ts';
import type { Snapshot } from '../plan/snapshot.ts';
import { describeKept } from '../plan/status.ts';
import { describeError, type Log } from './log.ts';
import type { OperatorMetrics } from './metrics.ts';
import { continueObservation, type Observation } from './observation.ts';

export type ReconcileOptions = {
  readonly client: KubeClient;
  readonly caches: Caches;
  readonly events: EventRecorder;
  readonly metrics: OperatorMetrics;
  readonly log: Log;
  readonly nowMs: () => number;
  readonly leaseAgeMs: () => number;
  readonly priorityClass: string | undefined;
  readonly isLeader: () => boolean;
};

/** The resync interval: how often all children are rewritten to correct drift. */
const FULL_PASS_MS = 600_000;
/** The status reports an error after this many consecutive failures. */
const FAILURES_TO_REPORT = 3;
/** The retry interval for errors that require an administrator. */
const STALLED_RETRY_MS = 15_000;

export function createReconciler(options: ReconcileOptions): (key: string) => Promise<WorkResult> {
  const failures = new Map<string, number>();
  const fullPasses = new Map<string, number>();
  const observations = new Map<string, Observation>();
  /** The last snapshot of each resource, to record an Event when it is gone. */
  const known = new Map<string, Snapshot>();

  const pass = async (snapshot: Snapshot, key: string): Promise<WorkResult> => {
    const { cluster, nowMs } = snapshot;
    const observation = continueObservation(observations.get(key), nowMs);
    const observed = { ...snapshot, observedSinceMs: observation.sinceMs };
    const first = planPass(observed);
    const podRefusals = await findRefusals(options.client, first.successors);
    const admitted = podRefusals.size === 0 ? first : planPass({ ...observed, podRefusals });
    const unapplied: Finding[] = [];
    const isFullPass = nowMs - (fullPasses.get(key) ?? Number.NEGATIVE_INFINITY) > FULL_PASS_MS;
    // Another operator may lead by now.
    if (!options.isLeader()) return { kind: 'done' };
    const resourceVersion = await applyActions(admitted.actions, {
      client: options.client,
      cluster,
      lookup: (kind, name) => lookup(options.caches, { namespace: cluster.namespace, kind, name }),
      isFullPass,
      warn: (event, mayPass) => {
        record(snapshot, [event]);
        unapplied.push(no(mayPass ? 'ApiUnavailable' : event.reason, event.message));
      },
    });
    // Planning is deterministic, so only the conditions differ.
    const planned = unapplied.length === 0 ? admitted : planPass({ ...observed, podRefusals, unapplied });
    if (isFullPass) fullPasses.set(key, nowMs);
    const isGone = cluster.deleting && planned.actions.some((action) => action.kind === 'remove-finalizer');
    if (!isGone && (await writeStatus(options.client, { cluster, resourceVersion, status: planned.status }))) {
      options.metrics.statusWrites.inc();
    }
    observations.set(key, observation);
    known.set(key, { ...snapshot, cluster: { ...cluster, status: planned.status } });
    record(snapshot, planned.events);
    count(snapshot, planned);
    return { kind: 'done', requeueAfterMs: isGone ? undefined : planned.requeueAfterMs };
  };

  const record = (snapshot: Snapshot, events: ReturnType<typeof planPass>['events']): void => {
    for (const event of events) {
      options.log('event', { resource: `${snapshot.cluster.namespace}/${snapshot.cluster.name}`, ...event });
      void options.events.record(asObject(snapshot), event);
    }
  };

  const count = (snapshot: Snapshot, planned: ReturnType<typeof planPass>): void => {
    options.metrics.clusters.show(snapshot.cluster, planned);
    options.metrics.podRestarts.inc(planned.actions.filter((action) => action.kind === 'delete-pod').length);
  };

  /** Reports an error in the status. */
  const report = async (snapshot: Snapshot | undefined, failure: Findings): Promise<void> => {
    if (snapshot === undefined) return;
    const { cluster } = snapshot;
    const planned = planPass(snapshot, failure);
    // The decisions of this pass were not carried out, so the status keeps the earlier ones.
    const { members, layout, rollout, clusterId } = cluster.status;
    const status = { ...planned.status, ...(members === undefined ? {} : { layout, clusterId, rollout }) };
    const kept = Object.fromEntries(
      Object.entries(members === undefined ? withoutDecisions(status) : status).filter(([, value]) => value !== undefined),
    );
    options.metrics.clusters.show(cluster, planned);
    await writeStatus(options.client, { cluster, resourceVersion: cluster.resourceVersion, status: kept as typeof planned.status });
    record(
      snapshot,
      planned.events.filter((event) => event.type === 'Warning'),
    );
  };

  /** The resource is gone. The garbage collector removes its children. */
  const forget = (key: string): WorkResult => {
    const last = known.get(key);
    known.delete(key);
    fullPasses.delete(key);
    observations.delete(key);
    options.metrics.clusters.forget(key);
    if (last !== undefined) {
      record(last, [{ type: 'Normal', reason: 'DataKept', message: describeKept(last.cluster.status.clusterId) }]);
    }
    return { kind: 'done' };
  };

  const reconcile = async (key: string): Promise<WorkResult> => {
    const end = options.metrics.reconcileSeconds.startTimer();
    let snapshot: Snapshot | undefined;
    try {
      snapshot = await observe(key, options);
      const result: WorkResult = snapshot === undefined ? forget(key) : await pass(snapshot, key);
      failures.delete(key);
      options.metrics.reconciles.inc({ result: 'done' });
      return result;
    } catch (error) {
      const inARow = (failures.get(key) ?? 0) + 1;
      failures.set(key, inARow);
      options.metrics.reconciles.inc({ result: 'failed' });
      options.metrics.apiErrors.inc();
      if (!isConflict(error) || inARow >= FAILURES_TO_REPORT)
        options.log('reconcile failed', { resource: key, failures: inARow, error: describeError(error) });
      const failure = findingsOf(error, inARow);
      if (failure !== undefined)
        await report(snapshot, failure).catch((second: unknown) => {
          options.log('status not written', { resource: key, error: describeError(second) });
          if (snapshot !== undefined && !isTransient(second))
            record(snapshot, [{ type: 'Warning', reason: 'StatusNotWritten', message: describeError(second) }]);
        });
      const retryAfterMs = error instanceof ApiError ? error.retryAfterMs : undefined;
      return { kind: 'failed', retryAfterMs: failure?.Stalled === undefined ? retryAfterMs : STALLED_RETRY_MS };
    } finally {
      end();
    }
  };

  // Clusters without members are reconciled one after the other, or two would choose the same nodes.
  let choosing: Promise<unknown> = Promise.resolve();
  return (key) => {
    if (hasMembers(options.caches, key)) return reconcile(key);
    const queued = choosing.then(() => reconcile(key));
    choosing = queued.catch(() => undefined);
    return queued;
  };
}

function hasMembers(caches: Caches, key: string): boolean {
  const [namespace = '', name = ''] = key.split('/');
  const cluster = caches.namespaces.get(namespace)?.clusters.get(name) as { readonly status?: ClusterStatus } | undefined;
  return cluster?.status?.members !== undefined;
}

function findingsOf(error: unknown, count: number): Findings | undefined {
  if (lacksPermission(error)) return { Stalled: yes('Forbidden', error.message) };
  if (error instanceof ChildNotOurs) return { Stalled: yes('ChildNotOurs', error.message) };
  if (isNotAdmitted(error)) return { Stalled: yes('ChildRefused', error.message) };
  if (error instanceof ChildLeaving) return { Reconciling: yes('Progressing', error.message) };
  if (count < FAILURES_TO_REPORT) return undefined;
  return isTransient(error)
    ? { Reconciling: yes('ApiUnavailable', describeError(error)) }
    : { Stalled: yes('ApiUnavailable', describeError(error)) };
}

/** A status without what was decided in the pass. */
function withoutDecisions<T extends { members?: unknown; layout?: unknown; rollout?: unknown; clusterId?: unknown }>(
  status: T,
): Omit<T, 'members' | 'layout' | 'rollout' | 'clusterId'> {
  const { members: _members, layout: _layout, rollout: _rollout, clusterId: _id, ...rest } = status;
  return rest;
}

function lookup(
  caches: Caches,
  place: { readonly namespace: string; readonly kind: string; readonly name: string },
): KubernetesObject | undefined {
  const inside = caches.namespaces.get(place.namespace);
  if (inside === undefined) return undefined;
  const byKind: Readonly<Record<string, { readonly get: (name: string) => KubernetesObject | undefined }>> = {
    Secret: inside.secrets,
    Service: inside.services,
    ServiceAccount: inside.serviceAccounts,
    DaemonSet: inside.daemonSets,
    Deployment: inside.deployments,
    PodDisruptionBudget: inside.disruptionBudgets,
  };
  return byKind[place.kind]?.get(place.name);
}

function asObject({ cluster }: Snapshot): KubernetesObject {
  const { name, namespace, uid } = cluster;
  return { apiVersion: `${GROUP}/${VERSION}`, kind: KIND, metadata: { name, namespace, uid } };
}
