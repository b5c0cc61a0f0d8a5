/**
 * The setting of a bucket whose versions can be locked: S3's document, and the text that is stored. The data plane gives new versions their
 * default retention by that text; `native/object/src/bucket/object_lock.rs` describes it.
 */
import { readInteger } from '../../text/number.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { buildXml } from '../../xml/writer.ts';
import { S3Error } from '../errors.ts';
import { invalidArgument } from '../invalid-argument.ts';

/** The name under which it is stored. */
export const LOCK_SETTING = 'object-lock';
/** Without a default retention. */
export const LOCK_ENABLED = 'enabled\n';
const MODES: readonly (string | undefined)[] = ['GOVERNANCE', 'COMPLIANCE'];
const PERIODS = [
  { element: 'Days', word: 'days', most: 36_500 },
  { element: 'Years', word: 'years', most: 100 },
] as const;

/** Whether a client asks to get past a retention of mode GOVERNANCE. */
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

/** The text of a document. Throws MalformedXML or InvalidArgument for the first thing that is wrong. */
export function lockText(configuration: XmlElement): string {
  const enabled = configuration.text('ObjectLockEnabled')?.trim();
  if (enabled !== 'Enabled') {
    throw new S3Error('MalformedXML', `ObjectLockEnabled is ${JSON.stringify(enabled ?? '')}, expected Enabled: a lock stays.`);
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
  return `${LOCK_ENABLED}default ${mode} ${count} ${period.word}\n`;
}

function readCount(retention: XmlElement, { element, most }: (typeof PERIODS)[number]): number {
  const text = retention.text(element)?.trim() ?? '';
  const count = readInteger(text);
  if (count === undefined) throw new S3Error('MalformedXML', `${element} is ${JSON.stringify(text)}, expected a whole number.`);
  if (count <= 0) throw invalidArgument(element, text, 'Default retention period must be a positive integer value.');
  if (count > most) throw invalidArgument(element, text, 'Default retention period too large.');
  return count;
}

/** The document of a text. */
export function lockDocument(text: string): string {
  const [mode, count, word] = /^default (.*)$/m.exec(text)?.[1]?.split(' ') ?? [];
  const period = PERIODS.find((known) => known.word === word);
  const rule = period === undefined ? {} : { Rule: { DefaultRetention: { Mode: mode, [period.element]: count } } };
  return buildXml('ObjectLockConfiguration', { ObjectLockEnabled: 'Enabled', ...rule });
}
