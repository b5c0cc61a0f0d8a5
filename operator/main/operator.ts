/**
 * Assembles and runs the operator: informer caches, leader election, and the work queue.
 *
 * Every replica keeps its caches warm for fast failover. A replica that loses the Lease exits, and is restarted without stale state.
 */
import { sleep } from '../kube/back-off.ts';
import { createClient, type KubeClient } from '../kube/client.ts';
import { isTransient } from '../kube/errors.ts';
import { createEventRecorder } from '../kube/events.ts';
import { startElection } from '../kube/leader.ts';
import { createQueue } from '../kube/queue.ts';
import { startCaches } from '../observe/caches.ts';
import { startTenants } from '../tenants/tenants.ts';
import { checkCrd } from './crd-check.ts';
import { startHealthServer } from './health-server.ts';
import { createLog, describeError } from './log.ts';
import { createMetrics } from './metrics.ts';
import type { OperatorOptions } from './options.ts';
import { createReconciler } from './reconcile.ts';

const LEASE_NAME = 'openlake-operator';
/** How often an outdated CustomResourceDefinition is checked again. */
const DEFINITION_PERIOD_MS = 2_000;
/** Passes mostly wait for responses from nodes, so several can run concurrently. */
const WORKERS = 4;
/** Short enough that clusters do not wait for long when the API server is back. */
const LONGEST_RETRY_MS = 60_000;

export type ProcessEdges = {
  readonly stop: AbortSignal;
  readonly writeLine: (line: string) => void;
  readonly nowMs: () => number;
};

/** Returns the exit code: 0 if the operator was stopped, 1 if it lost the Lease. */
export async function runOperator(options: OperatorOptions, edges: ProcessEdges): Promise<number> {
  const log = createLog(edges.writeLine, edges.nowMs);
  const client = createClient(options.config, edges.nowMs);
  // Times in objects are by the API server's clock, and ours may be wrong.
  const nowMs = (): number => edges.nowMs() + client.clockOffsetMs();
  const stopped = new Promise<'stopped'>((resolve) => {
    if (edges.stop.aborted) resolve('stopped');
    edges.stop.addEventListener('abort', () => resolve('stopped'), { once: true });
  });
  let isWorking = false;
  let waitingFor: string | undefined = 'the CustomResourceDefinition has not been checked yet';
  const definition = waitForDefinition(client, {
    signal: edges.stop,
    report: (reason) => {
      waitingFor = reason;
      if (reason !== undefined) log('waiting', { reason });
    },
  });
  const caches = startCaches(client, {
    namespaces: options.namespaces,
    onKey: (key) => {
      if (!isWorking) return;
      queue.add(key);
      tenants.noteCluster(key);
    },
    onSecret: (secret) => {
      if (isWorking) tenants.noteSecret(secret);
    },
    onError: (error) => {
      metrics.apiErrors.inc();
      log('watch failed', { error: describeError(error) });
    },
  });
  const leadership = startElection(client, {
    name: LEASE_NAME,
    namespace: options.leaseNamespace,
    identity: options.identity,
    onError: (error) => log('lease not renewed', { error: describeError(error) }),
  });
  const metrics = createMetrics({ queueDepth: () => queue.depth(), isLeader: leadership.isLeader, tenants: () => tenants.states() });
  const events = createEventRecorder(client, {
    identity: options.identity,
    onError: (error) => log('event not written', { error: describeError(error) }),
  });
  const work = createReconciler({
    client,
    caches,
    events,
    metrics,
    log,
    nowMs,
    leaseAgeMs: leadership.renewedMsAgo,
    priorityClass: options.priorityClass,
    isLeader: leadership.isLeader,
  });
  const tenants = startTenants({
    client,
    caches,
    namespaces: options.namespaces,
    tenantNamespaces: options.tenantNamespaces,
    nowMs,
    isLeader: leadership.isLeader,
    record: (about, event) => {
      log('event', { resource: `${about.kind} ${about.metadata?.namespace}/${about.metadata?.name}`, ...event });
      void events.record(about, event);
    },
    onError: (what, error) => {
      metrics.apiErrors.inc();
      log('tenant failed', { resource: what, error: describeError(error) });
    },
  });
  const queue = createQueue({ work, workers: WORKERS, longestRetryMs: LONGEST_RETRY_MS });
  const health = await startHealthServer(
    { host: options.healthHost, port: options.healthPort },
    { registry: metrics.registry, ready: () => waitingFor ?? (caches.hasSynced() ? undefined : 'the informer caches have not synced yet') },
  );
  log('listening', { address: health.address, identity: options.identity, namespaces: options.namespaces });

  const lost = leadership.lost.then(() => 'lost' as const);
  const started = Promise.all([leadership.acquired, caches.synced, definition]).then(() => 'working' as const);
  let end = await Promise.race([started, lost, stopped]);
  if (end === 'working') {
    log('leading');
    isWorking = true;
    caches.keys().forEach(queue.add);
    tenants.start();
    end = await Promise.race([lost, stopped]);
  }
  log(end === 'lost' ? 'lease lost' : 'stopping');
  isWorking = false;
  health.close();
  // Another operator may work already, so nothing may be finished here.
  if (end === 'lost') return 1;
  await Promise.all([queue.stop(), tenants.stop()]);
  await leadership.release();
  await caches.stop();
  client.close();
  return 0;
}

/** Resolves when the CustomResourceDefinition is new enough, or can't be read. Reports the reason for waiting when it changes. */
async function waitForDefinition(
  client: KubeClient,
  options: { readonly signal: AbortSignal; readonly report: (reason: string | undefined) => void },
): Promise<void> {
  let reported: string | undefined;
  while (!options.signal.aborted) {
    // If the document can't be read, the operator starts without this check.
    const reason = await checkCrd(client).catch((error: unknown) => (isTransient(error) ? describeError(error) : undefined));
    if (reason === undefined || reason !== reported) options.report(reason);
    if (reason === undefined) return;
    reported = reason;
    await sleep(DEFINITION_PERIOD_MS, options.signal);
  }
}
