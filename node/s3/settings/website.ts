/**
 * The configuration of a bucket that is a website: S3's document, and the text that is stored.
 *
 * The data plane serves by that text, and knows no XML: `native/http/src/request/website.rs` describes it. A value stands behind its word as
 * it was sent, with `%`, line feeds and carriage returns escaped.
 */

import type { XmlElement } from '../../xml/reader.ts';
import { buildXml, type XmlValue } from '../../xml/writer.ts';
import { S3Error } from '../errors.ts';
import { invalidArgument } from '../invalid-argument.ts';

/** Elements in the order in which S3 writes them, and the word of each in the text. */
type Words = readonly (readonly [element: string, word: string])[];

const ALL_REQUESTS: Words = [
  ['HostName', 'host'],
  ['Protocol', 'protocol'],
];
const CONDITION: Words = [
  ['HttpErrorCodeReturnedEquals', 'status'],
  ['KeyPrefixEquals', 'prefix'],
];
const REDIRECT: Words = [
  ['HostName', 'host'],
  ['HttpRedirectCode', 'code'],
  ['Protocol', 'protocol'],
  ['ReplaceKeyPrefixWith', 'replace-prefix'],
  ['ReplaceKeyWith', 'replace-key'],
];

const RULE_LIMIT = 50;
const KEY_BYTES = 1024;
const REDIRECTS: readonly number[] = [301, 302, 303, 304, 305, 307, 308];

const invalid = (message: string): S3Error => new S3Error('InvalidRequest', message);
const malformed = (message: string): S3Error => new S3Error('MalformedXML', message);

/** The text of a document. Throws for the first thing that is wrong. */
export function websiteText(website: XmlElement): string {
  if (website.all('RedirectAllRequestsTo').length > 0) return redirectAll(website);
  return [index(website), error(website), ...rules(website)].join('');
}

/** The document of a text. */
export function websiteDocument(text: string): string {
  const [head = '', ...routes] = `\n${text}`.split('\nrule\n');
  const [indexSuffix, errorKey] = [valueOf(head, 'index'), valueOf(head, 'error')];
  return buildXml('WebsiteConfiguration', {
    RedirectAllRequestsTo: elementOf(head, ALL_REQUESTS),
    IndexDocument: indexSuffix === undefined ? undefined : { Suffix: indexSuffix },
    ErrorDocument: errorKey === undefined ? undefined : { Key: errorKey },
    RoutingRules:
      routes.length === 0
        ? undefined
        : { RoutingRule: routes.map((rule) => ({ Condition: elementOf(rule, CONDITION), Redirect: elementOf(rule, REDIRECT) })) },
  });
}

const line = (word: string, value: string): string => `${word} ${value.replace(/[%\r\n]/g, encodeURIComponent)}\n`;

function valueOf(lines: string, word: string): string | undefined {
  const found = lines.split('\n').find((one) => one.startsWith(`${word} `));
  return found === undefined ? undefined : decodeURIComponent(found.slice(word.length + 1));
}

function elementOf(lines: string, words: Words): XmlValue {
  const entries = words.map(([element, word]) => [element, valueOf(lines, word)] as const).filter(([, value]) => value !== undefined);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

function redirectAll(website: XmlElement): string {
  const other = website.children.find(({ name }) => name !== 'RedirectAllRequestsTo');
  if (other !== undefined) throw malformed(`${other.name} stands beside RedirectAllRequestsTo, expected one of them.`);
  const target = website.only('RedirectAllRequestsTo');
  target.only('HostName');
  return linesOf(target, ALL_REQUESTS);
}

function index(website: XmlElement): string {
  const suffix = website.all('IndexDocument').length === 0 ? undefined : website.only('IndexDocument').text('Suffix');
  if (suffix === undefined) {
    throw invalidArgument('IndexDocument', 'null', 'A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty');
  }
  if (!isKey(suffix) || suffix.includes('/')) throw invalidArgument('IndexDocument', suffix, 'The IndexDocument Suffix is not well formed');
  return line('index', suffix);
}

function error(website: XmlElement): string {
  if (website.all('ErrorDocument').length === 0) return '';
  const key = website.only('ErrorDocument').text('Key') ?? '';
  if (!isKey(key)) throw invalidArgument('ErrorDocument', key, 'The ErrorDocument Key is not well formed');
  return line('error', key);
}

const isKey = (text: string): boolean => text !== '' && Buffer.byteLength(text) <= KEY_BYTES;

function rules(website: XmlElement): readonly string[] {
  if (website.all('RoutingRules').length === 0) return [];
  const list = website.only('RoutingRules');
  const all = list.all('RoutingRule');
  if (all.length === 0) throw malformed('RoutingRules is empty, expected at least one RoutingRule.');
  if (all.length > RULE_LIMIT) {
    throw invalid(
      `${all.length} routing rules provided, the number of routing rules in a website configuration is limited to ${RULE_LIMIT}.`,
    );
  }
  return all.map(ruleText);
}

function ruleText(rule: XmlElement): string {
  const condition = rule.all('Condition').length === 0 ? '' : linesOf(rule.only('Condition'), CONDITION);
  const redirect = rule.only('Redirect');
  if (redirect.all('ReplaceKeyWith').length > 0 && redirect.all('ReplaceKeyPrefixWith').length > 0) {
    throw invalid('You can only define ReplaceKeyPrefix or ReplaceKey but not both.');
  }
  return `rule\n${condition}${linesOf(redirect, REDIRECT)}`;
}

/** An element with some of its children at least. */
function linesOf(element: XmlElement, words: Words): string {
  const names = words.map(([name]) => name);
  if (element.children.length === 0) throw malformed(`${element.name} is empty, expected one of ${names.join(', ')}.`);
  return words
    .map(([name, word]) => {
      const value = element.text(name);
      return value === undefined ? '' : line(word, checked(name, value));
    })
    .join('');
}

function checked(name: string, value: string): string {
  // Most of these end up in the Location header of a redirect.
  if (Buffer.byteLength(value) > KEY_BYTES) {
    throw invalidArgument(name, value, `${name} has ${Buffer.byteLength(value)} bytes, expected at most ${KEY_BYTES}`);
  }
  if (name === 'Protocol' && value !== 'http' && value !== 'https') {
    throw invalid('Invalid protocol, protocol can be http or https. If not defined the protocol will be selected automatically.');
  }
  // Some tools put a path behind the name, which S3 takes.
  if (name === 'HostName' && !/^[\x21-\x7e]+$/.test(value)) {
    throw invalidArgument(name, value, `HostName is ${JSON.stringify(value)}, expected the name of a host`);
  }
  if (name === 'HostName' && /^(?:[a-z][a-z\d+.-]*:)?\/\//i.test(value)) {
    throw invalidArgument(
      name,
      value,
      `HostName is ${JSON.stringify(value)}, expected a host name without a scheme, which goes in Protocol`,
    );
  }
  if (name === 'HttpRedirectCode' && !REDIRECTS.includes(status(name, value))) {
    throw invalid(`The provided HTTP redirect code (${Number(value)}) is not valid. Valid codes are 3XX except 300.`);
  }
  if (name === 'HttpErrorCodeReturnedEquals' && !isError(status(name, value))) {
    throw invalid(`The provided HTTP error code (${Number(value)}) is not valid. Valid codes are 4XX or 5XX.`);
  }
  return value;
}

function status(name: string, value: string): number {
  if (!/^\d{1,9}$/.test(value)) throw malformed(`${name} is ${JSON.stringify(value)}, expected a status of HTTP.`);
  return Number(value);
}

/** Those that S3 knows. */
const isError = (code: number): boolean => (code >= 400 && code <= 417) || (code >= 500 && code <= 505);
