/** Static website hosting (docs/operating/websites.md). `native/http/src/request/website.rs` describes the stored text and serves by it. */

import { escapedLines, splitRules } from '../../text/lines.ts';
import type { XmlElement } from '../../xml/reader.ts';
import type { XmlValue } from '../../xml/writer.ts';
import { invalidArgument, invalidRequest, malformedXml } from '../errors.ts';
import { type Schema, texts, xmlDocument } from '../request/xml-schema.ts';
import { bucketSetting, deleteSetting, getSetting, putSetting } from './setting.ts';

/** Elements in the order in which S3 writes them, and the keyword of each in the text. */
type Keywords = readonly (readonly [element: string, keyword: string])[];

const ALL_REQUESTS: Keywords = [
  ['HostName', 'host'],
  ['Protocol', 'protocol'],
];
const CONDITION: Keywords = [
  ['HttpErrorCodeReturnedEquals', 'status'],
  ['KeyPrefixEquals', 'prefix'],
];
const REDIRECT: Keywords = [
  ['HostName', 'host'],
  ['HttpRedirectCode', 'code'],
  ['Protocol', 'protocol'],
  ['ReplaceKeyPrefixWith', 'replace-prefix'],
  ['ReplaceKeyWith', 'replace-key'],
];

const RULE_LIMIT = 50;
const KEY_BYTES = 1024;
const REDIRECTS: readonly number[] = [301, 302, 303, 304, 305, 307, 308];

const SETTING = 'website';
const schemaOf = (keywords: Keywords): Schema => texts(...keywords.map(([element]) => element));
const DOCUMENT = xmlDocument('WebsiteConfiguration', {
  RedirectAllRequestsTo: schemaOf(ALL_REQUESTS),
  IndexDocument: texts('Suffix'),
  ErrorDocument: texts('Key'),
  RoutingRules: { RoutingRule: [{ Condition: schemaOf(CONDITION), Redirect: schemaOf(REDIRECT) }] },
});

export const bucketWebsite = bucketSetting('website', {
  GET: {
    name: 'GetBucketWebsite',
    action: 's3:GetBucketWebsite',
    handler: getSetting(SETTING, 'NoSuchWebsiteConfiguration', websiteDocument),
  },
  PUT: {
    name: 'PutBucketWebsite',
    action: 's3:PutBucketWebsite',
    bodyLimitBytes: 128 * 1024,
    handler: putSetting(SETTING, ({ body }) => websiteText(DOCUMENT.parse(body))),
  },
  DELETE: { name: 'DeleteBucketWebsite', action: 's3:DeleteBucketWebsite', handler: deleteSetting(SETTING) },
});

export function websiteText(website: XmlElement): string {
  if (website.all('RedirectAllRequestsTo').length > 0) return redirectAll(website);
  return [index(website), error(website), ...rules(website)].join('');
}

export function websiteDocument(text: string): string {
  const [head = '', ...routes] = splitRules(text);
  const [indexSuffix, errorKey] = [escapedLines.value(head, 'index'), escapedLines.value(head, 'error')];
  return DOCUMENT.build({
    RedirectAllRequestsTo: elementOf(head, ALL_REQUESTS),
    IndexDocument: indexSuffix === undefined ? undefined : { Suffix: indexSuffix },
    ErrorDocument: errorKey === undefined ? undefined : { Key: errorKey },
    RoutingRules:
      routes.length === 0
        ? undefined
        : { RoutingRule: routes.map((rule) => ({ Condition: elementOf(rule, CONDITION), Redirect: elementOf(rule, REDIRECT) })) },
  });
}

function elementOf(lines: string, keywords: Keywords): XmlValue {
  const entries = keywords
    .map(([element, keyword]) => [element, escapedLines.value(lines, keyword)] as const)
    .filter(([, value]) => value !== undefined);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

function redirectAll(website: XmlElement): string {
  const other = website.children.find(({ name }) => name !== 'RedirectAllRequestsTo');
  if (other !== undefined) throw malformedXml(`${other.name} cannot be combined with RedirectAllRequestsTo.`);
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
  return escapedLines.encode(['index', suffix]);
}

function error(website: XmlElement): string {
  if (website.all('ErrorDocument').length === 0) return '';
  const key = website.only('ErrorDocument').text('Key') ?? '';
  if (!isKey(key)) throw invalidArgument('ErrorDocument', key, 'The ErrorDocument Key is not well formed');
  return escapedLines.encode(['error', key]);
}

const isKey = (text: string): boolean => text !== '' && Buffer.byteLength(text) <= KEY_BYTES;

function rules(website: XmlElement): readonly string[] {
  if (website.all('RoutingRules').length === 0) return [];
  const list = website.only('RoutingRules');
  const all = list.all('RoutingRule');
  if (all.length === 0) throw malformedXml('RoutingRules is empty, expected at least one RoutingRule.');
  if (all.length > RULE_LIMIT) {
    throw invalidRequest(
      `${all.length} routing rules provided, the number of routing rules in a website configuration is limited to ${RULE_LIMIT}.`,
    );
  }
  return all.map(ruleText);
}

function ruleText(rule: XmlElement): string {
  const condition = rule.all('Condition').length === 0 ? '' : linesOf(rule.only('Condition'), CONDITION);
  const redirect = rule.only('Redirect');
  if (redirect.all('ReplaceKeyWith').length > 0 && redirect.all('ReplaceKeyPrefixWith').length > 0) {
    throw invalidRequest('You can only define ReplaceKeyPrefix or ReplaceKey but not both.');
  }
  return escapedLines.encode(['rule']) + condition + linesOf(redirect, REDIRECT);
}

/** An element with some of its children at least. */
function linesOf(element: XmlElement, keywords: Keywords): string {
  const names = keywords.map(([name]) => name);
  if (element.children.length === 0) throw malformedXml(`${element.name} is empty, expected one of ${names.join(', ')}.`);
  return keywords
    .map(([name, keyword]) => {
      const value = element.text(name);
      return value === undefined ? '' : escapedLines.encode([keyword, checked(name, value)]);
    })
    .join('');
}

function checked(name: string, value: string): string {
  // Most of these end up in the Location header of a redirect.
  if (Buffer.byteLength(value) > KEY_BYTES) {
    throw invalidArgument(name, value, `${name} has ${Buffer.byteLength(value)} bytes, expected at most ${KEY_BYTES}`);
  }
  if (name === 'Protocol' && value !== 'http' && value !== 'https') {
    throw invalidRequest('Invalid protocol, protocol can be http or https. If not defined the protocol will be selected automatically.');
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
    throw invalidRequest(`The provided HTTP redirect code (${Number(value)}) is not valid. Valid codes are 3XX except 300.`);
  }
  if (name === 'HttpErrorCodeReturnedEquals' && !isError(status(name, value))) {
    throw invalidRequest(`The provided HTTP error code (${Number(value)}) is not valid. Valid codes are 4XX or 5XX.`);
  }
  return value;
}

function status(name: string, value: string): number {
  if (!/^\d{1,9}$/.test(value)) throw malformedXml(`${name} is ${JSON.stringify(value)}, expected an HTTP status code.`);
  return Number(value);
}

/** Those that S3 knows. */
const isError = (code: number): boolean => (code >= 400 && code <= 417) || (code >= 500 && code <= 505);
