/** Writes the outcome of a pass to the status of a bucket or user, if it changed, and records its Events. */
import type { KubernetesObject } from '@kubernetes/client-node';
import { endedBy } from '../api/reasons.ts';
import type { Condition } from '../api/status.ts';
import { hashOf } from '../desired/hash.ts';
import type { KubeClient } from '../kube/client.ts';
import { isForbidden, isRefused } from '../kube/errors.ts';
import { applyStatus, withoutEmptyMaps } from '../kube/patch.ts';
import { type Finding, no, writeCondition } from '../plan/conditions.ts';
import type { Outcome, TenantEvent } from './tenant.ts';

/** How often a resource is checked for drift. */
const STEADY_MS = 300_000;
/** Retry delay while a dependency is missing. */
const WAITING_MS = 5_000;

/** What a resource waits for may come with the same commit, or never. */
const DEADLINE_MS = 900_000;

export type TenantStatus = { readonly observedGeneration?: number | undefined; readonly conditions?: readonly Condition[] | undefined };

export type ReportContext = {
  readonly client: KubeClient;
  readonly nowMs: () => number;
  readonly record: (about: KubernetesObject, event: TenantEvent) => void;
};

/** A resource as Events and patches name it, and its last status. */
export type Reported<Status> = {
  readonly about: {
    readonly apiVersion: string;
    readonly kind: string;
    readonly metadata: { name: string; namespace: string; uid: string };
  };
  readonly generation: number;
  readonly status: Status;
};

/** Returns how long the resource can wait for its next pass. */
export async function reportOutcome<Status extends TenantStatus>(
  { about, generation, status: previous }: Reported<Status>,
  outcome: Outcome<Status>,
  { client, nowMs, record }: ReportContext,
): Promise<number> {
  const { ready, stalledFor: reason = ready.reason } = outcome;
  const from = { previous: previous.conditions ?? [], generation, nowMs: nowMs() };
  const [was, wasStalled] = ['Ready', 'Stalled'].map((wanted) => from.previous.find(({ type }) => type === wanted));
  const isAwaited = endedBy(ready.reason) === 'waiting';
  const isWaiting = isAwaited && was?.reason === ready.reason && was.observedGeneration === generation;
  const isStalled = outcome.isStalled === true || (isWaiting && from.nowMs - Date.parse(was.lastTransitionTime) > DEADLINE_MS);
  for (const event of outcome.events ?? []) record(about, event);
  if (isStalled && (wasStalled?.reason !== reason || wasStalled.observedGeneration !== generation))
    record(about, { type: 'Warning', reason, message: ready.message });
  const stalled: Finding = isStalled ? { ...ready, reason, status: true } : no('NotStalled');
  // The deadline counts from this transition, so a new wait must not inherit the time of an earlier failure.
  const beginsToWait = isAwaited && !isWaiting;
  const conditions = [
    writeCondition('Ready', ready, beginsToWait ? { ...from, previous: [] } : from),
    writeCondition('Stalled', stalled, from),
  ];
  const status = { ...outcome.status, observedGeneration: generation, conditions };
  const { name, namespace } = about.metadata;
  try {
    if (hashOf(withoutEmptyMaps(status)) !== hashOf(previous))
      await applyStatus(client, { ...about, metadata: { name, namespace }, status });
  } catch (error) {
    if (isForbidden(error) || isRefused(error)) record(about, { type: 'Warning', reason: 'StatusNotWritten', message: error.message });
    throw error;
  }
  const regularMs = ready.status === true || outcome.isStalled === true ? STEADY_MS : WAITING_MS;
  return Math.min(regularMs, outcome.requeueAfterMs ?? regularMs);
}
