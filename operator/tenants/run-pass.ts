/**
 * One pass over the buckets and users of a cluster: checks their namespaces, applies them, and writes their finalizers and statuses.
 *
 * Access is planned for all resources. The other steps take only those that are due, and one that fails does not affect the others.
 */
import type { OpenLakeCluster } from '../api/cluster.ts';
import { isNotFound, unless } from '../kube/errors.ts';
import { getObject } from '../kube/patch.ts';
import { applyMembers, type Finish, findObstacle, type Pass } from './apply-members.ts';
import { appliedHazards, needsFinalizer } from './bucket/end-settings.ts';
import { findCluster } from './find-cluster.ts';
import { type Member, managersOf, readMember } from './members.ts';
import type { Memory } from './memory.ts';
import { checkNamespace, type NamespaceState } from './namespaces.ts';
import type { PassContext } from './pass.ts';
import { recordBindings } from './recorded-bindings.ts';
import { explainFailure, reportOutcome, setFinalizer } from './report-outcome.ts';
import { recordRetained } from './retained-buckets.ts';

/** Returns when the next pass is due. */
export async function runPass(clusterKey: string, members: readonly Member[], memory: Memory, context: PassContext): Promise<number> {
  const keys = members.map(({ key }) => key);
  const picked = memory.pick(keys, context.nowMs());
  const found = findCluster(clusterKey, context);
  const isClosed = await checkNamespaces({ cluster: found.cluster, members, picked }, memory, context);
  if (found.cluster !== undefined) {
    const report = (error: unknown): void => context.onError(clusterKey, error);
    await recordBindings(found.cluster, memory.namespaces, context.client).catch(report);
    await recordRetained(found.cluster, dueTeams({ cluster: found.cluster, members, picked }, memory), context).catch(report);
  }

  const pass = { ...context, ...found, memory, clusterKey, members, managers: managersOf(members), isClosed };
  const due = await prepareAll(picked, pass);
  const finish = await applyMembers(due, pass);
  const users = due.filter(({ kind }) => kind === 'user');
  const buckets = due.filter(({ kind }) => kind === 'bucket');
  // Users come first, as a link can take long.
  for (const member of [...users, ...buckets]) await conclude(member, finish, pass);
  return memory.nextPassMs(keys);
}

/** `picked`: the keys of the members that are due. */
type Scope = { readonly cluster: OpenLakeCluster | undefined; readonly members: readonly Member[]; readonly picked: ReadonlySet<string> };

/** Puts the states of the members' namespaces into `memory`. Returns the check, as users without a resource can be in further ones. */
async function checkNamespaces({ cluster, members, picked }: Scope, memory: Memory, context: PassContext): Promise<Pass['isClosed']> {
  const previous = memory.namespaces;
  const states = new Map<string, NamespaceState>();
  const byNamespace = Map.groupBy(members, ({ namespace }) => namespace);
  const isClosed = async (namespace: string): Promise<boolean> => {
    if (cluster === undefined) return false;
    const inside = byNamespace.get(namespace) ?? [];
    const isDue = inside.some(({ key }) => picked.has(key));
    const state = await checkNamespace({ cluster, namespace, previous: previous.get(namespace), members: inside, isDue }, context);
    states.set(namespace, state);
    return state.isClosed;
  };
  for (const namespace of byNamespace.keys()) await isClosed(namespace);
  memory.namespaces = states;
  return isClosed;
}

/** The resources of each team that is enabled and has one that is due. */
function dueTeams({ cluster, members, picked }: Scope, { namespaces }: Memory): ReadonlyMap<string, readonly Member[]> {
  const teams = members.filter(
    ({ namespace }) => namespace !== cluster?.metadata.namespace && namespaces.get(namespace)?.lack === undefined,
  );
  return new Map([...Map.groupBy(teams, ({ namespace }) => namespace)].filter(([, inside]) => inside.some(({ key }) => picked.has(key))));
}

/** A resource that cannot be prepared is concluded at once. */
async function prepareAll(picked: ReadonlySet<string>, pass: Pass): Promise<readonly Member[]> {
  const due: Member[] = [];
  for (const member of pass.members.filter(({ key }) => picked.has(key))) {
    try {
      due.push(...(await prepare(member, pass)));
    } catch (error) {
      await conclude(member, () => Promise.reject(error), pass);
    }
  }
  return due;
}

/** The resource as it is now, since the cache may lack its last status; none if it needs no pass. Adds the finalizer first of all. */
async function prepare(member: Member, pass: Pass): Promise<readonly Member[]> {
  const raw = await unless([isNotFound], getObject(pass.client, member.resource, member));
  const live = raw && readMember(member.kind, raw);
  // The change brings another pass.
  if (live?.uid !== member.uid || live.generation !== member.generation || live.isDeleted !== member.isDeleted) return [];
  if (live.isDeleted) return live.hasFinalizer ? [live] : [];
  // What a bucket has applied stays in effect while it waits.
  const hasHazards = live.kind === 'bucket' && pass.cluster !== undefined && appliedHazards(live).length > 0;
  if (hasHazards || findObstacle(live, pass) === undefined)
    await setFinalizer(live, live.kind === 'user' || needsFinalizer(live), pass.client);
  return [live];
}

/** Writes the status and schedules the resource, or ends its deletion if `finish` has no outcome. */
async function conclude(member: Member, finish: Finish, pass: Pass): Promise<void> {
  try {
    const outcome = findObstacle(member, pass) ?? (await finish(member).catch(explainFailure));
    if (outcome === undefined) {
      await setFinalizer(member, false, pass.client);
      pass.memory.forgetMarks(member.uid);
      pass.memory.postpone(member.key, Number.POSITIVE_INFINITY);
      return;
    }
    const concludedMs = pass.nowMs();
    const waitMs = await reportOutcome(member, outcome, pass);
    if (outcome.status !== undefined) pass.memory.forgetMarks(member.uid);
    pass.memory.postpone(member.key, concludedMs + waitMs);
  } catch (error) {
    pass.onError(member.key, error);
  }
}
