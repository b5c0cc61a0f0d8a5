/**
 * Creates or adopts the bucket of a resource.
 *
 * The namespace that owns a bucket is stored in a setting that only the root user can write (node/s3, bucket-namespace). An existing bucket
 * without an owner can be adopted only from the cluster's namespace, whose users have the root credentials anyway. Whether a bucket is a
 * cache is decided at its creation, so the spec is checked before, and an existing bucket must be of its kind.
 */
import { listMembers, parseResponse } from '../../../node/client/aws-client.ts';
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

/** `namespace` is undefined for a bucket that was not created by a resource. */
type Owner = { readonly namespace: string | undefined };

/** Undefined if the bucket does not exist. */
export async function findOwner(storage: StorageClient, name: string): Promise<Owner | undefined> {
  const document = await unless([hasCode('NoSuchBucket')], readSetting(storage, name, 'namespace'));
  return document === undefined ? undefined : { namespace: parseResponse(document).texts('Name')[0] };
}

/** Returns why the resource cannot have its bucket, if so. */
export async function claimBucket(pass: BucketPass): Promise<Finding | undefined> {
  const { bucket, name, storage, isHome, rival } = pass;
  if (rival !== undefined) return no('NameTaken', `bucket ${name} is already managed by OpenLakeBucket ${rival}`);
  const owner = await findOwner(storage, name);
  if (owner === undefined) return checkCreation(pass) ?? (await createOwnBucket(pass));
  if (owner.namespace === bucket.namespace) return await checkKind(pass, owner);
  if (owner.namespace !== undefined) return notOwned(pass);
  if (isHome) return await adoptBucket(pass);
  // A bucket without an owner may come from an interrupted attempt. Nodes finish that, and refuse any other.
  return checkCreation(pass) === undefined ? await createOwnBucket(pass) : notOwned(pass);
}

async function createOwnBucket(pass: BucketPass): Promise<Finding | undefined> {
  const { bucket, name, storage } = pass;
  await revokeBucket(storage, { name, namespace: bucket.namespace });
  const isCreated = await createBucket(pass);
  if (!isCreated) return notOwned(pass);
  pass.record({ type: 'Normal', reason: 'BucketCreated', message: `created the bucket ${name}` });
  return undefined;
}

async function adoptBucket(pass: BucketPass): Promise<Finding | undefined> {
  const mismatch = await checkKind(pass, { namespace: undefined });
  if (mismatch === undefined) await writeOwner(pass, { Create: false });
  return mismatch;
}

/** Returns why the existing bucket is not, or may not be, of the spec's kind: a cache or durable. */
async function checkKind(pass: BucketPass, owner: Owner): Promise<Finding | undefined> {
  const isCache = await isCacheBucket(pass);
  const wantsCache = pass.bucket.spec.cache !== undefined;
  if (isCache === !wantsCache) return nameTaken(pass, `is ${isCache ? 'a' : 'not a'} cache bucket, which cannot be changed: ${ADVICE}`);
  if (isCache !== undefined || wantsCache) return undefined;
  // A denied read must not let a cache pass for durable. Creating a bucket of the namespace again compares the kinds too.
  const isDurable = owner.namespace !== undefined && (await createBucket(pass));
  if (isDurable) return undefined;
  return nameTaken(pass, `may be a cache bucket, which its policy hides: allow s3:GetBucketCacheConfiguration, or ${ADVICE}`);
}

function notOwned(pass: BucketPass): Finding {
  const { namespace } = pass.bucket;
  const command = `openlake bucket ${pass.name} --namespace ${namespace}`;
  return nameTaken(pass, `does not belong to the namespace ${namespace}: ${ADVICE}, or ask an administrator to run '${command}'`);
}

const nameTaken = ({ name }: BucketPass, how: string): Finding => no('NameTaken', `bucket ${name} already exists and ${how}`);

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
  const created = writeOwner(pass, { Create: true, CacheMaxBytes: limits?.['MaxBytes'], CacheMaxAgeSeconds: limits?.['MaxAgeSeconds'] });
  return (await unless([hasCode('BucketAlreadyOwnedByYou')], created)) !== undefined;
}

function writeOwner({ storage, name, bucket }: BucketPass, elements: XmlContent): Promise<string> {
  const body = renderElement('BucketNamespace', { Name: bucket.namespace, ...elements });
  return storage.s3({ method: 'PUT', path: `/${name}`, query: 'namespace', body });
}

/** Undefined if a bucket policy denies this read. */
async function isCacheBucket(pass: BucketPass): Promise<boolean | undefined> {
  const document = await readIfAllowed(pass, 'cache');
  return document === undefined ? undefined : document !== '';
}
