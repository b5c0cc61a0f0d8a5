/** The other documents in a cluster's file: the buckets that `up` creates, and a note for each document that it skips. */
import { check, type Problem } from '../../../node/config/check.ts';
import { BUCKET_KIND, BucketSchema, type BucketSpec } from '../../api/bucket.ts';
import { checkBucketRules } from '../../api/bucket-rules.ts';
import { KIND } from '../../api/cluster.ts';
import { USER_KIND, UserSchema, type UserSpec } from '../../api/user.ts';
import { LocalError } from '../local-error.ts';
import { describeDocument, describeProblems, fieldsOf, type ResourceSource } from './read-resource.ts';
import type { YamlDocument } from './yaml-documents.ts';

type Resource<Spec> = { readonly metadata: { readonly name: string }; readonly spec: Spec };
export type LocalBucket = Resource<BucketSpec>;

export type OtherDocuments = {
  readonly buckets: readonly LocalBucket[];
  /** Validated, but only the operator creates them. */
  readonly users: readonly Resource<UserSpec>[];
  readonly notes: readonly string[];
};

/** Throws LocalError for the first bucket or user that is not valid. */
export function readOtherDocuments(source: ResourceSource | undefined): OtherDocuments {
  const buckets = new Map<string, LocalBucket>();
  const users: Resource<UserSpec>[] = [];
  const notes: string[] = [];
  for (const document of source?.others ?? []) {
    const { kind } = fieldsOf(document.value);
    const skip = (reason: string): number => notes.push(`${describeDocument(document)} is skipped: ${reason}`);
    const refuse = (problems: readonly Problem[]): void => {
      if (problems.length > 0) throw new LocalError(describeProblems(`${source?.name}, ${describeDocument(document)}`, problems));
    };
    if (kind !== BUCKET_KIND && kind !== USER_KIND) {
      skip(`its kind is none of ${KIND}, ${BUCKET_KIND} and ${USER_KIND}`);
      continue;
    }
    const { metadata } = fieldsOf(document.value);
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
      refuse(buckets.has(name) ? [{ path: 'the bucket name', value: name, expected: 'one that no earlier document has' }] : []);
      buckets.set(name, bucket);
    }
  }
  return { buckets: [...buckets.values()], users, notes };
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
