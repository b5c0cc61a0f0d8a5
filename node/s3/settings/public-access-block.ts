/**
 * Block Public Access for a bucket. The stored text has one line for each enabled option. `native/policy` enforces the options that restrict
 * requests; PutBucketPolicy and the ACL operations enforce the others.
 */
import type { Primitives } from '../../engine/primitives.ts';
import { hasLine, type Line, verbatimLines } from '../../text/lines.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';
import { bucketSetting, deleteSetting, getSetting, putSetting } from './setting.ts';

export const PUBLIC_ACCESS_SETTING = 'public-access';
/** Elements of S3's document, and their lines. */
const OPTIONS = [
  ['BlockPublicAcls', 'block-acls'],
  ['IgnorePublicAcls', 'ignore-acls'],
  ['BlockPublicPolicy', 'block-policy'],
  ['RestrictPublicBuckets', 'restrict'],
] as const;
const DOCUMENT = xmlDocument('PublicAccessBlockConfiguration', texts(...OPTIONS.map(([element]) => element)));

export const publicAccessBlock = bucketSetting('publicAccessBlock', {
  GET: {
    name: 'GetPublicAccessBlock',
    action: 's3:GetBucketPublicAccessBlock',
    handler: getSetting(PUBLIC_ACCESS_SETTING, 'NoSuchPublicAccessBlockConfiguration', toDocument),
  },
  PUT: {
    name: 'PutPublicAccessBlock',
    action: 's3:PutBucketPublicAccessBlock',
    handler: putSetting(PUBLIC_ACCESS_SETTING, ({ body }) => toText(DOCUMENT.parse(body))),
  },
  DELETE: { name: 'DeletePublicAccessBlock', action: 's3:PutBucketPublicAccessBlock', handler: deleteSetting(PUBLIC_ACCESS_SETTING) },
});

function toText(document: XmlElement): string {
  return verbatimLines.encode(...OPTIONS.filter(([element]) => document.boolean(element) === true).map(([, line]): Line => [line]));
}

function toDocument(text: string): string {
  return DOCUMENT.build(Object.fromEntries(OPTIONS.map(([element, line]) => [element, hasLine(text, line)])));
}

/** Whether an option is enabled for a bucket. */
export async function isBlocked(bucket: string, option: (typeof OPTIONS)[number][1], primitives: Primitives): Promise<boolean> {
  return hasLine((await primitives.readBucketSettings(bucket, PUBLIC_ACCESS_SETTING))?.text ?? '', option);
}
