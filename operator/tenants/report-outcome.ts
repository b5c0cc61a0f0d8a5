/** Writes the outcome of a pass to a bucket or user: its status, if that changed, and its finalizer. */
import { AwsError } from '../../node/client/aws-client.ts';
import { endedBy } from '../api/reasons.ts';
import type { Condition } from '../api/status.ts';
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
export async function reportOutcome(member: Member, outcome: Outcome, context: PassContext): Promise<number> {
  const { about, generation, status: previous } = member;
  const { ready } = outcome;
  const nowMs = context.nowMs();
  const stalled = judgeStalled(member, outcome, nowMs);
  if (isNewStall(member, stalled)) context.record(about, { type: 'Warning', reason: stalled.reason, message: ready.message });
  const conditions = conditionsOf(member, { ready, stalled }, nowMs);
  await writeStatus(member, { ...(outcome.status ?? previous), observedGeneration: generation, conditions }, context);
  return pauseAfterMs(member, outcome);
}

function judgeStalled(member: Member, { ready, isStalled, stalledFor }: Outcome, nowMs: number): Finding {
  const was = conditionOf(member.status, 'Ready');
  const waitedMs = was !== undefined && continuesWait(member, ready) ? nowMs - Date.parse(was.lastTransitionTime) : 0;
  if (isStalled === true || waitedMs > DEADLINE_MS) return { ...ready, reason: stalledFor ?? ready.reason, status: true };
  return no('NotStalled');
}

function isNewStall({ status, generation }: Member, stalled: Finding): boolean {
  const was = conditionOf(status, 'Stalled');
  const isReported = was?.reason === stalled.reason && was.observedGeneration === generation;
  return stalled.status === true && !isReported;
}

function conditionsOf(member: Member, { ready, stalled }: Readonly<Record<'ready' | 'stalled', Finding>>, nowMs: number): Condition[] {
  const from = { previous: member.status.conditions ?? [], generation: member.generation, nowMs };
  const fromReady = startsClock(member, ready) ? { ...from, previous: [] } : from;
  return [writeCondition('Ready', ready, fromReady), writeCondition('Stalled', stalled, from)];
}

/** Only if it has changed. */
async function writeStatus(member: Member, status: object, { client, record }: PassContext): Promise<void> {
  const { about, namespace, name } = member;
  if (hashOf(withoutEmptyMaps(status)) === hashOf(member.status)) return;
  try {
    await applyStatus(client, { ...about, metadata: { name, namespace }, status });
  } catch (error) {
    if (isForbidden(error) || isRefused(error)) record(about, { type: 'Warning', reason: 'StatusNotWritten', message: error.message });
    throw error;
  }
}

function pauseAfterMs({ isDeleted }: Member, { ready, isStalled, requeueAfterMs }: Outcome): number {
  const isSteady = !isDeleted && (ready.status === true || isStalled === true);
  const regularMs = isSteady ? STEADY_MS : WAITING_MS;
  return Math.min(regularMs, requeueAfterMs ?? regularMs);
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
