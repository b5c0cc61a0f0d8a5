/** Writes the outcome of a pass to a bucket or user: its status, if that changed, and its finalizer. */
import { AwsError } from '../../node/client/aws-client.ts';
import { endedBy } from '../api/reasons.ts';
import { hashOf } from '../desired/hash.ts';
import type { KubeClient } from '../kube/client.ts';
import { isForbidden, isRefused } from '../kube/errors.ts';
import { applyStatus, mergeObject, withoutEmptyMaps } from '../kube/patch.ts';
import { type Finding, no, writeCondition } from '../plan/conditions.ts';
import { conditionOf, type Member, type Outcome } from './members.ts';
import { isLapse } from './namespaces.ts';
import type { PassContext } from './pass.ts';
import { isTransient, NoAnswer } from './storage-client.ts';

/** How often a resource is checked for drift. */
const STEADY_MS = 300_000;
/** Retry delay while a dependency is missing, or a deletion waits. */
const WAITING_MS = 5_000;
/** Longer, because each attempt to write a Secret can create an access key. */
const REFUSED_MS = 30_000;
/** What a resource waits for may come with the same commit, or never. */
const DEADLINE_MS = 900_000;

/** Returns how long the resource can wait for its next pass. */
export async function reportOutcome(member: Member, outcome: Outcome, { client, nowMs, record }: PassContext): Promise<number> {
  const { about, namespace, name, generation, status: previous } = member;
  const { ready, stalledFor: reason = ready.reason } = outcome;
  const from = { previous: previous.conditions ?? [], generation, nowMs: nowMs() };
  const [was, wasStalled] = [conditionOf(previous, 'Ready'), conditionOf(previous, 'Stalled')];
  const waitedMs = was !== undefined && continuesWait(member, ready) ? from.nowMs - Date.parse(was.lastTransitionTime) : 0;
  const isStalled = outcome.isStalled === true || waitedMs > DEADLINE_MS;
  if (isStalled && (wasStalled?.reason !== reason || wasStalled.observedGeneration !== generation))
    record(about, { type: 'Warning', reason, message: ready.message });
  const stalled: Finding = isStalled ? { ...ready, reason, status: true } : no('NotStalled');
  const fromReady = startsClock(member, ready) ? { ...from, previous: [] } : from;
  const conditions = [writeCondition('Ready', ready, fromReady), writeCondition('Stalled', stalled, from)];
  const status = { ...(outcome.status ?? previous), observedGeneration: generation, conditions };
  try {
    if (hashOf(withoutEmptyMaps(status)) !== hashOf(previous))
      await applyStatus(client, { ...about, metadata: { name, namespace }, status });
  } catch (error) {
    if (isForbidden(error) || isRefused(error)) record(about, { type: 'Warning', reason: 'StatusNotWritten', message: error.message });
    throw error;
  }
  const regularMs = !member.isDeleted && (ready.status === true || outcome.isStalled === true) ? STEADY_MS : WAITING_MS;
  return Math.min(regularMs, outcome.requeueAfterMs ?? regularMs);
}

function continuesWait({ status, generation }: Member, ready: Finding): boolean {
  const was = conditionOf(status, 'Ready');
  return endedBy(ready.reason) === 'waiting' && was?.reason === ready.reason && was.observedGeneration === generation;
}

/** A wait's deadline and a namespace's grace period count from the transition, so they must not inherit the time of an earlier failure. */
function startsClock(member: Member, ready: Finding): boolean {
  const beginsWait = endedBy(ready.reason) === 'waiting' && !continuesWait(member, ready);
  const beginsLapse = isLapse(ready) && !isLapse(conditionOf(member.status, 'Ready'));
  return beginsWait || beginsLapse;
}

/** The outcome for a failed request. Rethrows all other errors. */
export function explainFailure(error: unknown): Outcome {
  // A quota or an admission policy can refuse a user's Secret.
  if (isForbidden(error) || isRefused(error))
    return { ready: no('ChildRefused', error.message), isStalled: true, requeueAfterMs: REFUSED_MS };
  if (!(error instanceof AwsError || error instanceof NoAnswer)) throw error;
  if (error instanceof NoAnswer || isTransient(error)) return { ready: no('StorageUnavailable', error.message) };
  const tooOld = no('NodesTooOld', `the cluster's nodes do not support this request: ${error.message}`);
  return { ready: error.status === 501 ? tooOld : no('RequestRefused', error.message), isStalled: true };
}

export async function setFinalizer(member: Member, isWanted: boolean, client: KubeClient): Promise<void> {
  if (member.hasFinalizer === isWanted) return;
  const { finalizers: present = [], resourceVersion } = member.about.metadata ?? {};
  const finalizers = isWanted ? [...present, member.finalizer] : present.filter((other) => other !== member.finalizer);
  await mergeObject(client, member.resource, { ...member, body: { metadata: { finalizers, resourceVersion } } });
}
