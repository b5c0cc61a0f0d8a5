/**
 * The controller for buckets and users: informer caches, and a work queue of clusters. The queue is separate from that of the clusters'
 * own passes, so that neither delays the other.
 */
import type { KubernetesListObject, KubernetesObject } from '@kubernetes/client-node';
import type { OpenLakeCluster } from '../api/cluster.ts';
import { hashOf } from '../desired/hash.ts';
import { configSecretName } from '../desired/names.ts';
import { S3_CA_FILE } from '../desired/s3-tls.ts';
import type { Change } from '../kube/informer.ts';
import { watchEverywhere } from '../kube/namespaces-informer.ts';
import { createQueue, type WorkResult } from '../kube/queue.ts';
import { type Resource, resourcePath, resources } from '../kube/resources.ts';
import type { PassContext } from './apply-members.ts';
import { bucketNameOf } from './bucket/bucket.ts';
import { releaseManaged } from './bucket/managed-settings.ts';
import { activeFields } from './bucket/omitted-settings.ts';
import { reachCluster } from './find-cluster.ts';
import { type Bucket, claimOf, type Member, readBucket, readUser, reasonOf, type User } from './members.ts';
import { Memory } from './memory.ts';
import { runPass } from './run-pass.ts';
import { pollSecrets } from './user/poll-secrets.ts';

type Place = { readonly namespace: string; readonly name: string };

export type Tenants = {
  /** Starts the workers. */
  readonly start: () => void;
  /** A cluster may have changed, as `namespace/name`. */
  readonly noteCluster: (key: string) => void;
  readonly noteSecret: (secret: Place) => void;
  /** Each resource, with the reason of its condition Ready. */
  readonly states: () => readonly { readonly kind: string; readonly reason: string }[];
  readonly stop: () => Promise<void>;
};

export type TenantOptions = Omit<PassContext, 'isKeyOfAnother'> & {
  readonly namespaces: readonly string[];
  /** They are watched too if the operator may not watch all namespaces. */
  readonly tenantNamespaces?: readonly string[] | undefined;
  readonly isLeader: () => boolean;
};

/** Clusters are independent, so a slow one does not delay the others. */
const WORKERS = 4;
/** Gathers the resources whose time comes, since every pass plans for all. */
const SHORTEST_PAUSE_MS = 500;

export function startTenants(options: TenantOptions): Tenants {
  const { client, caches, namespaces, tenantNamespaces = [] } = options;
  const listed = [...namespaces, ...tenantNamespaces];
  const memories = new Map<string, Memory>();
  const digests = new Map<string, string>();
  let state: 'syncing' | 'working' | 'stopped' = 'syncing';
  let polling: ReturnType<typeof pollSecrets> | undefined;

  const add = ({ key, clusterKey }: Member): void => {
    memories.get(clusterKey)?.schedule.delete(key);
    if (state === 'working') queue.add(clusterKey);
  };
  const watch = <One extends Member>(
    resource: Resource,
    read: (raw: KubernetesObject) => One,
    onEnd?: (before: One, after?: One) => void,
  ) => {
    const onChange = (change: Change<KubernetesObject>): void => {
      const [before, after] = [change.before && read(change.before), change.after && read(change.after)];
      // A change of annotations asks for a pass.
      const [was, is] = [change.before, change.after].map((raw) => raw && hashOf([inputsOf(read(raw)), raw.metadata?.annotations]));
      if (was !== is) for (const member of [before ?? [], after ?? []].flat()) add(member);
      if (before !== undefined && was !== is && after?.isDeleted !== false && state === 'working') onEnd?.(before, after);
    };
    const informer = watchEverywhere(client, {
      resource,
      otherwise: listed,
      onChange,
      onError: (error) => options.onError('watch', error),
    });
    return { ...informer, list: (): readonly One[] => informer.list().map(read) };
  };
  const users = watch(resources.users, readUser);
  const buckets = watch(resources.buckets, readBucket, (bucket, after) => {
    // Another resource may take over its bucket.
    buckets
      .list()
      .filter((other) => claimOf(other) === claimOf(bucket) && reasonOf(bucket) !== 'NameTaken')
      .forEach(add);
    if (after === undefined) retain(bucket, options);
  });
  const all = (): readonly Member[] => [...buckets.list(), ...users.list()];
  // With only one of the lists, users would lose buckets that are merely not known yet.
  const isCovered = (namespace: string): boolean => buckets.covers(namespace) && users.covers(namespace);
  const addClusters = (): void => {
    if (state === 'working') new Set([...all().map(({ clusterKey }) => clusterKey), ...caches.keys()]).forEach(queue.add);
  };
  for (const { complete } of [buckets, users]) void complete.then(addClusters);

  const context: PassContext = {
    ...options,
    isKeyOfAnother: (id, uid) =>
      users.list().some((user) => user.uid !== uid && [user.status.accessKeyId, user.status.oldKey?.accessKeyId].includes(id)),
  };
  const work = async (clusterKey: string): Promise<WorkResult> => {
    if (!options.isLeader()) return { kind: 'done' };
    try {
      const isForeign = await isOfAnotherOperator(clusterKey, options);
      const isMeant = ({ namespace, clusterKey: own }: Member): boolean =>
        own === clusterKey && isCovered(namespace) && (!isForeign || listed.includes(namespace));
      const members = { buckets: buckets.list().filter(isMeant), users: users.list().filter(isMeant) };
      const memory = memories.get(clusterKey) ?? new Memory();
      memories.set(clusterKey, memory);
      if (members.buckets.length + members.users.length === 0 && !caches.keys().includes(clusterKey)) {
        memories.delete(clusterKey);
        return { kind: 'done' };
      }
      const atMs = await runPass(clusterKey, members, memory, context);
      return { kind: 'done', requeueAfterMs: atMs === 0 ? 0 : Math.max(SHORTEST_PAUSE_MS, atMs - options.nowMs()) };
    } catch (error) {
      options.onError(clusterKey, error);
      return { kind: 'failed' };
    }
  };
  const queue = createQueue({ work, workers: WORKERS, firstRetryMs: 100, longestRetryMs: 60_000 });

  const noteSecret: Tenants['noteSecret'] = ({ namespace, name }) =>
    users
      .list()
      .filter((user) => user.namespace === namespace && secretOf(user).name === name)
      .forEach(add);
  const isPolled = ({ namespace, clusterKey, status }: User): boolean => {
    const found = memories.get(clusterKey)?.namespaces.get(namespace);
    return status.secretName !== undefined && !namespaces.includes(namespace) && found !== undefined && found.lack === undefined;
  };
  return {
    start: () => {
      void Promise.all([buckets.synced, users.synced]).then(() => {
        if (state === 'stopped') return;
        state = 'working';
        addClusters();
        polling = pollSecrets(client, { list: () => users.list().filter(isPolled).map(secretOf), onChange: noteSecret });
      });
    },
    noteCluster: (key) => {
      const digest = digestOf(key, options);
      if (digests.get(key) === digest) return;
      digests.set(key, digest);
      memories.get(key)?.reset();
      if (state === 'working') queue.add(key);
    },
    noteSecret,
    states: () =>
      all()
        .filter(({ namespace, clusterKey }) => listed.includes(namespace) || memories.has(clusterKey) || caches.keys().includes(clusterKey))
        .map((member) => ({ kind: member.resource.kind, reason: reasonOf(member) ?? 'Unknown' })),
    stop: async () => {
      state = 'stopped';
      await Promise.all([queue.stop(), polling?.stop()]);
      await Promise.all([buckets.stop(), users.stop()]);
    },
  };
}

const secretOf = ({ namespace, name, spec }: User): Place => ({ namespace, name: spec.secretName ?? name });

/** What a pass depends on. Of the status that is only the keys, as the next step of a rotation waits until it names them. */
function inputsOf({ uid, generation, isDeleted, status }: Member): unknown {
  const { accessKeyId, oldKey } = status as User['status'];
  return [uid, generation, isDeleted, accessKeyId, oldKey];
}

/** Whether the cluster exists in a namespace that this operator does not watch. It must not touch the resources of that one. */
async function isOfAnotherOperator(clusterKey: string, { client, caches }: TenantOptions): Promise<boolean> {
  const [namespace = '', name] = clusterKey.split('/');
  if (caches.namespaces.has(namespace)) return false;
  const list = client.request({ method: 'GET', path: resourcePath(resources.clusters, { namespace }) });
  const found = (await list.catch(() => undefined)) as KubernetesListObject<KubernetesObject> | undefined;
  return found?.items.some(({ metadata }) => metadata?.name === name) ?? true;
}

/** A pruned resource gets no further pass, and leaves no status that could say what its bucket goes on doing. */
function retain(bucket: Bucket, options: TenantOptions): void {
  const { spec, status } = bucket;
  const { resource, access } = reachCluster(bucket.clusterKey, options);
  if (access !== undefined)
    releaseManaged({ bucket, name: bucketNameOf(bucket), storage: access.storage }).catch((error: unknown) =>
      options.onError(bucket.key, error),
    );
  const fields =
    resource === undefined || status.bucketName === undefined || spec.deletionPolicy === 'Delete' ? [] : activeFields(spec, status);
  if (fields.length === 0) return;
  const remedy = 'apply the resource without them and with spec.omittedSettings: Remove, and then delete it';
  const message = `bucket ${status.bucketName} is retained with these settings in effect: ${fields.join(', ')}. To remove them, ${remedy}`;
  options.record(bucket.about, { type: 'Warning', reason: 'BucketRetained', message });
}

/** A hash of the cluster's properties that affect buckets and users. */
function digestOf(clusterKey: string, { caches }: TenantOptions): string {
  const [namespace = '', name = ''] = clusterKey.split('/');
  const inside = caches.namespaces.get(namespace);
  const cluster = inside?.clusters.get(name) as OpenLakeCluster | undefined;
  const { metadata, spec, status } = cluster ?? {};
  const caBundle = cluster && inside?.secrets.get(configSecretName(cluster))?.data?.[S3_CA_FILE];
  const ready = status?.conditions?.find(({ type }) => type === 'Ready');
  const settings = [spec?.allowedNamespaces, spec?.network.s3Port, spec?.tls];
  return hashOf([metadata?.uid, settings, ready?.status, ready?.reason, status?.endpoints, status?.config?.hash, caBundle]);
}
