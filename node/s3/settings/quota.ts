/**
 * The three operations on the quota of a bucket. S3 has none, so they are of our own, in its style. The data plane goes by what is stored:
 * a line `bytes N`, a line `objects N`, or both (native/object, quota).
 */
import { readInteger } from '../../text/number.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { parseDocument } from '../request/xml-documents.ts';
import { emptyReply, xmlReply } from '../service.ts';
import { settingRemoval } from '../setting-removal.ts';

const ROOT = 'QuotaConfiguration';
/** Elements of the document, and how the lines of the setting call them. */
const LIMITS = [
  ['MaxBytes', 'bytes'],
  ['MaxObjects', 'objects'],
] as const;
const selector = { name: 'quota', value: '' } as const;

export const bucketQuota = [
  {
    name: 'GetBucketQuota',
    method: 'GET',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket }, { primitives }) => {
      const settings = await primitives.readBucketSettings(bucket, 'quota');
      if (settings === undefined) throw new S3Error('NoSuchConfiguration');
      const lines = new Map(settings.text.split('\n').map((line) => line.split(' ') as [string, string]));
      const limits = LIMITS.flatMap(([element, name]) => (lines.has(name) ? [[element, lines.get(name) ?? '']] : []));
      return xmlReply(ROOT, Object.fromEntries(limits));
    },
  },
  {
    name: 'PutBucketQuota',
    method: 'PUT',
    target: 'bucket',
    selector,
    parameters: [],
    handler: async ({ bucket, body }, { primitives }) => {
      await primitives.writeBucketSettings(bucket, 'quota', quotaText(parseDocument(body, ROOT)));
      return emptyReply(200);
    },
  },
  settingRemoval('DeleteBucketQuota', selector, 'quota'),
] as const satisfies readonly Operation[];

/** The setting for a document. Throws MalformedXML or InvalidArgument. */
function quotaText(document: XmlElement): string {
  const names = LIMITS.map(([element]) => element);
  const lines = LIMITS.flatMap(([element, name]) => {
    const text = document.text(element)?.trim();
    if (text === undefined) return [];
    const limit = readInteger(text) ?? -1;
    if (limit < 0) {
      const message = `${element} is '${text}', expected a whole number`;
      throw new S3Error('InvalidArgument', message, { ArgumentName: element, ArgumentValue: text });
    }
    return [`${name} ${limit}\n`];
  });
  if (lines.length === 0) throw new S3Error('MalformedXML', `${ROOT} is empty, expected ${names.join(', ')} or both.`);
  return lines.join('');
}
