/**
 * One pass over the buckets and users of a cluster: checks their namespaces, applies them, and writes their finalizers and statuses.
 *
 * Access is planned for all resources. The other steps take only those that are due, and one that fails does not affect the others.
 */
import { isNotFound, unless } from '../kube/errors.ts';
import { getObject } from '../kube/patch.ts';
import { applyMembers, findObstacle, type Pass } from './apply-members.ts';
import { findCluster } from './find-cluster.ts';
import { type Member, managersOf, type Outcome, readMember } from './members.ts';
import type { Memory } from './memory.ts';
import { checkNamespace, type NamespaceState } from './namespaces.ts';
import type { PassContext } from './pass.ts';
import { recordBindings } from './recorded-bindings.ts';
import { explainFailure, reportOutcome, setFinalizer } from './report-outcome.ts';

/** Returns when the next pass is due. */
export async function runPass(clusterKey: string, members: readonly Member[], memory: Memory, context: PassContext): Promise<number> {
  const keys = members.map(({ key }) => key);
  const picked = memory.pick(keys, context.nowMs());
  const found = findCluster(clusterKey, context);
  const [previous, namespaces] = [memory.namespaces, new Map<string, NamespaceState>()];
  const byNamespace = Map.groupBy(members, ({ namespace }) => namespace);
  const isClosed = async (namespace: string): Promise<boolean> => {
    const [{ cluster }, inside] = [found, byNamespace.get(namespace) ?? []];
    if (cluster === undefined) return false;
    const isDue = inside.some(({ key }) => picked.has(key));
    const state = await checkNamespace({ cluster, namespace, previous: previous.get(namespace), members: inside, isDue }, context);
    namespaces.set(namespace, state);
    return state.isClosed;
  };
  for (const namespace of byNamespace.keys()) await isClosed(namespace);
  memory.namespaces = namespaces;
  if (found.cluster !== undefined)
    await recordBindings(found.cluster, namespaces, context.client).catch((error: unknown) => context.onError(clusterKey, error));

  const pass = { ...context, ...found, memory, clusterKey, members, managers: managersOf(members), isClosed };
  const due: Member[] = [];
  for (const member of members.filter(({ key }) => picked.has(key)))
    try {
      due.push(...(await prepare(member, pass)));
    } catch (error) {
      await conclude(member, () => Promise.reject(error), pass);
    }
  const finish = await applyMembers(due, pass);
  // Users come first, as a link can take long.
  for (const kind of ['user', 'bucket']) for (const member of due) if (member.kind === kind) await conclude(member, finish, pass);
  return memory.nextPassMs(keys);
}

/** The resource as it is now, since the cache may lack its last status; none if it needs no pass. Adds the finalizer first of all. */
async function prepare(member: Member, pass: Pass): Promise<readonly Member[]> {
  const raw = await unless([isNotFound], getObject(pass.client, member.resource, member));
  const live = raw && readMember(member.kind, raw);
  // The change brings another pass.
  if (live?.uid !== member.uid || live.generation !== member.generation || live.isDeleted !== member.isDeleted) return [];
  if (live.isDeleted) return live.hasFinalizer ? [live] : [];
  const needsFinalizer = live.kind === 'user' || live.spec.deletionPolicy === 'Delete';
  if (findObstacle(live, pass) === undefined) await setFinalizer(live, needsFinalizer, pass.client);
  return [live];
}

/** Writes the status and schedules the resource, or ends its deletion if `finish` has no outcome. */
async function conclude(member: Member, finish: (member: Member) => Promise<Outcome | undefined>, pass: Pass): Promise<void> {
  try {
    const outcome = findObstacle(member, pass) ?? (await finish(member).catch(explainFailure));
    if (outcome === undefined) await setFinalizer(member, false, pass.client);
    pass.memory.postpone(member.key, pass.nowMs() + (outcome ? await reportOutcome(member, outcome, pass) : Number.POSITIVE_INFINITY));
  } catch (error) {
    pass.onError(member.key, error);
  }
}
