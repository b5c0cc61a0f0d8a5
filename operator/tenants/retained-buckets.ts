/**
 * Records for each team's namespace its UID and the buckets that outlive it, so that an administrator learns when a later namespace of
 * that name gets them.
 *
 * The operator does not withhold them, because a restore from a backup changes the UID too. The record is an annotation of the cluster,
 * where no team can forge it.
 */
import type { KubernetesObject } from '@kubernetes/client-node';
import { canonicalJson, isObject, parseJson } from '../../node/text/json.ts';
import { RETAINED_BUCKETS } from '../api/annotations.ts';
import { isNotFound, unless } from '../kube/errors.ts';
import { getObject, mergeObject } from '../kube/patch.ts';
import { resources } from '../kube/resources.ts';
import { conditionOf, type Member } from './members.ts';
import type { PassContext } from './pass.ts';

/** All annotations of a resource share 256 KiB. */
const MAX_NAMES = 10;

type Retained = { readonly uid: string; readonly buckets: readonly string[] };

function readRecord({ metadata }: KubernetesObject): Map<string, Retained> {
  const record = parseJson(metadata?.annotations?.[RETAINED_BUCKETS] ?? '{}');
  const entries = Object.entries(isObject(record) ? record : {}).flatMap(([namespace, entry]) => {
    const { uid, buckets } = isObject(entry) ? entry : {};
    return typeof uid === 'string' && Array.isArray(buckets) ? [[namespace, { uid, buckets: buckets.map(String) }] as const] : [];
  });
  return new Map(entries);
}

/** Undefined unless the namespace would get the buckets of an earlier one. `uid` is undefined if it does not exist yet. */
export function describeTakeover(cluster: KubernetesObject, namespace: string, uid: string | undefined): string | undefined {
  const earlier = readRecord(cluster).get(namespace);
  if (earlier === undefined || earlier.uid === uid) return undefined;
  const names = earlier.buckets.join(', ') + (earlier.buckets.length < MAX_NAMES ? '' : ', and possibly others');
  return `an earlier namespace ${namespace} had the buckets ${names}. Those that still belong to that name pass to the new namespace`;
}

/** `teams`: the resources of enabled namespaces, other than the cluster's. */
export async function recordRetained(
  cluster: KubernetesObject,
  teams: ReadonlyMap<string, readonly Member[]>,
  { client, record }: Pick<PassContext, 'client' | 'record'>,
): Promise<void> {
  const recorded = readRecord(cluster);
  const next = new Map(recorded);
  for (const [name, members] of teams) {
    const buckets = retainedNames(recorded.get(name)?.buckets ?? [], members);
    if (buckets.length === 0 && !recorded.has(name)) continue;
    const found = await unless([isNotFound], getObject(client, resources.namespaces, { namespace: undefined, name }));
    const uid = found?.metadata?.uid;
    if (uid === undefined) continue;
    const message = describeTakeover(cluster, name, uid);
    const { apiVersion, kind } = resources.clusters;
    if (message !== undefined) record({ ...cluster, apiVersion, kind }, { type: 'Warning', reason: 'BucketsTakenOver', message });
    if (buckets.length === 0) next.delete(name);
    else next.set(name, { uid, buckets });
  }
  const text = canonicalJson(Object.fromEntries(next));
  if (text === canonicalJson(Object.fromEntries(recorded))) return;
  const { namespace, name = '' } = cluster.metadata ?? {};
  await mergeObject(client, resources.clusters, { namespace, name, body: { metadata: { annotations: { [RETAINED_BUCKETS]: text } } } });
}

/** A name stays after its resource is deleted, as the bucket does. */
function retainedNames(recorded: readonly string[], members: readonly Member[]): readonly string[] {
  const buckets = members.filter((member) => member.kind === 'bucket').filter(({ problems }) => problems === '');
  const refused = buckets.filter(({ status }) => conditionOf(status, 'Ready')?.reason === 'NameTaken');
  const claimed = buckets.filter((bucket) => !refused.includes(bucket) && bucket.spec.deletionPolicy !== 'Delete');
  const kept = recorded.filter((name) => !refused.some(({ storedName }) => storedName === name));
  return [...new Set([...kept, ...claimed.map(({ storedName }) => storedName)])].toSorted().slice(0, MAX_NAMES);
}
