/**
 * Applies the limits that a cluster lists for buckets. They are written as an administrator's, so nodes protect them from tenants.
 *
 * A bucket has only one limit. An annotation of the cluster names the buckets whose limit is the list's, from before it is written until after
 * it is removed, so that an entry that was deleted is not forgotten.
 */
import type { KubernetesObject } from '@kubernetes/client-node';
import { bucketLimitIn, RATE_LIMIT_SETTING, writeBucketLimitRequest } from '../../../node/client/rate-limits.ts';
import { bucketNameProblem } from '../../../node/names/bucket-name.ts';
import { APPLIED_SETTINGS } from '../../../node/names/namespace-protocol.ts';
import { isSameLimit, type RateLimit } from '../../../node/text/rate-limit.ts';
import { LIMITED_BUCKETS } from '../../api/annotations.ts';
import type { KubeClient } from '../../kube/client.ts';
import { unless } from '../../kube/errors.ts';
import { getObject, mergeObject } from '../../kube/patch.ts';
import { resources } from '../../kube/resources.ts';
import { readSetting } from '../bucket/apply-settings.ts';
import { hasCode, type StorageClient } from '../storage-client.ts';
import { changedEvent, explainRefusal, type ListedPass, notAppliedEvent } from './listed.ts';

/** Lifts the limits of the buckets that have left the list, and records those that are in it. */
export async function recordListedBuckets(pass: ListedPass, cluster: KubernetesObject, client: KubeClient): Promise<void> {
  const entries = pass.listed.filter(({ kind }) => kind === 'Bucket');
  // An invalid entry keeps the limit that the list has set, but claims no other.
  const wanted = entries.filter(({ name, problem }) => problem === undefined || recordedIn(cluster).includes(name)).map(({ name }) => name);
  if (textOf(wanted) === textOf(recordedIn(cluster))) return;
  const place = { namespace: cluster.metadata?.namespace, name: cluster.metadata?.name ?? '' };
  // The cache may still name a bucket whose own limit is in effect again.
  const live = await getObject(client, resources.clusters, place);
  const kept = [...wanted];
  for (const name of recordedIn(live).filter((one) => !wanted.includes(one))) {
    const isLifted = await liftLimit(name, pass);
    if (!isLifted) kept.push(name);
  }
  if (textOf(kept) === textOf(recordedIn(live))) return;
  const body = { metadata: { annotations: { [LIMITED_BUCKETS]: textOf(kept) || null } } };
  await mergeObject(client, resources.clusters, { ...place, body });
}

/** Returns false if nodes have refused it. */
async function liftLimit(name: string, { storage, record }: ListedPass): Promise<boolean> {
  const target = { kind: 'Bucket', name } as const;
  try {
    await unless([hasCode('NoSuchBucket', 'NotImplemented')], write(storage, name, {}));
    record(changedEvent(target, {}));
    return true;
  } catch (error) {
    record(notAppliedEvent(target, explainRefusal(error)));
    return false;
  }
}

/** `written`: the buckets that have got their limit since the list last changed. */
export async function applyListedBuckets({ listed, storage, isDue, record }: ListedPass, written: Set<string>): Promise<void> {
  for (const entry of listed.filter((one) => one.kind === 'Bucket' && isDue(one))) {
    const { name, limit } = entry;
    if (entry.problem !== undefined) {
      record(notAppliedEvent(entry, entry.problem));
      continue;
    }
    try {
      const isSame = isSameLimit(bucketLimitIn(await readSetting(storage, name, RATE_LIMIT_SETTING)), limit);
      // Once also if the rates are the same, as the tenant may be their author.
      if (!isSame || !written.has(name)) await write(storage, name, limit);
      written.add(name);
      if (!isSame) record(changedEvent(entry, limit));
    } catch (error) {
      record(notAppliedEvent(entry, explainRefusal(error)));
    }
  }
}

/** Marked as the operator's, or nodes would refuse it for a bucket whose resource manages the setting. */
function write(storage: StorageClient, bucket: string, limit: RateLimit): Promise<string> {
  const request = writeBucketLimitRequest(bucket, limit);
  return storage.s3({ ...request, query: `${request.query}&${APPLIED_SETTINGS}=` });
}

function recordedIn({ metadata }: KubernetesObject): readonly string[] {
  return metadata?.annotations?.[LIMITED_BUCKETS]?.split(' ').filter((name) => bucketNameProblem(name) === undefined) ?? [];
}

function textOf(names: readonly string[]): string {
  return [...new Set(names)].toSorted().join(' ');
}
