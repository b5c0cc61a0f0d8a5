/**
 * The controller for buckets and users: informer caches and a work queue.
 *
 * It has one worker, so that no user is granted a permission while the bucket changes its owner. The queue is separate from that of the
 * clusters, so that a slow cluster does not delay the reconciliation of others.
 */

import { isDeepStrictEqual } from 'node:util';
import type { KubernetesObject } from '@kubernetes/client-node';
import { BucketSchema, type BucketSpec, type BucketStatus } from '../api/bucket.ts';
import type { OpenLakeCluster } from '../api/cluster.ts';
import type { Condition } from '../api/status.ts';
import { UserSchema, type UserSpec, type UserStatus } from '../api/user.ts';
import { hashOf } from '../desired/hash.ts';
import { configSecretName } from '../desired/names.ts';
import { S3_CA_FILE } from '../desired/s3-tls.ts';
import { type Change, type Informer, startInformer } from '../kube/informer.ts';
import { createQueue, type WorkResult } from '../kube/queue.ts';
import { type Resource, resources } from '../kube/resources.ts';
import { type BucketContext, bucketKind, bucketNameOf } from './bucket/bucket.ts';
import { releaseManaged } from './bucket/managed-settings.ts';
import { activeFields } from './bucket/omitted-settings.ts';
import { reachCluster } from './find-cluster.ts';
import { namesUser, policyText } from './policy-text.ts';
import { type PassContext, type PassOf, runPass } from './run-pass.ts';
import { isAboutToExist, mayHaveStaleGrants } from './user/pending-users.ts';
import { pollSecrets } from './user/poll-secrets.ts';
import { type RawUser, sweepUsers } from './user/sweep-users.ts';
import type { NamingBucket } from './user/unbound-denials.ts';
import { type UserContext, userKind } from './user/user.ts';
import { userNameOf } from './user/user-name.ts';

export type Tenants = {
  /** Starts the worker. Until then, changes are only queued. */
  readonly start: () => void;
  /** A cluster may have changed, as `namespace/name`. */
  readonly noteCluster: (key: string) => void;
  readonly noteSecret: (secret: { readonly namespace: string; readonly name: string }) => void;
  /** Each resource, with the reason of its condition Ready. */
  readonly states: () => readonly { readonly kind: string; readonly reason: string }[];
  readonly stop: () => Promise<void>;
};

export type TenantOptions = PassContext & {
  readonly namespaces: readonly string[];
  /** Tenant namespaces, which have only buckets and users. */
  readonly tenantNamespaces?: readonly string[] | undefined;
  readonly isLeader: () => boolean;
};

type Place = { readonly namespace: string; readonly name: string };
type RawBucket = KubernetesObject & { readonly spec: BucketSpec; readonly status?: BucketStatus };
const LONGEST_RETRY_MS = 60_000;
/** How often the users of a cluster are swept, and how long a sweep waits for further changes. */
const SWEEP_PERIOD_MS = 300_000;
const SWEEP_DELAY_MS = 1_000;

export function startTenants(options: TenantOptions): Tenants {
  const { client, caches, tenantNamespaces = [] } = options;
  const buckets = new Map<string, Informer<RawBucket>>();
  const users = new Map<string, Informer<RawUser>>();
  const clusters = new Map<string, string>();
  let isWorking = false;
  let isStopped = false;
  let polling: ReturnType<typeof pollSecrets> | undefined;

  const add = (resource: Resource, { metadata }: KubernetesObject): void => {
    if (isWorking) queue.add(`${resource.plural}/${metadata?.namespace}/${metadata?.name}`);
  };
  const addUsers = (namespace: string, isMeant: (user: RawUser) => boolean = () => true): void => {
    for (const user of users.get(namespace)?.list() ?? []) if (isMeant(user)) add(resources.users, user);
  };

  const addRivals = (bucket: RawBucket): void => {
    const nameOf = ({ metadata, spec }: RawBucket): string => bucketNameOf({ name: metadata?.name ?? '', spec });
    for (const other of buckets.get(bucket.metadata?.namespace ?? '')?.list() ?? [])
      if (nameOf(other) === nameOf(bucket)) add(resources.buckets, other);
  };

  const noteSecret: Tenants['noteSecret'] = ({ namespace, name }) =>
    addUsers(namespace, (user) => (user.spec.secretName ?? user.metadata?.name) === name);
  const addSweep = (clusterKey: string): void => {
    if (isWorking) queue.addAfter(`${resources.clusters.plural}/${clusterKey}`, SWEEP_DELAY_MS);
  };

  const findRival: BucketContext['findRival'] = (bucket) => {
    const identity = (of: { readonly name: string; readonly spec: BucketSpec }): string =>
      `${of.spec.clusterRef.namespace ?? bucket.namespace}/${of.spec.clusterRef.name}/${bucketNameOf(of)}`;
    const same = (buckets.get(bucket.namespace)?.list() ?? []).filter(
      ({ metadata, spec }) => identity({ name: metadata?.name ?? '', spec }) === identity(bucket),
    );
    const [first] = same.toSorted((left, right) => rankOf(left).localeCompare(rankOf(right)));
    return first === undefined || first.metadata?.uid === bucket.uid ? undefined : first.metadata?.name;
  };
  const reportFor =
    ({ namespace, name }: Place) =>
    (error: unknown): void =>
      options.onError(`${namespace}/${name}`, error);
  /** The user whom the worker has taken from the queue. */
  let currentUser: Place | undefined;
  let isRevoking = false;
  const revokeGrants = async (): Promise<void> => {
    // The pass of a user can apply buckets in turn.
    if (isRevoking) return;
    isRevoking = true;
    for (const place of [...users.values()].flatMap((informer) => informer.list().filter(mayHaveStaleGrants).map(placeOf)))
      if (!isDeepStrictEqual(place, currentUser)) await runPass(userPass, place, options).catch(reportFor(place));
    isRevoking = false;
  };
  const awaitsUser: BucketContext['awaitsUser'] = ({ spec }) =>
    [...users.values()]
      .flatMap((informer) => informer.list().filter(isAboutToExist))
      .some((user) => namesUser(policyText(spec.policy), userNameOf(placeOf(user))));
  const record: BucketContext['record'] = ({ namespace, name, uid }, event) =>
    options.record({ apiVersion: resources.buckets.apiVersion, kind: resources.buckets.kind, metadata: { namespace, name, uid } }, event);
  const bucketPass: PassOf<BucketSpec, BucketStatus> = {
    resource: resources.buckets,
    schema: BucketSchema,
    kind: bucketKind({ findRival, revokeGrants, awaitsUser, record, nowMs: options.nowMs }),
  };
  const findBucket = (namespace: string, name: string): { readonly name: string; readonly spec: BucketSpec } | undefined => {
    const found = buckets.get(namespace)?.get(name);
    return found === undefined ? undefined : { name, spec: found.spec };
  };
  const applyBuckets: UserContext['applyBuckets'] = async (isMeant) => {
    const applied: NamingBucket[] = [];
    for (const bucket of [...buckets.values()].flatMap((informer) => informer.list())) {
      const place = placeOf(bucket);
      if (!(await isMeant({ ...place, spec: bucket.spec, status: bucket.status }))) continue;
      // Another namespace can name any user, so its failure must not keep them from their keys.
      await runPass(bucketPass, place, options).catch(reportFor(place));
      applied.push({ ...place, spec: bucket.spec, status: buckets.get(place.namespace)?.get(place.name)?.status });
    }
    return applied;
  };
  const userPass: PassOf<UserSpec, UserStatus> = {
    resource: resources.users,
    schema: UserSchema,
    kind: userKind({ client, nowMs: options.nowMs, findBucket, applyBuckets }),
  };
  const failedLockouts = new Map<string, Set<string>>();
  const work = async (key: string): Promise<WorkResult> => {
    const [plural = '', namespace = '', name = ''] = key.split('/');
    if (!options.isLeader()) return { kind: 'done' };
    try {
      const place = { namespace, name };
      if (plural === resources.clusters.plural) {
        const failed = failedLockouts.get(key) ?? new Set<string>();
        failedLockouts.set(key, failed);
        return await sweep(place, options, { users, failed });
      }
      currentUser = plural === resources.users.plural ? place : undefined;
      return await (currentUser === undefined ? runPass(bucketPass, place, options) : runPass(userPass, place, options));
    } catch (error) {
      options.onError(key, error);
      return { kind: 'failed' };
    }
  };
  const queue = createQueue({ work, workers: 1, firstRetryMs: 100, longestRetryMs: LONGEST_RETRY_MS });

  for (const namespace of [...options.namespaces, ...tenantNamespaces]) {
    const onError = (error: unknown): void => options.onError('watch', error);
    buckets.set(
      namespace,
      startInformer<RawBucket>(client, {
        resource: resources.buckets,
        namespace,
        onError,
        onChange: (change) => {
          if (change.after !== undefined && !isLinkReport(change)) add(resources.buckets, change.after);
          if (change.after === undefined && change.before !== undefined && isWorking) retain(change.before, options);
          if (change.before !== undefined && isLive(change.before) && !isLive(change.after)) addRivals(change.before);
          // Users may name it.
          if (affectsUsers(change)) addUsers(namespace);
        },
      }),
    );
    users.set(
      namespace,
      startInformer<RawUser>(client, {
        resource: resources.users,
        namespace,
        onError,
        onChange: ({ before, after }) => {
          if (after !== undefined) add(resources.users, after);
          // Its finalizer may have been removed by hand.
          const { clusterRef } = before?.spec ?? {};
          if (clusterRef !== undefined && before?.metadata?.uid !== after?.metadata?.uid)
            addSweep(`${clusterRef.namespace ?? namespace}/${clusterRef.name}`);
        },
      }),
    );
  }

  const all = (): readonly (readonly [
    Resource,
    KubernetesObject & { readonly spec: { readonly clusterRef: UserSpec['clusterRef'] } },
  ])[] => [
    ...[...buckets.values()].flatMap((informer) => informer.list().map((bucket) => [resources.buckets, bucket] as const)),
    ...[...users.values()].flatMap((informer) => informer.list().map((user) => [resources.users, user] as const)),
  ];
  return {
    start: () => {
      // Without the complete lists, users would lose buckets that are merely not known yet.
      void Promise.all([...buckets.values(), ...users.values()].map((informer) => informer.synced)).then(() => {
        if (isStopped) return;
        isWorking = true;
        for (const [resource, object] of all()) add(resource, object);
        caches.keys().forEach(addSweep);
        const list = (): ReturnType<typeof secretsOf> =>
          tenantNamespaces.flatMap((namespace) => secretsOf(users.get(namespace)?.list() ?? []));
        if (tenantNamespaces.length > 0) polling = pollSecrets(client, { list, onChange: noteSecret });
      });
    },
    noteCluster: (key) => {
      const [namespace = '', name = ''] = key.split('/');
      const inside = caches.namespaces.get(namespace);
      const cluster = inside?.clusters.get(name) as OpenLakeCluster | undefined;
      const config = cluster === undefined ? undefined : inside?.secrets.get(configSecretName(cluster));
      const seen = digest(cluster, config?.data?.[S3_CA_FILE]);
      if (clusters.get(key) === seen) return;
      clusters.set(key, seen);
      addSweep(key);
      for (const [resource, object] of all()) {
        const { clusterRef } = object.spec;
        if (clusterRef.name === name && (clusterRef.namespace ?? object.metadata?.namespace) === namespace) add(resource, object);
      }
    },
    noteSecret,
    states: () => all().map(([{ kind }, object]) => ({ kind, reason: readyOf(object)?.reason ?? 'Unknown' })),
    stop: async () => {
      isWorking = false;
      isStopped = true;
      await Promise.all([queue.stop(), polling?.stop()]);
      await Promise.all([...buckets.values(), ...users.values()].map((informer) => informer.stop()));
    },
  };
}

/** A pruned resource gets no further pass, and leaves no status that could say what its bucket goes on doing. */
function retain(bucket: RawBucket, options: TenantOptions): void {
  const { spec, status } = bucket;
  const place = placeOf(bucket);
  const lookup = reachCluster({ ...place, clusterRef: spec.clusterRef }, options);
  if (lookup.kind === 'found')
    releaseManaged({ bucket: place, name: bucketNameOf({ ...place, spec }), storage: lookup.cluster.storage }).catch((error: unknown) =>
      options.onError(`${place.namespace}/${place.name}`, error),
    );
  const fields = status?.bucketName === undefined || spec.deletionPolicy === 'Delete' ? [] : activeFields(spec, status);
  if (fields.length === 0) return;
  const remedy = 'apply the resource without them and with spec.omittedSettings: Remove, and then delete it';
  const message = `bucket ${status?.bucketName} is retained with these settings in effect: ${fields.join(', ')}. To remove them, ${remedy}`;
  const { apiVersion, kind } = resources.buckets;
  options.record({ ...bucket, apiVersion, kind }, { type: 'Warning', reason: 'BucketRetained', message });
}

/** A cluster that is not ready is swept when it becomes ready. While a set is down, the sweep deactivates keys, and then fails. */
async function sweep(
  { namespace, name }: Place,
  options: TenantOptions,
  { users, failed }: { readonly users: ReadonlyMap<string, Informer<RawUser>>; readonly failed: Set<string> },
): Promise<WorkResult> {
  const cluster = options.caches.namespaces.get(namespace)?.clusters.get(name) as OpenLakeCluster | undefined;
  const lookup = reachCluster({ namespace, clusterRef: { name } }, options);
  const storage = lookup.kind === 'found' ? lookup.cluster.storage : lookup.forRevocations;
  if (cluster === undefined || storage === undefined) return { kind: 'done', requeueAfterMs: cluster && SWEEP_PERIOD_MS };
  const hasMore = await sweepUsers(cluster, {
    client: options.client,
    storage,
    cachedUsers: (of) => users.get(of)?.list(),
    failed,
    onOrphan: (user) => {
      const message = `user ${user.name} has no OpenLakeUser and is locked out: 'openlake user ${user.name} --delete' deletes them`;
      options.record(cluster, { type: 'Warning', reason: 'UserLockedOut', message });
    },
  });
  return { kind: 'done', requeueAfterMs: hasMore ? 0 : SWEEP_PERIOD_MS };
}

/** The Secrets that hold keys, by the status of these users. */
function secretsOf(users: readonly RawUser[]): readonly { readonly namespace: string; readonly name: string }[] {
  return users.flatMap((user) => {
    const { secretName } = (user as { readonly status?: UserStatus }).status ?? {};
    const isUsed = secretName !== undefined && readyOf(user)?.reason !== 'NamespaceNotAllowed';
    // Not the one in the status, which differs while the wanted one is taken.
    return isUsed ? [{ namespace: user.metadata?.namespace ?? '', name: user.spec.secretName ?? user.metadata?.name ?? secretName }] : [];
  });
}

/** Sorts resources by creation time. Deleted ones come last, so that they leave their bucket to a resource that still declares it. */
function rankOf({ metadata }: KubernetesObject): string {
  return `${metadata?.deletionTimestamp === undefined ? 0 : 1} ${new Date(metadata?.creationTimestamp ?? 0).toISOString()} ${metadata?.uid}`;
}

function placeOf({ metadata }: KubernetesObject): Place {
  return { namespace: metadata?.namespace ?? '', name: metadata?.name ?? '' };
}

function isLive(object: KubernetesObject | undefined): boolean {
  return object !== undefined && object.metadata?.deletionTimestamp === undefined;
}

/** Whether only the status of a linked bucket changed. Its numbers differ in every pass, so each would cause the next. */
function isLinkReport({ before, after }: Change<RawBucket>): boolean {
  const restOf = (bucket: RawBucket | undefined): string => {
    const { uid, annotations, deletionTimestamp } = bucket?.metadata ?? {};
    return hashOf([bucket?.spec, uid, annotations, deletionTimestamp]);
  };
  return (after?.spec.remote ?? after?.status?.remote) !== undefined && restOf(before) === restOf(after);
}

/** Whether a change affects users: the bucket's spec, its readiness, or its existence. */
function affectsUsers({ before, after }: Change<RawBucket>): boolean {
  const digestOf = (bucket: RawBucket | undefined): string => hashOf([bucket?.spec, bucket && readyOf(bucket)?.status]);
  return digestOf(before) !== digestOf(after);
}

function readyOf(object: KubernetesObject): Condition | undefined {
  const { status } = object as { readonly status?: { readonly conditions?: readonly Condition[] } };
  return status?.conditions?.find(({ type }) => type === 'Ready');
}

/** A hash of the cluster's properties that affect buckets and users. */
function digest(cluster: OpenLakeCluster | undefined, caBundle: string | undefined): string {
  const { spec, status } = cluster ?? {};
  const ready = status?.conditions?.find(({ type }) => type === 'Ready')?.status;
  return hashOf([
    cluster?.metadata.uid,
    spec?.allowedNamespaces,
    spec?.network.s3Port,
    spec?.tls,
    ready,
    status?.endpoints,
    status?.config?.hash,
    caBundle,
  ]);
}
