/** The namespace that owns a bucket. It is stored in a bucket setting that only the root user can write (node/s3, bucket-namespace). */
import { AwsError, parseResponse } from '../../../node/client/aws-client.ts';
import type { StorageClient } from '../storage-client.ts';
import { xmlElement } from './xml.ts';

export type BucketOwner =
  | { readonly kind: 'absent' }
  /** `namespace` is undefined for a bucket that was not created by a resource. */
  | { readonly kind: 'present'; readonly namespace: string | undefined };

export async function findOwner(storage: StorageClient, bucket: string): Promise<BucketOwner> {
  try {
    const [namespace] = parseResponse(await storage.s3({ method: 'GET', path: `/${bucket}`, query: 'namespace' })).texts('Name');
    return { kind: 'present', namespace };
  } catch (error) {
    if (!(error instanceof AwsError)) throw error;
    if (error.code === 'NoSuchBucket') return { kind: 'absent' };
    if (error.code === 'NoSuchConfiguration') return { kind: 'present', namespace: undefined };
    throw error;
  }
}

/** Creates a bucket that the namespace owns. Returns false if the bucket already exists. */
export async function createBucket(
  storage: StorageClient,
  bucket: { readonly name: string; readonly namespace: string },
): Promise<boolean> {
  try {
    await writeOwner(storage, bucket, true);
    return true;
  } catch (error) {
    if (error instanceof AwsError && error.code === 'BucketAlreadyOwnedByYou') return false;
    throw error;
  }
}

/** Assigns an existing bucket to the namespace. */
export async function adoptBucket(storage: StorageClient, bucket: { readonly name: string; readonly namespace: string }): Promise<void> {
  await writeOwner(storage, bucket, false);
}

async function writeOwner(
  storage: StorageClient,
  bucket: { readonly name: string; readonly namespace: string },
  isNew: boolean,
): Promise<void> {
  const body = xmlElement('BucketNamespace', { Name: bucket.namespace, Create: isNew });
  await storage.s3({ method: 'PUT', path: `/${bucket.name}`, query: 'namespace', body });
}
