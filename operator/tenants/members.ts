/** The buckets and users of a cluster, and the access that they ask for. Pure. */
import type { KubernetesObject } from '@kubernetes/client-node';
import { check, describeProblem } from '../../node/config/check.ts';
import { BucketSchema, type BucketSpec, type BucketStatus } from '../api/bucket.ts';
import { GROUP } from '../api/cluster.ts';
import { UserSchema, type UserSpec, type UserStatus } from '../api/user.ts';
import { type Resource, resources } from '../kube/resources.ts';
import type { Wanted, WantedBucket, WantedUser } from './access/state.ts';
import { bucketNameOf } from './bucket/bucket.ts';
import type { NamespaceState } from './namespaces.ts';
import { policyText } from './policy-text.ts';
import type { Reported, TenantStatus } from './report-outcome.ts';
import type { Tenant } from './tenant.ts';
import { userNameOf } from './user/user-name.ts';

type Spec = Pick<UserSpec, 'clusterRef'>;

export type Member<Of = Spec, Status = TenantStatus> = Tenant<Of, Status> &
  Reported<Status> & {
    readonly resource: Resource;
    /** Unique among buckets and users. */
    readonly key: string;
    /** Of its cluster, as `namespace/name`. */
    readonly clusterKey: string;
    readonly finalizer: string;
    readonly isDeleted: boolean;
    readonly createdMs: number;
    /** What is wrong with the spec; empty if nothing is. */
    readonly problems: string;
  };
export type Bucket = Member<BucketSpec, BucketStatus>;
export type User = Member<UserSpec, UserStatus>;
export type Members = { readonly buckets: readonly Bucket[]; readonly users: readonly User[] };

export const readBucket = reader<BucketSpec, BucketStatus>(resources.buckets, BucketSchema, `${GROUP}/bucket`);
export const readUser = reader<UserSpec, UserStatus>(resources.users, UserSchema, `${GROUP}/user`);

/** Every pass reads all resources of its cluster, so each version is validated only once. */
function reader<Of extends Spec, Status>(
  resource: Resource,
  schema: object,
  finalizer: string,
): (raw: KubernetesObject) => Member<Of, Status> {
  const known = new WeakMap<object, Member<Of, Status>>();
  const { apiVersion, kind } = resource;
  return (raw) => {
    const found = known.get(raw);
    if (found !== undefined) return found;
    const { spec, status = {} as Status } = raw as { readonly spec: Of; readonly status?: Status };
    const { namespace = '', name = '', uid = '', resourceVersion = '', finalizers = [], generation = 0, ...times } = raw.metadata ?? {};
    const { value, problems } = check(schema, { apiVersion, kind, metadata: { name }, spec });
    const member = {
      namespace,
      name,
      uid,
      resourceVersion,
      finalizers,
      generation,
      status,
      resource,
      finalizer,
      spec: (value as { readonly spec: Of }).spec,
      about: { apiVersion, kind, metadata: { namespace, name, uid } },
      key: `${resource.plural}/${namespace}/${name}`,
      clusterKey: `${spec.clusterRef.namespace ?? namespace}/${spec.clusterRef.name}`,
      isDeleted: times.deletionTimestamp !== undefined,
      createdMs: new Date(times.creationTimestamp ?? 0).getTime(),
      problems: problems.map(describeProblem).join('; '),
    };
    known.set(raw, member);
    return member;
  };
}

export const reasonOf = ({ status }: Member): string | undefined => status.conditions?.find(({ type }) => type === 'Ready')?.reason;
export const claimOf = (bucket: Tenant<BucketSpec, unknown>): string => `${bucket.namespace}/${bucketNameOf(bucket)}`;

/** By claim, the resource that manages the bucket: the oldest. Deleted ones come last, to leave it to one that still declares it. */
export function managersOf(buckets: readonly Bucket[]): ReadonlyMap<string, Bucket> {
  const ranked = buckets.toSorted(
    (a, b) => Number(a.isDeleted) - Number(b.isDeleted) || a.createdMs - b.createdMs || a.uid.localeCompare(b.uid),
  );
  return new Map(ranked.toReversed().map((bucket) => [claimOf(bucket), bucket]));
}

type Circumstances = {
  readonly home: string;
  readonly deniesComplianceLock: boolean;
  readonly namespaces: ReadonlyMap<string, NamespaceState>;
  /** Whether the bucket's resource has failed to claim it, or the user's lacks its finalizer. Nothing is then granted or created. */
  readonly isUnclaimed: (member: Member) => boolean;
  readonly nowMs: number;
};

export function wantedAccess({ buckets, users }: Members, from: Circumstances): Wanted {
  const { home, namespaces, isUnclaimed } = from;
  const lacks = ({ namespace }: Member): boolean => namespaces.get(namespace)?.lack !== undefined;
  // One that is being deleted counts, as it may wait for users to empty the bucket.
  const names = new Map(buckets.map((bucket) => [`${bucket.namespace}/${bucket.name}`, bucketNameOf(bucket)]));
  const wantedBucket = (bucket: Bucket): WantedBucket => {
    const { namespace, spec, status, isDeleted, problems } = bucket;
    const isLeft = isDeleted || (spec.policy === undefined && spec.omittedSettings !== 'Remove');
    return {
      name: bucketNameOf(bucket),
      namespace,
      policy: isLeft ? undefined : policyText(spec.policy),
      isOmitted: isDeleted || spec.policy === undefined,
      isPaused: lacks(bucket) || (!isLeft && (problems !== '' || isUnclaimed(bucket))),
      deniesComplianceLock: from.deniesComplianceLock && namespace !== home,
      applied: Object.keys(status.settings ?? {}),
    };
  };
  const standingOf = (user: User): WantedUser['standing'] => {
    if (user.isDeleted) return 'deleted';
    if (namespaces.get(user.namespace)?.isClosed === true) return 'closed';
    if (user.problems !== '') return 'unknown';
    return lacks(user) || isUnclaimed(user) ? 'paused' : 'active';
  };
  const wantedUser = (user: User): WantedUser => {
    const { namespace, spec, status, problems } = user;
    const { buckets: entries = [], policies = [] } = problems === '' ? spec : {};
    return {
      name: userNameOf(user),
      namespace,
      standing: standingOf(user),
      buckets: entries.flatMap(({ name, access }) =>
        [names.get(`${namespace}/${name}`) ?? []].flat().map((own) => ({ name: own, access })),
      ),
      policies: policies.map(policyText),
      expiredKey: Date.parse(status.oldKey?.until ?? '') <= from.nowMs ? status.oldKey?.accessKeyId : undefined,
    };
  };
  return { home, buckets: [...managersOf(buckets).values()].map(wantedBucket), users: users.map(wantedUser) };
}
