/**
 * The link of a bucket to a remote, and the operations on it: an extension of S3 (docs/reference/linked-buckets.md). The link is part of the
 * bucket's record, not a stored setting.
 */

import {
  elementOf,
  LINK_ELEMENTS,
  LINK_ROOT,
  linkElements,
  readLinkElements,
  STATUS_NUMBERS,
  STEP_ROOT,
} from '../../client/link-documents.ts';
import type { LinkReport, LinkStatus, RawStep, RawStepRequest } from '../../engine/addon.ts';
import { formatExpiration, type Link, LinkOptionError, optionsOf, readLinkOptions } from '../../text/link-options.ts';
import { replaceUnprintable, type XmlContent } from '../../xml/writer.ts';
import { linkIfAdmitted, requireObjectActions } from '../access/link-admission.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import type { BucketRequest } from '../operation.ts';
import { TEXT, texts, xmlDocument } from '../request/xml-schema.ts';
import { documentReply, emptyReply, xmlReply } from '../service.ts';
import { bucketSetting, type SettingHandler } from './setting.ts';

const KEYS = [texts('Key', 'Reason')] as const;
const STATUS = {
  ...texts('State', 'Reason', 'SyncedThrough', 'Imported', 'LastImport', 'LastVerification', ...STATUS_NUMBERS.map(elementOf)),
  StuckKey: KEYS,
  DifferentKey: KEYS,
  UnreadableKey: KEYS,
  UnconfirmedExpiration: [TEXT],
  GuardInherited: TEXT,
} as const;
const LISTS = { UploadLast: [TEXT], Pin: [TEXT], RemoteExpiration: [TEXT] } as const;
/** A PUT ignores Status, so that a client can send back what it has read. */
const DOCUMENT = xmlDocument(LINK_ROOT, { ...texts(...Object.values(LINK_ELEMENTS)), ...LISTS, Status: STATUS });
const TOKEN = 'continuation-token';

const timeOf = (timeMs: number): string | undefined => (timeMs === 0 ? undefined : new Date(timeMs).toISOString());

/** Keys and the remote's messages can have characters that would make the whole document unreadable for XML parsers. */
function keyElements({ key, reason }: LinkStatus['stuckKeys'][number]): XmlContent {
  return { Key: replaceUnprintable(key), Reason: replaceUnprintable(reason) || undefined };
}

function differenceElements(difference: RawStep['differences'][number]): XmlContent {
  return { ...keyElements(difference), Kind: difference.kind, Repaired: difference.isRepaired };
}

function statusElements({ status, counters, unconfirmedExpirations = [], isGuardInherited }: LinkReport): XmlContent {
  const numbers = { ...counters, ...status };
  return {
    State: status.state,
    Reason: replaceUnprintable(status.reason) || undefined,
    SyncedThrough: timeOf(status.syncedThroughMs),
    Imported: status.isImported,
    LastImport: timeOf(status.importedMs),
    LastVerification: timeOf(status.verifiedMs),
    ...Object.fromEntries(STATUS_NUMBERS.map((field) => [elementOf(field), Math.ceil(numbers[field] ?? 0)])),
    StuckKey: status.stuckKeys.map(keyElements),
    DifferentKey: status.differentKeys.map(keyElements),
    UnreadableKey: status.unreadableKeys.map(keyElements),
    UnconfirmedExpiration: unconfirmedExpirations.map(formatExpiration),
    GuardInherited: isGuardInherited || undefined,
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

function readFlag({ query }: BucketRequest, name: string): boolean {
  const value = query.get(name) ?? 'false';
  if (!/^(?:true|false)$/i.test(value)) throw invalidArgument(name, value, `${name} is '${value}', expected true or false`);
  return value.toLowerCase() === 'true';
}

const put: SettingHandler = async (request, service) => {
  await linkIfAdmitted(request, { link: parseLink(request.body), isForced: readFlag(request, 'force') }, service);
  return emptyReply(200);
};

function step(operation: RawStepRequest['operation']): SettingHandler {
  return async (request, { primitives }) => {
    const { bucket, query } = request;
    const flags = { isForced: readFlag(request, 'force'), repairs: readFlag(request, 'repair'), readsData: readFlag(request, 'download') };
    if (operation === 'verify' && flags.isForced && !flags.repairs)
      throw invalidArgument('force', 'true', "force is 'true', expected it only with repair=true");
    // A repair, forced or not, overwrites remote objects as a PUT does. A forced import replaces and deletes local ones.
    if (flags.repairs) requireObjectActions(request, ['s3:PutObject']);
    if (flags.isForced && operation === 'sync') requireObjectActions(request, ['s3:PutObject', 's3:DeleteObject']);
    const prefix = operation === 'flush' ? '' : (query.get('prefix') ?? '');
    const done = await primitives.linkStep(bucket, { operation, prefix, token: query.get(TOKEN) || undefined, ...flags });
    const isFlushing = operation === 'flush' || (operation === 'verify' && done.phase === 'flush');
    return xmlReply(STEP_ROOT, {
      IsTruncated: done.token !== undefined,
      NextContinuationToken: done.token,
      Phase: done.phase,
      Objects: done.objects,
      Bytes: done.bytes,
      Difference: done.differences.map(differenceElements),
      Status: isFlushing ? (await primitives.readLinks(bucket)).map(statusElements) : [],
    });
  };
}

const parameters = ['prefix', TOKEN];

export const remote = [
  ...bucketSetting('remote', {
    GET: { name: 'GetBucketRemote', action: 's3:GetBucketRemote', handler: get },
    PUT: { name: 'PutBucketRemote', action: 's3:PutBucketRemote', parameters: ['force'], handler: put },
    DELETE: { name: 'DeleteBucketRemote', action: 's3:DeleteBucketRemote', parameters: ['force', TOKEN], handler: step('unlink') },
  }),
  ...bucketSetting('remote-flush', {
    POST: { name: 'FlushBucketRemote', action: 's3:FlushBucketRemote', parameters, handler: step('flush') },
  }),
  ...bucketSetting('remote-sync', {
    POST: { name: 'SyncBucketRemote', action: 's3:SyncBucketRemote', parameters: [...parameters, 'force'], handler: step('sync') },
  }),
  ...bucketSetting('remote-warm', { POST: { name: 'WarmBucketRemote', action: 's3:WarmBucketRemote', parameters, handler: step('warm') } }),
  ...bucketSetting('remote-evict', {
    POST: { name: 'EvictBucketRemote', action: 's3:EvictBucketRemote', parameters, handler: step('evict') },
  }),
  ...bucketSetting('remote-verify', {
    POST: {
      name: 'VerifyBucketRemote',
      action: 's3:VerifyBucketRemote',
      parameters: [...parameters, 'repair', 'download', 'force'],
      handler: step('verify'),
    },
  }),
] as const;
