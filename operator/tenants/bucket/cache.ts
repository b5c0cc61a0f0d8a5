/** Whether a bucket is a cache is decided at its creation. So the spec is checked before, and an existing bucket must be of its kind. */
import { AwsError, parseResponse } from '../../../node/client/aws-client.ts';
import { DESCRIBE_ENDPOINTS, NO_CACHE_SUPPORT, supportsCacheBuckets } from '../../../node/client/cache-support.ts';
import type { StorageClient } from '../storage-client.ts';

/** Throws AwsError with status 501, which is reported as NodesTooOld. */
export async function requireCacheSupport(storage: StorageClient): Promise<void> {
  const description = await storage.s3(DESCRIBE_ENDPOINTS);
  if (!supportsCacheBuckets(description)) throw new AwsError({ status: 501, code: 'NotImplemented', message: NO_CACHE_SUPPORT });
}

/** Undefined if a bucket policy denies even the root user this read. */
export async function isCacheBucket(storage: StorageClient, bucket: string): Promise<boolean | undefined> {
  try {
    // An older release ignores the parameter, and lists the bucket.
    return parseResponse(await storage.s3({ method: 'GET', path: `/${bucket}`, query: 'cache' })).name === 'CacheConfiguration';
  } catch (error) {
    if (!(error instanceof AwsError)) throw error;
    if (error.code === 'NoSuchConfiguration' || error.status === 501) return false;
    if (error.code === 'AccessDenied') return undefined;
    throw error;
  }
}
