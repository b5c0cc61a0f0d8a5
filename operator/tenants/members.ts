/** The buckets and users of a cluster as a pass sees them, and its outcome for each. Pure. */
import type { KubernetesObject } from '@kubernetes/client-node';
import { check, describeProblem, type Problem } from '../../node/config/check.ts';
import { specAsWritten } from '../api/applied-nulls.ts';
import { BucketSchema, type BucketSpec, type BucketStatus } from '../api/bucket.ts';
import { GROUP } from '../api/cluster.ts';
import type { ConditionType, Reason } from '../api/reasons.ts';
import type { Condition } from '../api/status.ts';
import { splitUnknown } from '../api/unknown-fields.ts';
import { UserSchema, type UserSpec, type UserStatus } from '../api/user.ts';
import { type Resource, resources } from '../kube/resources.ts';
import type { Finding } from '../plan/conditions.ts';
import { userNameOf } from './user/user-name.ts';

type Common = {
  readonly resource: Resource;
  /** The resource without spec and status. */
  readonly about: KubernetesObject;
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly generation: number;
  /** Unique among buckets and users. */
  readonly key: string;
  /** Of its cluster, as `namespace/name`. */
  readonly clusterKey: string;
  /** Of its bucket or IAM user. */
  readonly storedName: string;
  readonly finalizer: string;
  readonly hasFinalizer: boolean;
  readonly isDeleted: boolean;
  /** What is wrong with the spec; empty if nothing is. */
  readonly problems: string;
  /** The unknown fields that `spec` is without. Each refuses only the part that it was in. */
  readonly unknown?: readonly Problem[];
};
export type Bucket = Common & { readonly kind: 'bucket'; readonly spec: BucketSpec; readonly status: BucketStatus };
export type User = Common & { readonly kind: 'user'; readonly spec: UserSpec; readonly status: UserStatus };
export type Member = Bucket | User;

export type Outcome<Status = BucketStatus | UserStatus> = {
  /** The condition Ready: whether the spec is applied. */
  readonly ready: Finding;
  /** Whether an administrator must intervene. */
  readonly isStalled?: boolean | undefined;
  /** The reason of Stalled, if it is not that of Ready. */
  readonly stalledFor?: Reason | undefined;
  /** Without one, the previous fields stay. */
  readonly status?: { readonly [Field in keyof Status]?: Status[Field] | undefined };
  /** Sooner than the next regular pass. */
  readonly requeueAfterMs?: number | undefined;
};

/** Every pass reads all resources of its cluster, so each version is validated only once. */
const known = new WeakMap<KubernetesObject, Member>();

export function readMember(kind: Member['kind'], raw: KubernetesObject): Member {
  const member = known.get(raw) ?? parseMember(kind, raw);
  known.set(raw, member);
  return member;
}

function parseMember(kind: Member['kind'], raw: KubernetesObject): Member {
  const { metadata = {}, spec: written, status = {} } = raw as KubernetesObject & Pick<Member, 'spec'> & { readonly status?: object };
  const { namespace = '', name = '', uid = '', generation = 0, finalizers = [] } = metadata;
  const resource = resources[`${kind}s`];
  const finalizer = `${GROUP}/${kind}`;
  const about = { apiVersion: resource.apiVersion, kind: resource.kind, metadata };
  const schema = kind === 'bucket' ? BucketSchema : UserSchema;
  const split = splitUnknown(schema.properties.spec, specAsWritten(schema.properties.spec, raw), 'spec');
  const { value, problems } = check(schema, { ...about, metadata: { name }, spec: split.known });
  const { spec } = value as Bucket;
  return {
    kind,
    spec,
    status,
    resource,
    about,
    namespace,
    name,
    uid,
    generation,
    key: keyOf(kind, { namespace, name }),
    clusterKey: `${written.clusterRef.namespace ?? namespace}/${written.clusterRef.name}`,
    storedName: kind === 'bucket' ? bucketNameOf({ name, spec }) : userNameOf({ namespace, name }),
    finalizer,
    hasFinalizer: finalizers.includes(finalizer),
    isDeleted: metadata.deletionTimestamp !== undefined,
    problems: problems.map(describeProblem).join('; '),
    unknown: split.unknown,
  } as Member;
}

export function keyOf(kind: Member['kind'], { namespace, name }: Pick<Member, 'namespace' | 'name'>): string {
  return `${resources[`${kind}s`].plural}/${namespace}/${name}`;
}

export function bucketNameOf({ name, spec }: Pick<Bucket, 'name' | 'spec'>): string {
  return spec.bucketName ?? name;
}

export function conditionOf(status: Pick<UserStatus, 'conditions'> | undefined, type: ConditionType): Condition | undefined {
  return status?.conditions?.find((one) => one.type === type);
}

/** By the key of a resource, the one that manages its bucket: the oldest. Deleted ones come last, to leave it to one that still declares it. */
export function managersOf(members: readonly Member[]): ReadonlyMap<string, Bucket> {
  const createdMs = ({ about }: Bucket): number => new Date(about.metadata?.creationTimestamp ?? 0).getTime();
  const ranked = members
    .filter((member) => member.kind === 'bucket')
    .toSorted((a, b) => Number(a.isDeleted) - Number(b.isDeleted) || createdMs(a) - createdMs(b) || a.uid.localeCompare(b.uid));
  const claims = Map.groupBy(ranked, ({ namespace, storedName }) => `${namespace}/${storedName}`);
  return new Map([...claims.values()].flatMap((rivals) => rivals.map((bucket) => [bucket.key, rivals[0] ?? bucket] as const)));
}
