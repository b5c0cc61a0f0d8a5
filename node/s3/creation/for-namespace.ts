/** Creates a bucket that belongs to a Kubernetes namespace. */
import type { RawCache } from '../../engine/addon.ts';
import type { PendingCreation } from '../../engine/creations.ts';
import type { Primitives } from '../../engine/primitives.ts';
import { S3Error } from '../errors.ts';
import { NAMESPACE_SETTING } from '../namespace/setting-authors.ts';
import { requireSameKind } from '../settings/cache.ts';
import { afterCreation, checkBucketName, makeBucket } from './make-bucket.ts';

type Request = { readonly bucket: string; readonly namespace: string; readonly cache: RawCache | undefined };

/** Also succeeds if the namespace has the bucket already. */
export async function createForNamespace({ bucket, namespace, cache }: Request, primitives: Primitives): Promise<void> {
  checkBucketName(bucket);
  const write = (pending: PendingCreation): Promise<boolean> => primitives.addCreationSetting(pending, NAMESPACE_SETTING, namespace);
  const creation = { name: bucket, creator: `namespace ${namespace}`, cache, settings: { asked: NAMESPACE_SETTING, write } };
  const result = await makeBucket(creation, primitives);
  // Even a new bucket may have been assigned by an administrator meanwhile.
  const reading = primitives.readBucketSettings(bucket, NAMESPACE_SETTING);
  const owner = await (result === 'exists' ? reading : afterCreation(() => reading));
  if (owner?.text !== namespace)
    throw new S3Error('BucketAlreadyOwnedByYou', 'The bucket exists, and belongs to another namespace or to none.');
  if (result === 'exists') await requireSameKind(bucket, primitives, cache);
}
