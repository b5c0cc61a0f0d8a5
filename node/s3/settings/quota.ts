/** The quota of a bucket, an extension of S3. The data plane enforces the stored text: a line `bytes N`, a line `objects N`, or both. */

import { type Line, verbatimLines } from '../../text/lines.ts';
import { readInteger } from '../../text/number.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { invalidArgument, malformedXml } from '../errors.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';
import { bucketSetting, deleteSetting, getSetting, putSetting } from './setting.ts';

const SETTING = 'quota';
const DOCUMENT = xmlDocument('QuotaConfiguration', texts('MaxBytes', 'MaxObjects'));
const KEYWORDS = Object.entries({ MaxBytes: 'bytes', MaxObjects: 'objects' });

export const quota = bucketSetting('quota', {
  GET: { name: 'GetBucketQuota', action: 's3:GetBucketQuota', handler: getSetting(SETTING, 'NoSuchConfiguration', toDocument) },
  PUT: { name: 'PutBucketQuota', action: 's3:PutBucketQuota', handler: putSetting(SETTING, ({ body }) => toText(DOCUMENT.parse(body))) },
  DELETE: { name: 'DeleteBucketQuota', action: 's3:PutBucketQuota', handler: deleteSetting(SETTING) },
});

function toText(document: XmlElement): string {
  const lines = KEYWORDS.flatMap(([element, keyword]): readonly Line[] => {
    const text = document.text(element)?.trim();
    if (text === undefined) return [];
    const limit = readInteger(text) ?? -1;
    if (limit < 0) throw invalidArgument(element, text, `${element} is '${text}', expected a whole number`);
    return [[keyword, String(limit)]];
  });
  if (lines.length === 0) throw malformedXml('QuotaConfiguration is empty, expected MaxBytes, MaxObjects or both.');
  return verbatimLines.encode(...lines);
}

function toDocument(text: string): string {
  return DOCUMENT.build(Object.fromEntries(KEYWORDS.map(([element, keyword]) => [element, verbatimLines.value(text, keyword)])));
}
