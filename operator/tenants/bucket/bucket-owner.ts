/** The namespace that owns a bucket. It is stored in a bucket setting that only the root user can write (node/s3, bucket-namespace). */
import { AwsError, parseResponse } from '../../../node/client/aws-client.ts';
import { APPLIED_SETTINGS, ON_BEHALF_OF } from '../../../node/names/namespace-protocol.ts';
import { renderElement, type XmlContent } from '../../../node/xml/writer.ts';
import type { BucketSpec } from '../../api/bucket.ts';
import type { StorageClient } from '../storage-client.ts';
import { requireCacheSupport } from './cache.ts';
import { cacheLimits } from './wanted-settings.ts';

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
  cache: BucketSpec['cache'],
): Promise<boolean> {
  if (cache !== undefined) await requireCacheSupport(storage);
  const limits = cache && cacheLimits(cache);
  try {
    await writeOwner(storage, bucket, { Create: true, CacheMaxBytes: limits?.MaxBytes, CacheMaxAgeSeconds: limits?.MaxAgeSeconds });
    return true;
  } catch (error) {
    if (error instanceof AwsError && error.code === 'BucketAlreadyOwnedByYou') return false;
    throw error;
  }
}

/** Assigns an existing bucket to the namespace. */
export async function adoptBucket(storage: StorageClient, bucket: { readonly name: string; readonly namespace: string }): Promise<void> {
  await writeOwner(storage, bucket, { Create: false });
}

async function writeOwner(
  storage: StorageClient,
  bucket: { readonly name: string; readonly namespace: string },
  elements: XmlContent,
): Promise<void> {
  const body = renderElement('BucketNamespace', { Name: bucket.namespace, ...elements });
  await storage.s3({ method: 'PUT', path: `/${bucket.name}`, query: 'namespace', body });
}

/**
 * Requests for other namespaces name the namespace that they act for, and nodes reject those that would lift an administrator's restriction
 * (node/s3/namespace/protected-settings.ts). All changes of settings are marked as the operator's, or nodes would refuse them as drift.
 */
export function onBehalfOf(
  storage: StorageClient,
  { namespace, isHome, applied: fields }: { readonly namespace: string; readonly isHome: boolean; readonly applied: readonly string[] },
): StorageClient {
  const applied = fields.map((field) => (field === 'objectLock' ? 'object-lock' : field)).filter((setting) => /^[-a-z]+$/.test(setting));
  const parameters = [...(isHome ? [] : [`${ON_BEHALF_OF}=${namespace}`]), `${APPLIED_SETTINGS}=${applied.join('.')}`];
  const s3: StorageClient['s3'] = ({ query, ...request }) =>
    storage.s3(isHome && query === undefined ? request : { ...request, query: [query ?? [], parameters].flat().join('&') });
  return { ...storage, s3 };
}
