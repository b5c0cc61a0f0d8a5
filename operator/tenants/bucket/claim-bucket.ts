/**
 * Creates or adopts the bucket of a resource.
 *
 * The namespace that owns a bucket is stored in a setting that only the root user can write (node/s3, bucket-namespace). An existing bucket
 * without an owner can be adopted only from the cluster's namespace, whose users have the root credentials anyway. Whether a bucket is a
 * cache is decided at its creation, so the spec is checked before, and an existing bucket must be of its kind.
 */
import { AwsError, listMembers, parseResponse } from '../../../node/client/aws-client.ts';
import { DESCRIBE_ENDPOINTS, NO_CACHE_SUPPORT, supportsCacheBuckets } from '../../../node/client/cache-support.ts';
import { describeProblem } from '../../../node/config/check.ts';
import { BUCKETS_POLICY } from '../../../node/names/namespace-protocol.ts';
import { renderElement, type XmlContent } from '../../../node/xml/writer.ts';
import { checkBucketName, checkCache } from '../../api/bucket-rules.ts';
import { unless } from '../../kube/errors.ts';
import { type Finding, no } from '../../plan/conditions.ts';
import { changeUser } from '../access/requests.ts';
import { specOf } from '../find-cluster.ts';
import { hasCode, type StorageClient } from '../storage-client.ts';
import { readIfAllowed, readSetting } from './apply-settings.ts';
import type { BucketPass } from './bucket-pass.ts';
import { cacheLimits } from './wanted-settings.ts';

const ADVICE = 'set spec.bucketName to another name in a new resource';

/** Undefined if the bucket does not exist. `namespace` is undefined for one that was not created by a resource. */
export async function findOwner(storage: StorageClient, name: string): Promise<{ readonly namespace: string | undefined } | undefined> {
  const document = await unless([hasCode('NoSuchBucket')], readSetting(storage, name, 'namespace'));
  return document === undefined ? undefined : { namespace: parseResponse(document).texts('Name')[0] };
}

/** Returns why the resource cannot have its bucket, if so. */
export async function claimBucket(pass: BucketPass): Promise<Finding | undefined> {
  const { bucket, name, storage, isHome, rival } = pass;
  if (rival !== undefined) return no('NameTaken', `bucket ${name} is already managed by OpenLakeBucket ${rival}`);
  const owner = await findOwner(storage, name);
  const exists = (how: string): Finding => no('NameTaken', `bucket ${name} already exists and ${how}`);
  // A bucket without an owner may come from an interrupted attempt. Nodes finish that, and refuse any other.
  if (owner === undefined || (owner.namespace === undefined && !isHome)) {
    const obstacle = checkCreation(pass);
    if (obstacle === undefined) {
      await revokeBucket(storage, { name, namespace: bucket.namespace });
      if (await createBucket(pass)) {
        pass.record({ type: 'Normal', reason: 'BucketCreated', message: `created the bucket ${name}` });
        return undefined;
      }
    } else if (owner === undefined) return obstacle;
  } else if (owner.namespace === bucket.namespace || (owner.namespace === undefined && isHome)) {
    const [isCache, wantsCache] = [await isCacheBucket(pass), bucket.spec.cache !== undefined];
    // A denied read must not let a cache pass for durable. Creating a bucket of the namespace again compares the kinds too.
    if (isCache === undefined && !wantsCache && !(owner.namespace !== undefined && (await createBucket(pass))))
      return exists(`may be a cache bucket, which its policy hides: allow s3:GetBucketCacheConfiguration, or ${ADVICE}`);
    if (isCache === !wantsCache) return exists(`is ${isCache ? 'a' : 'not a'} cache bucket, which cannot be changed: ${ADVICE}`);
    if (owner.namespace === undefined) await writeOwner(pass, { Create: false });
    return undefined;
  }
  const command = `openlake bucket ${name} --namespace ${bucket.namespace}`;
  return exists(`does not belong to the namespace ${bucket.namespace}: ${ADVICE}, or ask an administrator to run '${command}'`);
}

/** Returns why the resource cannot create its bucket, if so. */
function checkCreation({ bucket, name, isHome, cluster }: BucketPass): Finding | undefined {
  const [badName] = checkBucketName(bucket.name, bucket.spec);
  if (badName !== undefined) return no('ResourceInvalid', `${describeProblem(badName)}: ${ADVICE}`);
  // Other settings can be corrected after the creation, but the limits of a cache are part of it.
  const problems = checkCache(bucket.spec);
  if (problems.length > 0) return no('SettingRefused', problems.map(describeProblem).join('; '));
  if (isHome || name !== specOf(cluster).service?.accessLogBucket?.split('/')[0]) return undefined;
  return no('NameTaken', `the name ${name} is reserved by the cluster: ${ADVICE}`);
}

/**
 * Users of other namespaces with permissions on an earlier bucket of this name must not gain access to the new one. The plan has revoked
 * those of the users whom it manages. This finds the rest (node/iam/operations/namespace-users.ts).
 */
export async function revokeBucket(storage: StorageClient, bucket: { readonly name: string; readonly namespace: string }): Promise<void> {
  for (const user of await listMembers(storage.iam, 'ListNamespaceUsers', { BucketName: bucket.name }))
    if (user.text('Namespace') !== bucket.namespace)
      await changeUser(storage, 'DeleteUserPolicy', { UserName: user.text('UserName') ?? '', PolicyName: BUCKETS_POLICY });
}

/** Returns false if the bucket already exists. */
async function createBucket(pass: BucketPass): Promise<boolean> {
  const limits = pass.bucket.spec.cache && cacheLimits(pass.bucket.spec.cache);
  if (limits !== undefined && !supportsCacheBuckets(await pass.storage.s3(DESCRIBE_ENDPOINTS)))
    throw new AwsError({ status: 501, code: 'NotImplemented', message: NO_CACHE_SUPPORT });
  const created = writeOwner(pass, { Create: true, CacheMaxBytes: limits?.['MaxBytes'], CacheMaxAgeSeconds: limits?.['MaxAgeSeconds'] });
  return (await unless([hasCode('BucketAlreadyOwnedByYou')], created)) !== undefined;
}

function writeOwner({ storage, name, bucket }: BucketPass, elements: XmlContent): Promise<string> {
  const body = renderElement('BucketNamespace', { Name: bucket.namespace, ...elements });
  return storage.s3({ method: 'PUT', path: `/${name}`, query: 'namespace', body });
}

/** Undefined if a bucket policy denies this read. An older release refuses the parameter, or ignores it and lists the bucket. */
async function isCacheBucket(pass: BucketPass): Promise<boolean | undefined> {
  const document = await readIfAllowed(pass, 'cache').catch((error: unknown) => {
    if (error instanceof AwsError && error.status === 501) return '';
    throw error;
  });
  return document === undefined ? undefined : parseResponse(document).name === 'CacheConfiguration';
}
