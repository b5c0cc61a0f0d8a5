/** Server access logging of a bucket. `native/http/src/logs/bucket_log.rs` describes the stored text and delivers the logs. */

import { isAllowed } from '../../engine/access.ts';
import { accountIdOf } from '../../policy/account-id.ts';
import { LOG_DELIVERY } from '../../policy/principals.ts';
import { escapedLines, type Line } from '../../text/lines.ts';
import type { XmlElement } from '../../xml/reader.ts';
import type { XmlContent } from '../../xml/writer.ts';
import { GRANTS_SCHEMA } from '../access/acl.ts';
import { firstDenial, s3Arn } from '../access/authorization.ts';
import { invalidArgument, S3Error, toS3Error } from '../errors.ts';
import type { BucketRequest } from '../operation.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';
import { documentReply, type S3Service } from '../service.ts';
import { findCache } from './cache.ts';
import { PUBLIC_ACCESS_SETTING } from './public-access-block.ts';
import { bucketSetting, putSetting } from './setting.ts';

export const LOGGING_SETTING = 'logging';
const FORMAT = 'TargetObjectKeyFormat';
const DOCUMENT = xmlDocument('BucketLoggingStatus', {
  LoggingEnabled: {
    ...texts('TargetBucket', 'TargetPrefix'),
    TargetGrants: GRANTS_SCHEMA,
    [FORMAT]: { SimplePrefix: {}, PartitionedPrefix: texts('PartitionDateSource') },
  },
});
/** Leaves room in an object key for account, region, bucket and date. */
const PREFIX_BYTES = 512;
/** The values of PartitionDateSource, and how they are stored. */
const DATE_SOURCES = { EventTime: 'event', DeliveryTime: 'delivery' } as const;
/** Resembles the names of log objects. Permission to write the prefix itself, as one object, is not enough. */
const ANY_NAME = '0000-00-00-00-00-00-0000000000000000';

type LogTarget = { readonly bucket: string; readonly prefix: string; readonly names: string | undefined };

export const logging = bucketSetting('logging', {
  GET: {
    name: 'GetBucketLogging',
    action: 's3:GetBucketLogging',
    handler: async ({ bucket }, { primitives }) => {
      const settings = await primitives.readBucketSettings(bucket, LOGGING_SETTING);
      return documentReply(DOCUMENT.build(settings === undefined ? {} : toContent(settings.text)));
    },
  },
  PUT: { name: 'PutBucketLogging', action: 's3:PutBucketLogging', handler: putSetting(LOGGING_SETTING, toText) },
});

async function toText(request: BucketRequest, service: S3Service): Promise<string | undefined> {
  const target = readLogTarget(DOCUMENT.parse(request.body));
  if (target === undefined) return undefined;
  const lines: Line[] = [
    ['bucket', target.bucket],
    ['id', await findTarget(target, request, service)],
    ['prefix', target.prefix],
  ];
  if (target.names !== undefined) lines.push(['names', target.names]);
  return escapedLines.encode(...lines);
}

/** Undefined if the document disables logging. */
function readLogTarget(status: XmlElement): LogTarget | undefined {
  if (status.all('LoggingEnabled').length === 0) return undefined;
  const enabled = status.only('LoggingEnabled');
  if (enabled.all('TargetGrants').some((grants) => grants.children.length > 0)) {
    throw new S3Error(
      'NotImplemented',
      'TargetGrants are not implemented here. A policy of the target bucket can let others read the log.',
    );
  }
  const bucket = enabled.text('TargetBucket')?.trim() ?? '';
  if (bucket === '') throw new S3Error('MalformedXML', 'LoggingEnabled has no TargetBucket.');
  const prefix = enabled.text('TargetPrefix') ?? '';
  if (Buffer.byteLength(prefix) > PREFIX_BYTES || /\p{Cc}/u.test(prefix)) {
    throw invalidArgument(
      'TargetPrefix',
      prefix.slice(0, 100),
      `TargetPrefix must have at most ${PREFIX_BYTES} bytes, and no control characters.`,
    );
  }
  return { bucket, prefix, names: enabled.all(FORMAT).map(namesOf)[0] };
}

function namesOf(format: XmlElement): string {
  if (format.children.length > 1) throw new S3Error('MalformedXML', `${FORMAT} has both SimplePrefix and PartitionedPrefix, expected one.`);
  if (format.all('PartitionedPrefix').length === 0) return 'simple';
  const source = format.only('PartitionedPrefix').text('PartitionDateSource')?.trim() ?? 'DeliveryTime';
  if (!Object.hasOwn(DATE_SOURCES, source)) {
    throw new S3Error('MalformedXML', `PartitionDateSource is ${JSON.stringify(source)}, expected EventTime or DeliveryTime.`);
  }
  return DATE_SOURCES[source as keyof typeof DATE_SOURCES];
}

function toContent(text: string): XmlContent {
  const [TargetBucket = '', TargetPrefix = '', names] = ['bucket', 'prefix', 'names'].map((keyword) => escapedLines.value(text, keyword));
  const source = Object.entries(DATE_SOURCES).find(([, stored]) => stored === names)?.[0];
  const format = source === undefined ? { SimplePrefix: '' } : { PartitionedPrefix: { PartitionDateSource: source } };
  return { LoggingEnabled: { TargetBucket, TargetPrefix, [FORMAT]: names === undefined ? undefined : format } };
}

/** The id of the bucket that gets the log, if the client may have it written there. */
async function findTarget(target: LogTarget, request: BucketRequest, service: S3Service): Promise<string> {
  try {
    // Read first: if the bucket is recreated before the check, the stored id is stale and nothing is delivered.
    const id = await service.primitives.headBucket(target.bucket);
    await checkTarget(target, request, service);
    if ((await findCache(target.bucket, service.primitives)) !== undefined)
      throw new S3Error('InvalidTargetBucketForLogging', `The bucket ${target.bucket} is a cache bucket, which would evict the log.`);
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
  const contextEntries = ['aws:SourceArn', s3Arn(request.bucket), 'aws:SourceAccount', accountIdOf(owner.id)];
  if (denial !== undefined && !isAllowed({ principal: LOG_DELIVERY, contextEntries, resource: { policy } }, write)) throw denial;
}
