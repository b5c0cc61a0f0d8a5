/** The ETag algorithm of a bucket, an extension of S3. The stored text is its name. Without one, it is MD5, unless an upload asks for CRC64. */

import type { XmlElement } from '../../xml/reader.ts';
import { invalidArgument, malformedXml } from '../errors.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';
import { documentReply } from '../service.ts';
import { bucketSetting, deleteSetting, putSetting, type SettingHandler } from './setting.ts';

const SETTING = 'etag';
const DOCUMENT = xmlDocument('ETagConfiguration', texts('Algorithm'));

const get: SettingHandler = async ({ bucket }, { primitives }) => {
  const stored = await primitives.readBucketSettings(bucket, SETTING);
  return documentReply(DOCUMENT.build({ Algorithm: stored?.text.split('\n')[0] ?? 'MD5' }));
};

export const etag = bucketSetting('etagConfiguration', {
  GET: { name: 'GetBucketETagConfiguration', action: 's3:GetBucketETagConfiguration', handler: get },
  PUT: {
    name: 'PutBucketETagConfiguration',
    action: 's3:PutBucketETagConfiguration',
    handler: putSetting(SETTING, ({ body }) => toText(DOCUMENT.parse(body))),
  },
  DELETE: { name: 'DeleteBucketETagConfiguration', action: 's3:PutBucketETagConfiguration', handler: deleteSetting(SETTING) },
});

function toText(document: XmlElement): string {
  const algorithm = document.text('Algorithm')?.trim();
  if (algorithm === undefined) throw malformedXml('ETagConfiguration is empty, expected Algorithm.');
  if (algorithm === 'MD5' || algorithm === 'CRC64') return `${algorithm}\n`;
  throw invalidArgument('Algorithm', algorithm, `Algorithm is '${algorithm}', expected MD5 or CRC64`);
}
