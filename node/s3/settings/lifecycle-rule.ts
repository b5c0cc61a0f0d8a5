/** Reads filter and actions of a lifecycle rule, under the limits of S3. Errors have S3's words where it has any, as programs compare them. */

import { readInteger } from '../../text/number.ts';
import { readDateTime } from '../../text/time.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { S3Error } from '../errors.ts';
import { invalidArgument } from '../invalid-argument.ts';
import { readTag } from '../objects/tag-set.ts';

/** Words of the stored text, each with its values. */
export type RuleLines = readonly (readonly [word: string, ...values: string[]])[];

const PREFIX_BYTES = 1024;
const LARGEST_NUMBER = 2 ** 31 - 1;
/** 50 TB, the largest object of S3. */
const LARGEST_SIZE = 50 * 2 ** 40;
const NEWER_LIMIT = 100;
const DAY_MS = 24 * 3600 * 1000;
const ACTIONS = ['Expiration', 'NoncurrentVersionExpiration', 'AbortIncompleteMultipartUpload'];

const invalid = (message: string): S3Error => new S3Error('InvalidRequest', message);
const malformed = (message: string): S3Error => new S3Error('MalformedXML', message);

/** What a rule is about. */
export function filterLines(rule: XmlElement): RuleLines {
  const oldPrefix = rule.text('Prefix');
  const [filter] = rule.all('Filter');
  if ((oldPrefix === undefined) === (filter === undefined)) throw malformed('A Rule needs either a Filter or a Prefix.');
  if (oldPrefix !== undefined) return [['old-prefix', checkedPrefix(oldPrefix)]];
  const inside = rule.only('Filter');
  if (inside.children.length > 1) throw malformed(`Filter has ${inside.children.length} elements, expected one, or all of them in And.`);
  return inside.all('And').length > 0 ? [...predicates(inside.only('And')), ['and', 'true']] : predicates(inside);
}

function predicates(filter: XmlElement): RuleLines {
  const prefix = filter.text('Prefix');
  const tags = filter.all('Tag').map(readTag);
  if (new Set(tags.map(({ key }) => key)).size < tags.length) throw invalid('Duplicate Tag Keys are not allowed.');
  const [above, below] = [size(filter, 'ObjectSizeGreaterThan', 0), size(filter, 'ObjectSizeLessThan', 1)];
  if (above !== undefined && below !== undefined && above + 1 >= below) {
    throw invalid(`ObjectSizeLessThan is ${below}, expected more than ${above + 1}: no size lies above ${above} and below it.`);
  }
  return [
    ...(prefix === undefined ? [] : ([['prefix', checkedPrefix(prefix)]] as const)),
    ...tags.map(({ key, value }) => ['tag', key, value] as const),
    ...(above === undefined ? [] : ([['above', String(above)]] as const)),
    ...(below === undefined ? [] : ([['below', String(below)]] as const)),
  ];
}

function checkedPrefix(prefix: string): string {
  const bytes = Buffer.byteLength(prefix);
  if (bytes > PREFIX_BYTES) throw invalid(`The maximum size of a prefix is ${PREFIX_BYTES}. This one has ${bytes} bytes.`);
  return prefix;
}

const size = (filter: XmlElement, name: string, least: number): number | undefined => {
  const text = filter.text(name);
  return text === undefined ? undefined : numberOf([name, text], [least, LARGEST_SIZE]);
};

/** What a rule does. */
export function actionLines(rule: XmlElement): RuleLines {
  for (const name of ['Transition', 'NoncurrentVersionTransition']) {
    const [transition] = rule.all(name);
    if (transition === undefined) continue;
    const storageClass = transition.text('StorageClass') ?? '';
    throw new S3Error('NotImplemented', `${name} to ${storageClass} is not implemented here: all objects are stored alike. Leave it out.`);
  }
  if (ACTIONS.every((name) => rule.all(name).length === 0)) throw invalid('At least one action needs to be specified in a rule');
  return [...expirationLines(rule), ...noncurrentLines(rule), ...uploadLines(rule)];
}

function expirationLines(rule: XmlElement): RuleLines {
  if (rule.all('Expiration').length === 0) return [];
  const expiration = rule.only('Expiration');
  const [days, date] = [expiration.text('Days'), expiration.text('Date')];
  const markers = expiration.boolean('ExpiredObjectDeleteMarker')?.toString();
  const others = [days, date, markers === 'true' ? markers : undefined].filter((value) => value !== undefined);
  if (others.length > 1 || expiration.children.length === 0) {
    throw malformed('Expiration needs one of Days, Date and ExpiredObjectDeleteMarker.');
  }
  if (markers === 'true') refuseFilter(rule, 'ExpiredObjectDeleteMarker');
  return [
    ...(days === undefined ? [] : ([['days', positive('Expiration', ['Days', days])]] as const)),
    ...(date === undefined ? [] : ([['date', String(midnight(date))]] as const)),
    ...(markers === undefined ? [] : ([['lone-markers', markers]] as const)),
  ];
}

function noncurrentLines(rule: XmlElement): RuleLines {
  const name = 'NoncurrentVersionExpiration';
  if (rule.all(name).length === 0) return [];
  const action = rule.only(name);
  const [days, newer] = [action.only('NoncurrentDays').ownText(), action.text('NewerNoncurrentVersions')];
  if (newer !== undefined && rule.all('Filter').length === 0)
    throw invalid('NewerNoncurrentVersions needs a Filter in the place of Prefix.');
  return [
    ['noncurrent-days', positive(name, ['NoncurrentDays', days])],
    ...(newer === undefined
      ? []
      : ([['newer-noncurrent', String(numberOf(['NewerNoncurrentVersions', newer], [1, NEWER_LIMIT]))]] as const)),
  ];
}

function uploadLines(rule: XmlElement): RuleLines {
  const name = 'AbortIncompleteMultipartUpload';
  if (rule.all(name).length === 0) return [];
  const action = rule.only(name);
  refuseFilter(rule, name);
  return [['upload-days', positive(name, ['DaysAfterInitiation', action.only('DaysAfterInitiation').ownText()])]];
}

/** Uploads and delete markers have neither tags nor a size. */
function refuseFilter(rule: XmlElement, action: string): void {
  const predicate = filterLines(rule).find(([word]) => word === 'tag' || word === 'above' || word === 'below');
  if (predicate !== undefined) throw invalid(`${action} cannot be specified with ${predicate[0] === 'tag' ? 'Tags' : 'Object Size'}.`);
}

function positive(action: string, [name, text]: readonly [string, string]): string {
  const days = readInteger(text) ?? 0;
  if (days < 1 || days > LARGEST_NUMBER) throw invalidArgument(name, text, `'${name}' for ${action} action must be a positive integer`);
  return String(days);
}

function numberOf([name, text]: readonly [string, string], [least, most]: readonly [number, number]): number {
  const number = readInteger(text) ?? Number.NaN;
  if (number >= least && number <= most) return number;
  throw invalidArgument(name, text, `${name} is ${JSON.stringify(text)}, expected a whole number from ${least} to ${most}`);
}

/** Milliseconds since 1970 of a date, which has to be a midnight. */
function midnight(text: string): number {
  const timeMs = readDateTime(text)?.timeMs;
  if (timeMs === undefined)
    throw malformed(`Date is ${JSON.stringify(text)}, expected a day of the calendar, such as 2026-12-31T00:00:00Z.`);
  if (timeMs % DAY_MS !== 0 || timeMs < 0) throw invalidArgument('Date', text, "'Date' must be at midnight GMT");
  return timeMs;
}
