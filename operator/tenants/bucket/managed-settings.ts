/** Tells the nodes which settings the next pass would revert, so that they refuse to change those. */
import { AwsError } from '../../../node/client/aws-client.ts';
import { manageRequest, releaseRequest } from '../../../node/client/managed-settings.ts';
import { unless } from '../../kube/errors.ts';
import type { Bucket } from '../members.ts';
import type { StorageClient } from '../storage-client.ts';
import { type BucketPass, clientOf } from './bucket-pass.ts';

/** A record that cannot be written expires. */
const isRefusal = (error: unknown): boolean => error instanceof AwsError;

/** `fields`: those that are applied, or will be once an administrator lifts a restriction. */
export async function recordManaged(pass: BucketPass, fields: readonly string[]): Promise<void> {
  const { bucket, name, isHome: isAdministrator } = pass;
  const { spec } = bucket;
  if (pass.cluster === undefined) return;
  const declared = fields.filter((field) => field in spec);
  // A link without `guard` accepts either value.
  if (declared.includes('remote') && spec.remote?.guard !== undefined) declared.push('remote.guard');
  const removable = [...fields.filter((field) => field !== 'versioning'), ...(spec.cache === undefined ? ['objectLock', 'remote'] : [])];
  const omitted = spec.omittedSettings === 'Remove' ? removable.filter((field) => !(field in spec)) : [];
  await unless([isRefusal], clientOf(pass).s3(manageRequest(name, { ...bucket, isAdministrator, declared, omitted })));
}

/** For a resource that no longer gets passes. */
export async function releaseManaged(storage: StorageClient, bucket: Pick<Bucket, 'namespace' | 'name' | 'storedName'>): Promise<void> {
  await unless([isRefusal], storage.s3(releaseRequest(bucket.storedName, bucket)));
}
