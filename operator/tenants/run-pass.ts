/**
 * One pass over the buckets and users of a cluster: checks their namespaces, applies them, and writes their finalizers and statuses.
 *
 * Access is planned for all resources. The other steps take only those that are due, and one that fails does not affect the others.
 */
import { AwsError } from '../../node/client/aws-client.ts';
import { hashOf } from '../desired/hash.ts';
import { ApiError, isForbidden, isNotFound, isRefused, unless } from '../kube/errors.ts';
import { getObject, mergeObject } from '../kube/patch.ts';
import { type Finding, no } from '../plan/conditions.ts';
import { applyMembers, findObstacle, type Pass, type PassContext, type Result } from './apply-members.ts';
import { reachCluster } from './find-cluster.ts';
import { type Member, type Members, readBucket, readUser } from './members.ts';
import type { Memory } from './memory.ts';
import { checkNamespace, ruleOf } from './namespaces.ts';
import { reportOutcome } from './report-outcome.ts';
import { NoAnswer } from './storage-client.ts';

const RETRY_MS = 5_000;
/** Longer, because each attempt to write a Secret can create an access key. */
const REFUSED_RETRY_MS = 30_000;
/** How often the users of a cluster are read, to find those without a resource. */
const SWEEP_MS = 120_000;

/** Returns when the next pass is due. */
export async function runPass(clusterKey: string, members: Members, memory: Memory, context: PassContext): Promise<number> {
  const all = [...members.buckets, ...members.users];
  const [keys, nowMs] = [all.map(({ key }) => key), context.nowMs()];
  const picked = memory.pick(keys, nowMs);
  const lookup = reachCluster(clusterKey, context);
  const previous = memory.namespaces;
  const byNamespace = Map.groupBy(all, (member) => member.namespace);
  const isClosed = async (namespace: string, isDue = false): Promise<boolean> => {
    const [cluster, was] = [lookup.resource, previous.get(namespace)];
    if (cluster === undefined) return false;
    const isCurrent = !isDue && was?.rule === ruleOf(cluster) && was.nextCheckMs > nowMs;
    const conditions = (byNamespace.get(namespace) ?? []).flatMap(({ status }) => status.conditions ?? []);
    const state = isCurrent ? was : await checkNamespace({ cluster, namespace, previous: was, conditions }, context);
    memory.namespaces.set(namespace, state);
    return state.isClosed;
  };
  memory.namespaces = new Map();
  for (const [namespace, inside] of byNamespace) {
    const waiting = inside.filter(({ key }) => !picked.has(key));
    await isClosed(namespace, waiting.length < inside.length);
    const [was, is] = [previous, memory.namespaces].map((states) => hashOf([states.get(namespace)?.lack, states.get(namespace)?.isClosed]));
    if (was !== is) for (const { key } of waiting) memory.schedule.delete(key);
  }
  const pass = { ...context, memory, clusterKey, lookup, isClosed };
  const isPicked = ({ key }: Member): boolean => picked.has(key);
  const due = {
    buckets: await prepare(
      members.buckets.filter(isPicked),
      { read: readBucket, needsFinalizer: ({ spec }) => spec.deletionPolicy === 'Delete' },
      pass,
    ),
    users: await prepare(members.users.filter(isPicked), { read: readUser, needsFinalizer: () => true }, pass),
  };
  if (due.users.length > 0 || memory.sweepAtMs <= nowMs) [memory.seen.identities, memory.sweepAtMs] = [undefined, nowMs + SWEEP_MS];
  const { rest, hasFailed } = await applyMembers(members, due, pass);
  if (hasFailed) memory.sweepAtMs = context.nowMs() + RETRY_MS;
  // Users come first, as a link can take long.
  for (const member of [...due.users, ...due.buckets]) await conclude(member, rest.get(member.key) ?? nothingToRemove, pass);
  return memory.nextPassMs(keys);
}

const nothingToRemove = async (): Promise<Result> => ({ waitsFor: undefined, events: [] });

type Kind<One> = { readonly read: (raw: object) => One; readonly needsFinalizer: (member: One) => boolean };

/** Reads the resources again, as the cache may lack their last status, and adds the finalizer before anything is created. */
async function prepare<One extends Member>(members: readonly One[], { read, needsFinalizer }: Kind<One>, pass: Pass): Promise<One[]> {
  const due: One[] = [];
  for (const member of members)
    try {
      const raw = await unless([isNotFound], getObject(pass.client, member.resource, member));
      const live = raw && read(raw);
      // The change brings another pass.
      if (live?.uid !== member.uid || live.generation !== member.generation || live.isDeleted !== member.isDeleted) continue;
      if (!live.isDeleted && findObstacle(live, pass) === undefined) await setFinalizer(live, needsFinalizer(live), pass);
      if (!live.isDeleted || live.finalizers.includes(live.finalizer)) due.push(live);
    } catch (error) {
      await conclude(member, () => Promise.reject(error), pass);
    }
  return due;
}

/** Writes the status, or ends a deletion, and schedules the resource. */
async function conclude(member: Member, work: () => Promise<Result>, pass: Pass): Promise<void> {
  const { conditions: _conditions, observedGeneration: _generation, ...status } = member.status;
  const unchanged = (ready: Finding, isStalled = false, requeueAfterMs?: number) => ({ ready, isStalled, status, requeueAfterMs });
  try {
    const obstacle = findObstacle(member, pass);
    const result = obstacle
      ? unchanged(...obstacle)
      : await work().catch((error: unknown) => unchanged(...explain(error), error instanceof ApiError ? REFUSED_RETRY_MS : undefined));
    const outcome = 'ready' in result ? result : result.waitsFor && unchanged(result.waitsFor, result.isStalled, RETRY_MS);
    if (outcome === undefined) {
      await setFinalizer(member, false, pass);
      for (const event of ('events' in result && result.events) || []) pass.record(member.about, event);
    }
    const afterMs = outcome === undefined ? SWEEP_MS : await reportOutcome(member, outcome, pass);
    pass.memory.postpone(member.key, pass.nowMs() + afterMs);
  } catch (error) {
    pass.onError(member.key, error);
  }
}

/** Classifies an error from the cluster, including whether it requires an administrator. Rethrows all other errors. */
function explain(error: unknown): [Finding, boolean] {
  if (error instanceof NoAnswer) return [no('StorageUnavailable', error.message), false];
  // A quota or an admission policy can refuse a user's Secret.
  if (isForbidden(error) || isRefused(error)) return [no('ChildRefused', error.message), true];
  if (!(error instanceof AwsError)) throw error;
  if (error.status === 501) return [no('NodesTooOld', `the cluster's nodes do not support this request: ${error.message}`), true];
  return error.status >= 500 ? [no('StorageUnavailable', error.message), false] : [no('RequestRefused', error.message), true];
}

async function setFinalizer(member: Member, isWanted: boolean, { client }: Pass): Promise<void> {
  const { namespace, name, finalizer, finalizers, resourceVersion } = member;
  if (finalizers.includes(finalizer) === isWanted) return;
  const others = finalizers.filter((other) => other !== finalizer);
  const body = { metadata: { finalizers: isWanted ? [...others, finalizer] : others, resourceVersion } };
  await mergeObject(client, member.resource, { namespace, name, body });
}
