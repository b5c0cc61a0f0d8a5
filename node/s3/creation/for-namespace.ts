/** Creates a bucket that belongs to a Kubernetes namespace. */
import type { RawCache } from '../../engine/addon.ts';
import type { Primitives } from '../../engine/primitives.ts';
import { CREATOR_SETTING } from '../access/access-log-bucket.ts';
import { S3Error } from '../errors.ts';
import { NAMESPACE_SETTING } from '../namespace/setting-authors.ts';
import type { S3Service } from '../service.ts';
import { requireSameKind } from '../settings/cache.ts';
import { writeIfUnchanged } from '../settings/setting.ts';
import { checkBucketName, makeBucket } from './make-bucket.ts';

type Request = { readonly bucket: string; readonly namespace: string; readonly cache: RawCache | undefined };

const creatorOf = ({ namespace }: Request): string => `namespace ${namespace}`;

/** Also succeeds if the namespace has the bucket already. */
export async function createForNamespace(request: Request, service: S3Service): Promise<void> {
  const [{ bucket, cache }, { primitives }] = [request, service];
  checkBucketName(bucket);
  const settings = { asked: NAMESPACE_SETTING, write: () => assign(request, primitives) };
  if ((await makeBucket({ name: bucket, creator: creatorOf(request), cache, settings }, service)) !== 'exists') return;
  await requireOwner(request, primitives);
  await requireSameKind(bucket, primitives, cache);
}

async function assign(request: Request, primitives: Primitives): Promise<void> {
  const { bucket, namespace } = request;
  // An administrator may have assigned the bucket meanwhile.
  const isWritten = await writeIfUnchanged(bucket, primitives, { setting: NAMESPACE_SETTING, found: undefined, text: namespace });
  // A write addresses a bucket by its name, which may be another bucket's by now.
  if (isWritten && (await primitives.readBucketSettings(bucket, CREATOR_SETTING))?.text !== creatorOf(request)) {
    const found = await primitives.readBucketSettings(bucket, NAMESPACE_SETTING);
    if (found?.text === namespace) await writeIfUnchanged(bucket, primitives, { setting: NAMESPACE_SETTING, found, text: undefined });
  }
  await requireOwner(request, primitives);
}

async function requireOwner({ bucket, namespace }: Request, primitives: Primitives): Promise<void> {
  if ((await primitives.readBucketSettings(bucket, NAMESPACE_SETTING))?.text !== namespace)
    throw new S3Error('BucketAlreadyOwnedByYou', 'The bucket exists, and belongs to another namespace or to none.');
}
