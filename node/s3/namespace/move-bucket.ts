/** Assigns an existing bucket to a namespace, or to none, and revokes all grants of the previous namespace. Idempotent. */
import { EngineError } from '../../engine/errors.ts';
import { revokeBucket } from '../../identity/namespace-users.ts';
import { escapedLines } from '../../text/lines.ts';
import { PRIVATE_LIST } from '../access/acl.ts';
import { S3Error, toS3Error } from '../errors.ts';
import type { S3Service } from '../service.ts';
import { LOGGING_SETTING } from '../settings/logging.ts';
import { changeBucketAccess } from '../settings/ownership.ts';
import { INHERITED_AUTHORS } from './protected-settings.ts';
import { AUTHORS_SETTING, NAMESPACE_SETTING, recordAuthors } from './setting-authors.ts';

export async function moveBucket(bucket: string, namespace: string | undefined, service: S3Service): Promise<void> {
  const { primitives, identities } = service;
  const previous = await readNamespace(bucket, service);
  const isLeaving = previous !== undefined && previous !== namespace;
  const steps = [
    // Or a late retry of the creation would give the bucket back to its first namespace.
    () => primitives.endCreation({ bucket }),
    // Before the label changes, as a retry would no longer know the previous namespace.
    isLeaving && (() => removeGrants(bucket, previous, service)),
    previous === undefined && namespace !== undefined && (() => recordAuthors(bucket, primitives, () => INHERITED_AUTHORS)),
    () => primitives.writeBucketSettings(bucket, NAMESPACE_SETTING, namespace),
    // The previous namespace could write until now.
    isLeaving && (() => removeGrants(bucket, previous, service)),
    namespace === undefined && (() => primitives.writeBucketSettings(bucket, AUTHORS_SETTING, undefined)),
    identities !== undefined && (() => revokeBucket(identities, { bucket, namespace })),
  ].filter((step) => step !== false);
  for (const [index, step] of steps.entries()) {
    try {
      await step();
    } catch (error) {
      if (!(error instanceof EngineError) || error.code !== 'ServiceUnavailable' || index === 0) throw error;
      throw new S3Error(
        'ServiceUnavailable',
        `The outcome is unknown: the bucket may be partially moved, so retry the request. ${error.text}`,
      );
    }
  }
}

/** The policy, the ACL, and logging into a bucket of the namespace, which would show it the requests of the next one. */
async function removeGrants(bucket: string, namespace: string, service: S3Service): Promise<void> {
  const { primitives } = service;
  const remove = (setting: string): Promise<void> => primitives.writeBucketSettings(bucket, setting, undefined);
  if ((await primitives.readBucketSettings(bucket, 'policy')) !== undefined) await remove('policy');
  await changeBucketAccess(bucket, primitives, ({ ownership }) => ({ ownership, list: PRIVATE_LIST }));
  const target = escapedLines.value((await primitives.readBucketSettings(bucket, LOGGING_SETTING))?.text ?? '', 'bucket');
  if (target === undefined || target === bucket) return;
  const targetNamespace = await readNamespace(target, service).catch((error: unknown) => {
    if (toS3Error(error)?.code !== 'NoSuchBucket') throw error;
  });
  if (targetNamespace === namespace) await remove(LOGGING_SETTING);
}

async function readNamespace(bucket: string, { primitives }: S3Service): Promise<string | undefined> {
  return (await primitives.readBucketSettings(bucket, NAMESPACE_SETTING))?.text;
}
