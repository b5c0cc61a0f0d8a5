/**
 * The controller for buckets and users: informer caches, and a work queue of clusters. The queue is separate from that of the clusters'
 * own passes, so that neither delays the other.
 */
import type { KubernetesObject } from '@kubernetes/client-node';
import { hashOf } from '../desired/hash.ts';
import type { Change } from '../kube/informer.ts';
import { watchEverywhere } from '../kube/namespaces-informer.ts';
import { listObjects } from '../kube/patch.ts';
import { createQueue, type WorkResult } from '../kube/queue.ts';
import { resources } from '../kube/resources.ts';
import { retentionWarnings } from './bucket/end-settings.ts';
import { releaseManaged } from './bucket/managed-settings.ts';
import { digestOf, findCluster } from './find-cluster.ts';
import { type Bucket, conditionOf, type Member, readMember, type User } from './members.ts';
import { Memory } from './memory.ts';
import type { PassContext } from './pass.ts';
import { runPass } from './run-pass.ts';
import { type SecretPlace, secretOf } from './user/keys-secret.ts';
import { pollSecrets } from './user/poll-secrets.ts';

/** Of a bucket or user. `reason` is that of its condition Ready, and `stalledFor` that of Stalled, while it is true. */
export type TenantState = Readonly<Record<'kind' | 'namespace' | 'reason', string>> & { readonly stalledFor: string | undefined };

export type Tenants = {
  /** Starts the workers. */
  readonly start: () => void;
  /** A cluster may have changed, as `namespace/name`. */
  readonly noteCluster: (key: string) => void;
  readonly noteSecret: (secret: SecretPlace) => void;
  readonly states: () => readonly TenantState[];
  readonly stop: () => Promise<void>;
};

export type TenantOptions = Omit<PassContext, 'allUsers'> & {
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
  const { client, caches, namespaces, tenantNamespaces = [], onError } = options;
  const listed = [...namespaces, ...tenantNamespaces];
  const memories = new Map<string, Memory>();
  const digests = new Map<string, string>();
  const stopped = new AbortController();
  let isWorking = false;

  const addCluster = (key: string): void => (isWorking ? queue.add(key) : undefined);
  const add = ({ key, clusterKey }: Member): void => {
    memories.get(clusterKey)?.schedule.delete(key);
    addCluster(clusterKey);
  };
  const informers = (['bucket', 'user'] as const).map((kind) => {
    const onChange = (change: Change<KubernetesObject>): void => {
      const [before, after] = [change.before, change.after].map((raw) => raw && readMember(kind, raw));
      if (inputsOf(before) !== inputsOf(after)) {
        if (before !== undefined) add(before);
        if (after !== undefined) add(after);
      }
      if (before?.kind === 'bucket' && after === undefined && isWorking) retain(before, options);
    };
    const resource = resources[`${kind}s`];
    const informer = watchEverywhere(client, { resource, otherwise: listed, onChange, onError: (error) => onError('watch', error) });
    return { ...informer, list: () => informer.list().map((raw) => readMember(kind, raw)) };
  });
  const all = (): readonly Member[] => informers.flatMap(({ list }) => list());
  const allUsers = (): readonly User[] => all().filter((member) => member.kind === 'user');
  const addClusters = (): void => {
    const referenced = all().map(({ clusterKey }) => clusterKey);
    for (const key of new Set([...referenced, ...caches.keys()])) addCluster(key);
  };
  for (const { complete } of informers) void complete.then(addClusters);

  const work = async (clusterKey: string): Promise<WorkResult> => {
    if (!options.isLeader()) return { kind: 'done' };
    try {
      const isForeign = await isOfAnotherOperator(clusterKey, options);
      // With only one of the lists, users would lose buckets that are merely not known yet.
      const isServed = (namespace: string): boolean =>
        informers.every(({ covers }) => covers(namespace)) && (!isForeign || listed.includes(namespace));
      const members = all().filter((member) => member.clusterKey === clusterKey && isServed(member.namespace));
      if (members.length === 0 && !caches.keys().includes(clusterKey)) {
        memories.delete(clusterKey);
        return { kind: 'done' };
      }
      const memory = memories.get(clusterKey) ?? new Memory();
      memories.set(clusterKey, memory);
      const atMs = await runPass(clusterKey, members, memory, { ...options, allUsers });
      return { kind: 'done', requeueAfterMs: atMs === 0 ? 0 : Math.max(SHORTEST_PAUSE_MS, atMs - options.nowMs()) };
    } catch (error) {
      onError(clusterKey, error);
      return { kind: 'failed' };
    }
  };
  const queue = createQueue({ work, workers: WORKERS, firstRetryMs: 100, longestRetryMs: 60_000 });

  const noteSecret: Tenants['noteSecret'] = ({ namespace, name }) => {
    const owners = allUsers().filter((user) => user.namespace === namespace && secretOf(user).name === name);
    for (const user of owners) add(user);
  };
  const isPolled = ({ namespace, clusterKey, status }: User): boolean => {
    const found = memories.get(clusterKey)?.namespaces.get(namespace);
    return status.secretName !== undefined && !namespaces.includes(namespace) && found !== undefined && found.lack === undefined;
  };
  return {
    start: () => {
      void Promise.all(informers.map(({ synced }) => synced)).then(() => {
        isWorking = !stopped.signal.aborted;
        addClusters();
        return pollSecrets(client, { list: () => allUsers().filter(isPolled).map(secretOf), onChange: noteSecret }, stopped.signal);
      });
    },
    noteCluster: (key) => {
      const digest = digestOf(findCluster(key, options));
      if (digests.get(key) === digest) return;
      digests.set(key, digest);
      memories.get(key)?.reset();
      addCluster(key);
    },
    noteSecret,
    states: () =>
      all()
        .filter(({ namespace, clusterKey }) => listed.includes(namespace) || memories.has(clusterKey) || caches.keys().includes(clusterKey))
        .map(stateOf),
    stop: async () => {
      isWorking = false;
      stopped.abort();
      await queue.stop();
      await Promise.all(informers.map(({ stop }) => stop()));
    },
  };
}

/** What a pass depends on. A change of annotations asks for one, and the next step of a rotation waits until the status names the keys. */
function inputsOf(member: Member | undefined): string {
  const { accessKeyId, oldKey } = member?.kind === 'user' ? member.status : {};
  // `kubectl replace` removes the finalizer without a new generation.
  const lifetime = [member?.uid, member?.generation, member?.isDeleted, member?.hasFinalizer];
  return hashOf([...lifetime, member?.about.metadata?.annotations, accessKeyId, oldKey]);
}

/** Whether the cluster exists in a namespace that this operator does not watch. It must not touch the resources of that one. */
async function isOfAnotherOperator(clusterKey: string, { client, caches }: TenantOptions): Promise<boolean> {
  const [namespace = '', name] = clusterKey.split('/');
  if (caches.namespaces.has(namespace)) return false;
  const clusters = await listObjects(client, resources.clusters, { namespace }).catch(() => undefined);
  return clusters?.some(({ metadata }) => metadata?.name === name) ?? true;
}

/** A pruned resource gets no further pass, and leaves no status that could say what its bucket goes on doing. */
function retain(bucket: Bucket, options: TenantOptions): void {
  const { cluster, connection } = findCluster(bucket.clusterKey, options);
  if (connection !== undefined) releaseManaged(connection.storage, bucket).catch((error: unknown) => options.onError(bucket.key, error));
  if (cluster === undefined) return;
  for (const event of retentionWarnings(bucket)) options.record(bucket.about, event);
}

function stateOf({ resource: { kind }, namespace, status }: Member): TenantState {
  const ready = conditionOf(status, 'Ready');
  const stalled = conditionOf(status, 'Stalled');
  return { kind, namespace, reason: ready?.reason ?? 'Unknown', stalledFor: stalled?.status === 'True' ? stalled.reason : undefined };
}
