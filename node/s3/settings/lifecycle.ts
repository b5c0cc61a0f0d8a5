/**
 * The lifecycle configuration of a bucket (docs/operating/lifecycle.md). `native/object/src/lifecycle/rules.rs` describes the stored text, which
 * also has keywords that only GET needs (`id`, `and`). Errors use S3's messages where it has any, because programs compare them.
 */
import { createHash } from 'node:crypto';
import { controlEscapedLines, type Line, splitRules } from '../../text/lines.ts';
import { readInteger } from '../../text/number.ts';
import { readDateTime } from '../../text/time.ts';
import type { XmlElement } from '../../xml/reader.ts';
import type { XmlValue } from '../../xml/writer.ts';
import { invalidArgument, invalidRequest, malformedXml, S3Error } from '../errors.ts';
import { readTag, TAG_SCHEMA } from '../objects/tag-set.ts';
import { TEXT, texts, xmlDocument } from '../request/xml-schema.ts';
import { documentReply, emptyReply } from '../service.ts';
import { bucketSetting, deleteSetting, readSetting } from './setting.ts';

const SETTING = 'lifecycle';
const PREDICATES = texts('Prefix', 'ObjectSizeGreaterThan', 'ObjectSizeLessThan');
const DOCUMENT = xmlDocument('LifecycleConfiguration', {
  Rule: [
    {
      ...texts('ID', 'Status'),
      Filter: { ...PREDICATES, Tag: TAG_SCHEMA, And: { ...PREDICATES, Tag: [TAG_SCHEMA] } },
      Prefix: TEXT,
      Expiration: texts('Days', 'Date', 'ExpiredObjectDeleteMarker'),
      NoncurrentVersionExpiration: texts('NoncurrentDays', 'NewerNoncurrentVersions'),
      AbortIncompleteMultipartUpload: texts('DaysAfterInitiation'),
      Transition: [texts('Days', 'Date', 'StorageClass')],
      NoncurrentVersionTransition: [texts('NoncurrentDays', 'NewerNoncurrentVersions', 'StorageClass')],
    },
  ],
});
const RULE_LIMIT = 1000;
const ID_CHARACTERS = 255;
const PREFIX_BYTES = 1024;
const LARGEST_NUMBER = 2 ** 31 - 1;
/** 50 TB, the largest object of S3. */
const LARGEST_SIZE = 50 * 2 ** 40;
const NEWER_LIMIT = 100;
const DAY_MS = 24 * 3600 * 1000;
const ACTIONS = ['Expiration', 'NoncurrentVersionExpiration', 'AbortIncompleteMultipartUpload'];

/** The size below which objects do not transition. No object does here, but clients read back what they set. */
const TRANSITION_MINIMUM = 'x-amz-transition-default-minimum-object-size';
const MINIMA = ['all_storage_classes_128K', 'varies_by_storage_class'];

type RuleLines = readonly Line[];

export const lifecycle = bucketSetting('lifecycle', {
  GET: {
    name: 'GetBucketLifecycleConfiguration',
    action: 's3:GetLifecycleConfiguration',
    handler: async ({ bucket }, service) => {
      const [head = '', ...rules] = splitRules(await readSetting(bucket, service, SETTING, 'NoSuchLifecycleConfiguration'));
      const minimum = controlEscapedLines.value(head, 'transition-minimum') ?? '';
      return documentReply(DOCUMENT.build({ Rule: rules.map(ruleElement) }), { [TRANSITION_MINIMUM]: minimum });
    },
  },
  PUT: {
    name: 'PutBucketLifecycleConfiguration',
    action: 's3:PutLifecycleConfiguration',
    needsDigest: true,
    handler: async ({ bucket, body, headers }, { primitives }) => {
      const minimum = headers.get(TRANSITION_MINIMUM) ?? 'all_storage_classes_128K';
      await primitives.writeBucketSettings(bucket, SETTING, toText(DOCUMENT.parse(body), minimum));
      return emptyReply(200, { [TRANSITION_MINIMUM]: minimum });
    },
  },
  DELETE: { name: 'DeleteBucketLifecycle', action: 's3:PutLifecycleConfiguration', handler: deleteSetting(SETTING) },
});

function toText(configuration: XmlElement, minimum: string): string {
  if (!MINIMA.includes(minimum)) throw invalidArgument(TRANSITION_MINIMUM, minimum, `Expected ${MINIMA.join(' or ')}.`);
  const rules = configuration.all('Rule');
  if (rules.length === 0 || rules.length > RULE_LIMIT) {
    throw new S3Error('MalformedXML', `The body has ${rules.length} elements Rule, expected 1 to ${RULE_LIMIT}.`);
  }
  const ids = new Set<string>();
  const encoded = rules.map((rule, place) => {
    const lines = [...filterLines(rule), ...actionLines(rule)];
    const id = readId(rule) ?? makeId(place, lines);
    if (ids.has(id)) throw invalidArgument('ID', id, 'Rule ID must be unique. Found same ID for more than one rule');
    ids.add(id);
    return controlEscapedLines.encode(['rule'], ['id', id], ['status', readStatus(rule)], ...lines);
  });
  return controlEscapedLines.encode(['transition-minimum', minimum]) + encoded.join('');
}

function readId(rule: XmlElement): string | undefined {
  const id = rule.text('ID');
  if (id !== undefined && [...id].length > ID_CHARACTERS) {
    throw invalidArgument('ID', id, `ID length should not exceed allowed limit of ${ID_CHARACTERS}`);
  }
  return id === '' ? undefined : id;
}

/** Deterministic for a rule and its position, so that PUT is idempotent. */
function makeId(place: number, lines: RuleLines): string {
  const digest = createHash('sha256').update(JSON.stringify([place, lines]));
  return digest.digest('base64url').slice(0, 32);
}

function readStatus(rule: XmlElement): string {
  const status = rule.only('Status').ownText();
  if (status === 'Enabled' || status === 'Disabled') return status;
  throw new S3Error('MalformedXML', `Status is ${JSON.stringify(status)}, expected Enabled or Disabled.`);
}

function filterLines(rule: XmlElement): RuleLines {
  const oldPrefix = rule.text('Prefix');
  const [filter] = rule.all('Filter');
  if ((oldPrefix === undefined) === (filter === undefined)) throw malformedXml('A Rule needs either a Filter or a Prefix.');
  if (oldPrefix !== undefined) return [['old-prefix', checkedPrefix(oldPrefix)]];
  const inside = rule.only('Filter');
  if (inside.children.length > 1) throw malformedXml(`Filter has ${inside.children.length} elements, expected one, or all of them in And.`);
  return inside.all('And').length > 0 ? [...predicates(inside.only('And')), ['and', 'true']] : predicates(inside);
}

function predicates(filter: XmlElement): RuleLines {
  const prefix = filter.text('Prefix');
  const tags = filter.all('Tag').map(readTag);
  if (new Set(tags.map(({ key }) => key)).size < tags.length) throw invalidRequest('Duplicate Tag Keys are not allowed.');
  const [above, below] = [size(filter, 'ObjectSizeGreaterThan', 0), size(filter, 'ObjectSizeLessThan', 1)];
  if (above !== undefined && below !== undefined && above + 1 >= below) {
    throw invalidRequest(`ObjectSizeLessThan is ${below}, expected more than ${above + 1}: no object size is in this range.`);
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
  if (bytes > PREFIX_BYTES) throw invalidRequest(`The maximum size of a prefix is ${PREFIX_BYTES}. This one has ${bytes} bytes.`);
  return prefix;
}

const size = (filter: XmlElement, name: string, least: number): number | undefined => {
  const text = filter.text(name);
  return text === undefined ? undefined : numberOf([name, text], [least, LARGEST_SIZE]);
};

function actionLines(rule: XmlElement): RuleLines {
  for (const name of ['Transition', 'NoncurrentVersionTransition']) {
    const [transition] = rule.all(name);
    if (transition === undefined) continue;
    const storageClass = transition.text('StorageClass') ?? '';
    throw new S3Error(
      'NotImplemented',
      `${name} to ${storageClass} is not implemented here: there is only one storage class. Remove the action.`,
    );
  }
  if (ACTIONS.every((name) => rule.all(name).length === 0)) throw invalidRequest('At least one action needs to be specified in a rule');
  return [...expirationLines(rule), ...noncurrentLines(rule), ...uploadLines(rule)];
}

function expirationLines(rule: XmlElement): RuleLines {
  if (rule.all('Expiration').length === 0) return [];
  const expiration = rule.only('Expiration');
  const [days, date] = [expiration.text('Days'), expiration.text('Date')];
  const markers = expiration.boolean('ExpiredObjectDeleteMarker')?.toString();
  const others = [days, date, markers === 'true' ? markers : undefined].filter((value) => value !== undefined);
  if (others.length > 1 || expiration.children.length === 0) {
    throw malformedXml('Expiration needs one of Days, Date and ExpiredObjectDeleteMarker.');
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
    throw invalidRequest('NewerNoncurrentVersions requires a Filter instead of Prefix.');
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
  if (predicate !== undefined)
    throw invalidRequest(`${action} cannot be specified with ${predicate[0] === 'tag' ? 'Tags' : 'Object Size'}.`);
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
  if (timeMs === undefined) throw malformedXml(`Date is ${JSON.stringify(text)}, expected a valid date, such as 2026-12-31T00:00:00Z.`);
  if (timeMs % DAY_MS !== 0 || timeMs < 0) throw invalidArgument('Date', text, "'Date' must be at midnight GMT");
  return timeMs;
}

/** An element, unless nothing is in it. */
function present(element: { readonly [name: string]: XmlValue }): XmlValue {
  return Object.values(element).every((value) => value === undefined) ? undefined : element;
}

function ruleElement(rule: string): XmlValue {
  const one = (keyword: string): string | undefined => controlEscapedLines.value(rule, keyword);
  const expiration = {
    Date: controlEscapedLines.values(rule, 'date').map((date) => new Date(Number(date)).toISOString())[0],
    Days: one('days'),
    ExpiredObjectDeleteMarker: one('lone-markers'),
  };
  const noncurrent = { NoncurrentDays: one('noncurrent-days'), NewerNoncurrentVersions: one('newer-noncurrent') };
  const upload = { DaysAfterInitiation: one('upload-days') };
  const filter = {
    Prefix: one('prefix'),
    Tag: controlEscapedLines.pairs(rule, 'tag').map(([Key, Value]) => ({ Key, Value })),
    ObjectSizeGreaterThan: one('above'),
    ObjectSizeLessThan: one('below'),
  };
  const filters = one('and') === undefined ? filter : { And: filter };
  return {
    ID: one('id'),
    ...(one('old-prefix') === undefined ? { Filter: filters } : { Prefix: one('old-prefix') }),
    Status: one('status'),
    Expiration: present(expiration),
    NoncurrentVersionExpiration: present(noncurrent),
    AbortIncompleteMultipartUpload: present(upload),
  };
}
