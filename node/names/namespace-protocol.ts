/** The tags and query parameters by which the operator and the nodes identify what belongs to a Kubernetes namespace. */

/** The tag of a user whom an OpenLakeUser made. Its value is the namespace. */
export const NAMESPACE_TAG = 'openlake.dev/namespace';
/** The names of the inline policies that the operator writes begin with this. */
export const RESOURCE_POLICY_PREFIX = 'openlake.';
/** Grants the buckets of `spec.buckets`. */
export const BUCKETS_POLICY: string = `${RESOURCE_POLICY_PREFIX}buckets`;
/** Denies everything. */
export const LOCKOUT_POLICY: string = `${RESOURCE_POLICY_PREFIX}closed`;

/** Query parameter: the root user makes this request on behalf of the namespace that it names. */
export const ON_BEHALF_OF = 'x-openlake-namespace';
/** Query parameter that marks a change as the operator's: the settings that the resource has applied before, separated by dots. */
export const APPLIED_SETTINGS = 'x-openlake-applied';
/** Query parameter of PutBucketPolicy: a deleted principal stays valid if the bucket's current policy names it. */
export const KEEP_DELETED_PRINCIPALS = 'x-openlake-keep-deleted-principals';
/** Query parameter of PutBucketNamespace: the body has the settings that a resource manages, and the namespace stays. */
export const MANAGED_SETTINGS = 'x-openlake-managed';

/** The bucket, and all objects in it. */
export function bucketArns(bucket: string): readonly string[] {
  return [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`];
}

/** Whether the document of a BUCKETS_POLICY grants any permission on the bucket. */
export function namesBucket(policy: string, bucket: string): boolean {
  return bucketArns(bucket).some((arn) => policy.includes(JSON.stringify(arn)));
}
