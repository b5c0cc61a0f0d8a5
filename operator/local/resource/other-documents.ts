/** The other documents in a cluster's file: the buckets that `up` creates, the Secrets of remotes, and a note for each that it skips. */
import { check, type Problem } from '../../../node/config/check.ts';
import { BUCKET_KIND, BucketSchema, type BucketSpec } from '../../api/bucket.ts';
import { checkBucketRules, linkOf } from '../../api/bucket-rules.ts';
import { KIND, type OpenLakeCluster } from '../../api/cluster.ts';
import { secretsOfRemotes } from '../../api/remotes.ts';
import { USER_KIND, UserSchema, type UserSpec } from '../../api/user.ts';
import type { ObservedSecret } from '../../plan/snapshot.ts';
import { LocalError } from '../local-error.ts';
import { describeDocument, describeProblems, fieldsOf, type ResourceSource, readResource } from './read-resource.ts';
import { readSecretDocument } from './secret-document.ts';
import type { YamlDocument } from './yaml-documents.ts';

type Resource<Spec> = { readonly metadata: { readonly name: string }; readonly spec: Spec };
export type LocalBucket = Resource<BucketSpec>;

/** The namespace that the buckets belong to, as that of a resource which names none. */
export const BUCKET_NAMESPACE = 'default';

export type OtherDocuments = {
  readonly buckets: readonly LocalBucket[];
  /** Validated, but only the operator creates them. */
  readonly users: readonly Resource<UserSpec>[];
  readonly secrets: readonly ObservedSecret[];
  readonly notes: readonly string[];
};

/** Throws LocalError for the first bucket, user or Secret that is not valid. */
export function readOtherDocuments(source: ResourceSource | undefined): OtherDocuments {
  const buckets = new Map<string, LocalBucket>();
  const users: Resource<UserSpec>[] = [];
  const secrets: ObservedSecret[] = [];
  const notes: string[] = [];
  for (const document of source?.others ?? []) {
    const { kind, metadata } = fieldsOf(document.value);
    const skip = (reason: string): number => notes.push(`${describeDocument(document)} is skipped: ${reason}`);
    const refuse = (problems: readonly Problem[]): void => {
      if (problems.length > 0) throw new LocalError(describeProblems(`${source?.name}, ${describeDocument(document)}`, problems));
    };
    if (kind === 'Secret' && source !== undefined) {
      const name = secretsOfRemotes(readResource(source).spec.remotes).find((used) => used === fieldsOf(metadata)['name']);
      if (name === undefined) skip('no entry of spec.remotes refers to it');
      else {
        const { secret, problems } = readSecretDocument(name, document.value);
        refuse([...problems, ...(secrets.some((other) => other.name === name) ? [repeated('metadata.name', name)] : [])]);
        secrets.push(secret);
      }
      continue;
    }
    if (kind !== BUCKET_KIND && kind !== USER_KIND) {
      skip(`its kind is none of ${KIND}, ${BUCKET_KIND}, ${USER_KIND} and Secret`);
      continue;
    }
    const named = { ...fieldsOf(document.value), metadata: { name: fieldsOf(metadata)['name'] } };
    const { value, problems } = check(kind === BUCKET_KIND ? BucketSchema : UserSchema, named);
    refuse(problems);
    const other = otherCluster(document, { reference: (value as LocalBucket).spec.clusterRef, cluster: source?.document });
    if (other !== undefined) skip(`its clusterRef names ${other}, which is not the cluster of this file`);
    else if (kind === USER_KIND) {
      users.push(value as Resource<UserSpec>);
      skip("on a local cluster, 'openlake user' creates users");
    } else {
      const bucket = value as LocalBucket;
      const name = bucket.spec.bucketName ?? bucket.metadata.name;
      refuse(checkBucketRules(bucket.metadata.name, bucket.spec));
      refuse(buckets.has(name) ? [repeated('the bucket name', name)] : []);
      refuse(source === undefined ? [] : checkRemoteName(bucket, source));
      buckets.set(name, bucket);
    }
  }
  return { buckets: [...buckets.values()], users, secrets, notes };
}

/** The resource with these of its other documents, as one document for a supervisor. */
export function joinDocuments({ document }: ResourceSource, { buckets, secrets }: Pick<OtherDocuments, 'buckets' | 'secrets'>): unknown {
  const others = [...buckets, ...secrets.map(({ name, data }) => ({ kind: 'Secret', metadata: { name }, stringData: data }))];
  return others.length === 0 ? document : { kind: 'List', items: [document, ...others] };
}

/** The resource with an `allow` rule for each link in its file, whose author is the administrator. */
export function allowLinks(cluster: OpenLakeCluster, buckets: readonly LocalBucket[]): OpenLakeCluster {
  const links = buckets.flatMap(({ spec }) => (spec.remote === undefined ? [] : [linkOf(spec.remote)]));
  const remotes = cluster.spec.remotes?.map((remote) => {
    const own = links.filter((link) => link.remote === remote.name);
    const rules = own.map(({ bucket, prefix }) => ({ namespace: BUCKET_NAMESPACE, bucket, ...(prefix ? { prefix } : { allKeys: true }) }));
    return own.length === 0 ? remote : { ...remote, allow: [...(remote.allow ?? []), ...rules] };
  });
  return remotes === undefined ? cluster : { ...cluster, spec: { ...cluster.spec, remotes } };
}

function checkRemoteName({ spec: { remote } }: LocalBucket, source: ResourceSource): readonly Problem[] {
  if (remote === undefined) return [];
  const names = (readResource(source).spec.remotes ?? []).map(({ name }) => name);
  const expected = `the name of an entry of the cluster's spec.remotes (${names.join(', ') || 'it has none'})`;
  return names.includes(remote.name) ? [] : [{ path: 'spec.remote.name', value: remote.name, expected }];
}

function repeated(path: string, value: string): Problem {
  return { path, value, expected: 'one that no earlier document has' };
}

/** The cluster that a resource references, if it is a different one. An omitted namespace matches any. */
function otherCluster(
  { value }: YamlDocument,
  { reference, cluster }: { readonly reference: BucketSpec['clusterRef']; readonly cluster: unknown },
): string | undefined {
  const { name, namespace } = fieldsOf(fieldsOf(cluster)['metadata']);
  const wanted = reference.namespace ?? fieldsOf(fieldsOf(value)['metadata'])['namespace'];
  if (typeof wanted === 'string' && typeof namespace === 'string' && wanted !== namespace) return `${wanted}/${reference.name}`;
  return reference.name === name ? undefined : reference.name;
}
