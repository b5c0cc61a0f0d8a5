/**
 * The lifecycle rules of a bucket: S3's document, and the text that is stored.
 *
 * The data plane carries them out by that text, and knows no XML: `native/object/src/lifecycle/rules.rs` describes it. Words that only GET
 * needs (`id`, `and`) stand there too, so that a client reads what it put.
 */
import { createHash } from 'node:crypto';
import type { XmlElement } from '../../xml/reader.ts';
import { buildXml, type XmlValue } from '../../xml/writer.ts';
import { S3Error } from '../errors.ts';
import { invalidArgument } from '../invalid-argument.ts';
import { actionLines, filterLines, type RuleLines } from './lifecycle-rule.ts';

const RULE_LIMIT = 1000;
const ID_CHARACTERS = 255;

/** Below which size objects change no storage class. Nothing does here, but clients read back what they set. */
export const TRANSITION_MINIMUM = 'x-amz-transition-default-minimum-object-size';
const MINIMA: readonly string[] = ['all_storage_classes_128K', 'varies_by_storage_class'];

/** The text of a document. Throws for the first thing that is wrong. `minimum`: the value of `TRANSITION_MINIMUM`. */
export function rulesText(configuration: XmlElement, minimum: string = 'all_storage_classes_128K'): string {
  if (!MINIMA.includes(minimum)) throw invalidArgument(TRANSITION_MINIMUM, minimum, `Expected ${MINIMA.join(' or ')}.`);
  const rules = configuration.all('Rule');
  if (rules.length === 0 || rules.length > RULE_LIMIT) {
    throw new S3Error('MalformedXML', `The body has ${rules.length} elements Rule, expected 1 to ${RULE_LIMIT}.`);
  }
  const ids = new Set<string>();
  const texts = rules.map((rule, place) => {
    const lines = [...filterLines(rule), ...actionLines(rule)];
    const id = readId(rule) ?? makeId(place, lines);
    if (ids.has(id)) throw invalidArgument('ID', id, 'Rule ID must be unique. Found same ID for more than one rule');
    ids.add(id);
    return textOf([['id', id], ['status', readStatus(rule)], ...lines]);
  });
  return `transition-minimum ${minimum}\n${texts.join('')}`;
}

/** The document of a text, and the value of `TRANSITION_MINIMUM`. */
export function rulesDocument(text: string): { readonly document: string; readonly minimum: string } {
  const [head = '', ...rules] = text.split('\nrule\n');
  return {
    document: buildXml('LifecycleConfiguration', { Rule: rules.map((rule) => ruleElement(linesOf(rule))) }),
    minimum: head.trim().split(' ')[1] ?? '',
  };
}

function readId(rule: XmlElement): string | undefined {
  const id = rule.text('ID');
  if (id !== undefined && [...id].length > ID_CHARACTERS) {
    throw invalidArgument('ID', id, `ID length should not exceed allowed limit of ${ID_CHARACTERS}`);
  }
  return id === '' ? undefined : id;
}

/** The same for the same rule at the same place, so that a repeated PUT changes nothing. */
function makeId(place: number, lines: RuleLines): string {
  const digest = createHash('sha256').update(JSON.stringify([place, lines]));
  return digest.digest('base64url').slice(0, 32);
}

function readStatus(rule: XmlElement): string {
  const status = rule.only('Status').ownText();
  if (status === 'Enabled' || status === 'Disabled') return status;
  throw new S3Error('MalformedXML', `Status is ${JSON.stringify(status)}, expected Enabled or Disabled.`);
}

function textOf(lines: RuleLines): string {
  return `rule\n${lines.map((line) => `${lineOf(line)}\n`).join('')}`;
}

/** The key of a tag ends with the space in front of its value. */
function lineOf([word, ...values]: RuleLines[number]): string {
  return [word, ...values.map((value, place) => escaped(value, place < values.length - 1))].join(' ');
}

const escaped = (value: string, withSpaces: boolean): string =>
  value.replace(withSpaces ? /[%\p{Cc} ]/gu : /[%\p{Cc}]/gu, encodeURIComponent);

/** The values of each word of a rule. */
function linesOf(rule: string): (word: string) => readonly string[] {
  const lines = rule.split('\n').map((line) => [line.split(' ', 1)[0] ?? '', line.slice(line.indexOf(' ') + 1)] as const);
  return (wanted) => lines.filter(([word]) => word === wanted).map(([, value]) => value);
}

/** An element, unless nothing is in it. */
function present(element: { readonly [name: string]: XmlValue }): XmlValue {
  return Object.values(element).every((value) => value === undefined) ? undefined : element;
}

function ruleElement(all: (word: string) => readonly string[]): XmlValue {
  const one = (word: string): string | undefined => all(word)[0];
  const text = (word: string): string | undefined => all(word).map((value) => decodeURIComponent(value))[0];
  const expiration = {
    Date: all('date').map((date) => new Date(Number(date)).toISOString())[0],
    Days: one('days'),
    ExpiredObjectDeleteMarker: one('lone-markers'),
  };
  const noncurrent = { NoncurrentDays: one('noncurrent-days'), NewerNoncurrentVersions: one('newer-noncurrent') };
  const upload = { DaysAfterInitiation: one('upload-days') };
  const filter = {
    Prefix: text('prefix'),
    Tag: all('tag').map((tag) => {
      const space = tag.indexOf(' ');
      return { Key: decodeURIComponent(tag.slice(0, space)), Value: decodeURIComponent(tag.slice(space + 1)) };
    }),
    ObjectSizeGreaterThan: one('above'),
    ObjectSizeLessThan: one('below'),
  };
  const filters = one('and') === undefined ? filter : { And: filter };
  return {
    ID: text('id'),
    ...(one('old-prefix') === undefined ? { Filter: filters } : { Prefix: text('old-prefix') }),
    Status: one('status'),
    Expiration: present(expiration),
    NoncurrentVersionExpiration: present(noncurrent),
    AbortIncompleteMultipartUpload: present(upload),
  };
}
