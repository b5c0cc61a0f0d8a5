/**
 * The link of a bucket to a remote, and the operations on it: an extension of S3 (docs/reference/linked-buckets.md). The link is part of the
 * bucket's record, not a stored setting.
 */

import { elementOf, LINK_ELEMENTS, LINK_ROOT, linkElements, readLinkElements, STATUS_NUMBERS } from '../../client/link-documents.ts';
import type { LinkReport, RawStepRequest } from '../../engine/addon.ts';
import { type Link, LinkOptionError, optionsOf, readLinkOptions } from '../../text/link-options.ts';
import { replaceUnprintable, type XmlContent } from '../../xml/writer.ts';
import { admitLink } from '../access/link-admission.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import { TEXT, texts, xmlDocument } from '../request/xml-schema.ts';
import { documentReply, emptyReply, xmlReply } from '../service.ts';
import { bucketSetting, type SettingHandler } from './setting.ts';

const STATUS = {
  ...texts('State', 'Reason', 'SyncedThrough', 'Imported', 'LastImport', ...STATUS_NUMBERS.map(elementOf)),
  StuckKey: [texts('Key', 'Reason')],
} as const;
/** A PUT ignores Status, so that a client can send back what it has read. */
const DOCUMENT = xmlDocument(LINK_ROOT, { ...texts(...Object.values(LINK_ELEMENTS)), UploadLast: [TEXT], Pin: [TEXT], Status: STATUS });
const TOKEN = 'continuation-token';

const timeOf = (timeMs: number): string | undefined => (timeMs === 0 ? undefined : new Date(timeMs).toISOString());

/** Keys and the remote's messages can have characters that would make the whole status unreadable for XML parsers. */
function statusElements({ status, counters }: LinkReport): XmlContent {
  const numbers = { ...counters, ...status };
  return {
    State: status.state,
    Reason: replaceUnprintable(status.reason) || undefined,
    SyncedThrough: timeOf(status.syncedThroughMs),
    Imported: status.isImported,
    LastImport: timeOf(status.importedMs),
    ...Object.fromEntries(STATUS_NUMBERS.map((field) => [elementOf(field), Math.ceil(numbers[field] ?? 0)])),
    StuckKey: status.stuckKeys.map(({ key, reason }) => ({ Key: replaceUnprintable(key), Reason: replaceUnprintable(reason) })),
  };
}

const get: SettingHandler = async ({ bucket }, { primitives }) => {
  const [report] = await primitives.readLinks(bucket);
  if (report === undefined) throw new S3Error('NoSuchConfiguration', `The bucket ${bucket} is not linked to a remote.`);
  return documentReply(DOCUMENT.build({ ...linkElements(optionsOf(report.link)), Status: statusElements(report) }));
};

function parseLink(body: Buffer): Link {
  try {
    return readLinkOptions(readLinkElements(DOCUMENT.parse(body)));
  } catch (error) {
    if (!(error instanceof LinkOptionError)) throw error;
    const element = LINK_ELEMENTS[error.option];
    throw invalidArgument(element, error.value, `${element} is '${error.value}', expected ${error.expected}`);
  }
}

const put: SettingHandler = async (request, service) => {
  const link = parseLink(request.body);
  await admitLink(request, link, service);
  await service.primitives.linkBucket(request.bucket, link);
  return emptyReply(200);
};

function step(operation: RawStepRequest['operation']): SettingHandler {
  return async ({ bucket, query }, { primitives }) => {
    const force = query.get('force') ?? 'false';
    if (!/^(?:true|false)$/i.test(force)) throw invalidArgument('force', force, `force is '${force}', expected true or false`);
    const prefix = operation === 'flush' ? '' : (query.get('prefix') ?? '');
    const request = { operation, prefix, token: query.get(TOKEN) || undefined, isForced: /true/i.test(force) };
    const { token, phase, objects, bytes } = await primitives.linkStep(bucket, request);
    const status = operation === 'flush' ? (await primitives.readLinks(bucket)).map(statusElements) : [];
    const result = { IsTruncated: token !== undefined, NextContinuationToken: token, Phase: phase, Objects: objects, Bytes: bytes };
    return xmlReply('RemoteOperationResult', { ...result, Status: status });
  };
}

const parameters = ['prefix', TOKEN];

export const remote = [
  ...bucketSetting('remote', {
    GET: { name: 'GetBucketRemote', action: 's3:GetBucketRemote', handler: get },
    PUT: { name: 'PutBucketRemote', action: 's3:PutBucketRemote', handler: put },
    DELETE: { name: 'DeleteBucketRemote', action: 's3:DeleteBucketRemote', parameters: ['force', TOKEN], handler: step('unlink') },
  }),
  ...bucketSetting('remote-flush', {
    POST: { name: 'FlushBucketRemote', action: 's3:FlushBucketRemote', parameters, handler: step('flush') },
  }),
  ...bucketSetting('remote-sync', { POST: { name: 'SyncBucketRemote', action: 's3:SyncBucketRemote', parameters, handler: step('sync') } }),
  ...bucketSetting('remote-warm', { POST: { name: 'WarmBucketRemote', action: 's3:WarmBucketRemote', parameters, handler: step('warm') } }),
  ...bucketSetting('remote-evict', {
    POST: { name: 'EvictBucketRemote', action: 's3:EvictBucketRemote', parameters, handler: step('evict') },
  }),
] as const;
