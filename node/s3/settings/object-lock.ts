/**
 * The Object Lock configuration of a bucket; once enabled, it cannot be disabled. `native/object/src/bucket/object_lock.rs` describes the
 * stored text, and applies the default retention to new versions.
 */

import { verbatimLines } from '../../text/lines.ts';
import { readInteger } from '../../text/number.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import { TEXT, texts, xmlDocument } from '../request/xml-schema.ts';
import { emptyReply } from '../service.ts';
import { bucketSetting, getSetting } from './setting.ts';

export const LOCK_SETTING = 'object-lock';
/** Without a default retention. */
export const LOCK_ENABLED = 'enabled\n';
const MODES: readonly (string | undefined)[] = ['GOVERNANCE', 'COMPLIANCE'];
const PERIODS = [
  { element: 'Days', word: 'days', most: 36_500 },
  { element: 'Years', word: 'years', most: 100 },
] as const;
const DOCUMENT = xmlDocument('ObjectLockConfiguration', {
  ObjectLockEnabled: TEXT,
  Rule: { DefaultRetention: texts('Mode', 'Days', 'Years') },
});

export const objectLock = bucketSetting('object-lock', {
  GET: {
    name: 'GetObjectLockConfiguration',
    action: 's3:GetBucketObjectLockConfiguration',
    handler: getSetting(LOCK_SETTING, 'ObjectLockConfigurationNotFoundError', toDocument),
  },
  PUT: {
    name: 'PutObjectLockConfiguration',
    action: 's3:PutBucketObjectLockConfiguration',
    needsDigest: true,
    handler: async ({ bucket, body }, { primitives }) => {
      if (body.length === 0) throw new S3Error('MissingRequestBodyError');
      await primitives.writeObjectLock(bucket, toText(DOCUMENT.parse(body)));
      return emptyReply(200);
    },
  },
});

/** Whether the client asks to bypass a GOVERNANCE retention. */
export function bypassesGovernance(headers: ReadonlyMap<string, string>): boolean {
  return headers.get('x-amz-bypass-governance-retention')?.toLowerCase() === 'true';
}

/** One of S3's modes. Throws MalformedXML for anything else. */
export function readMode(retention: XmlElement): string {
  const mode = retention.text('Mode')?.trim();
  if (mode === undefined || !MODES.includes(mode)) {
    throw new S3Error('MalformedXML', `Mode is ${JSON.stringify(mode ?? '')}, expected GOVERNANCE or COMPLIANCE.`);
  }
  return mode;
}

function toText(configuration: XmlElement): string {
  const enabled = configuration.text('ObjectLockEnabled')?.trim();
  if (enabled !== 'Enabled') {
    throw new S3Error(
      'MalformedXML',
      `ObjectLockEnabled is ${JSON.stringify(enabled ?? '')}, expected Enabled: Object Lock cannot be disabled.`,
    );
  }
  if (configuration.all('Rule').length === 0) return LOCK_ENABLED;
  const rule = configuration.only('Rule');
  if (rule.all('DefaultRetention').length === 0) return LOCK_ENABLED;
  const retention = rule.only('DefaultRetention');
  const mode = readMode(retention);
  const periods = PERIODS.filter(({ element }) => retention.all(element).length > 0);
  const [period] = periods;
  if (period === undefined || periods.length > 1) throw new S3Error('MalformedXML', 'DefaultRetention needs either Days or Years.');
  const count = readCount(retention, period);
  return LOCK_ENABLED + verbatimLines.encode(['default', mode, String(count), period.word]);
}

function readCount(retention: XmlElement, { element, most }: (typeof PERIODS)[number]): number {
  const text = retention.text(element)?.trim() ?? '';
  const count = readInteger(text);
  if (count === undefined) throw new S3Error('MalformedXML', `${element} is ${JSON.stringify(text)}, expected a whole number.`);
  if (count <= 0) throw invalidArgument(element, text, 'Default retention period must be a positive integer value.');
  if (count > most) throw invalidArgument(element, text, 'Default retention period too large.');
  return count;
}

function toDocument(text: string): string {
  const [mode, count, word] = verbatimLines.value(text, 'default')?.split(' ') ?? [];
  const period = PERIODS.find((known) => known.word === word);
  const rule = period === undefined ? {} : { Rule: { DefaultRetention: { Mode: mode, [period.element]: count } } };
  return DOCUMENT.build({ ObjectLockEnabled: 'Enabled', ...rule });
}
