/** The operations on the log of a bucket's requests, which is delivered into a bucket. */
import { isAllowed } from '../../engine/access.ts';
import { accountIdOf } from '../../policy/account-id.ts';
import { LOG_DELIVERY } from '../../policy/principals.ts';
import { firstDenial, s3Arn } from '../access/authorization.ts';
import { S3Error, toS3Error } from '../errors.ts';
import type { BucketRequest, Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { emptyReply, type S3Service, xmlReply } from '../service.ts';
import { LOGGING_SETTING, type LogTarget, loggingContent, loggingText, readLogTarget } from '../settings/logging.ts';
import { PUBLIC_ACCESS_SETTING } from '../settings/public-access-block.ts';

const ROOT = 'BucketLoggingStatus';
/** Like those of delivered objects. The right to write the prefix itself, as one object, is not enough. */
const ANY_NAME = '0000-00-00-00-00-00-0000000000000000';
const selector = { name: 'logging', value: '' } as const;

export const bucketLogging = [
  {
    name: 'GetBucketLogging',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, { primitives }) => {
      const settings = await primitives.readBucketSettings(bucket, LOGGING_SETTING);
      return xmlReply(ROOT, settings === undefined ? {} : loggingContent(settings.text));
    },
  },
  {
    name: 'PutBucketLogging',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async (request, service) => {
      const target = readLogTarget(parseDocument(request.body, ROOT));
      const text = target === undefined ? undefined : loggingText(target, await findTarget(target, request, service));
      await service.primitives.writeBucketSettings(request.bucket, LOGGING_SETTING, text);
      return emptyReply(200);
    },
  },
] as const satisfies readonly Operation[];

/** The id of the bucket that gets the log, if the client may have it written there. */
async function findTarget(target: LogTarget, request: BucketRequest, service: S3Service): Promise<string> {
  try {
    // Asked first: if another bucket gets the name meanwhile, and is judged, nothing is delivered.
    const id = await service.primitives.headBucket(target.bucket);
    await checkTarget(target, request, service);
    return id;
  } catch (error) {
    throw toS3Error(error)?.code === 'NoSuchBucket' ? new S3Error('InvalidTargetBucketForLogging') : error;
  }
}

/**
 * The caller must be allowed to write into the target, or its policy must allow S3's log delivery to. Otherwise the log of one bucket could fill
 * another team's.
 */
async function checkTarget({ bucket, prefix }: LogTarget, request: BucketRequest, { primitives, owner }: S3Service): Promise<void> {
  const { terms } = request;
  if (terms === undefined) return;
  const [policy, acl, publicAccess] = await Promise.all(
    ['policy', 'acl', PUBLIC_ACCESS_SETTING].map(async (name) => (await primitives.readBucketSettings(bucket, name))?.text),
  );
  const write = { action: 's3:PutObject', resource: s3Arn(bucket, prefix + ANY_NAME) };
  const denial = firstDenial({ ...terms, resource: { policy, acl, publicAccess } }, [write]);
  const facts = ['aws:SourceArn', s3Arn(request.bucket), 'aws:SourceAccount', accountIdOf(owner.id)];
  if (denial !== undefined && !isAllowed({ principal: LOG_DELIVERY, facts, resource: { policy } }, write)) throw denial;
}
