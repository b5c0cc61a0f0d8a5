/** The CORS configuration of a bucket. `native/http/src/request/cross_origin.rs` describes the stored text and evaluates it. */

import { type Line, splitRules, verbatimLines } from '../../text/lines.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { invalidRequest, malformedXml, S3Error } from '../errors.ts';
import { TEXT, xmlDocument } from '../request/xml-schema.ts';
import { bucketSetting, deleteSetting, getSetting, putSetting } from './setting.ts';

const SETTING = 'cors';
const DOCUMENT = xmlDocument('CORSConfiguration', {
  CORSRule: [{ ID: TEXT, AllowedHeader: [TEXT], AllowedMethod: [TEXT], AllowedOrigin: [TEXT], ExposeHeader: [TEXT], MaxAgeSeconds: TEXT }],
});
const RULE_LIMIT = 100;
const ID_CHARACTERS = 255;
const METHODS: ReadonlySet<string> = new Set(['GET', 'PUT', 'POST', 'DELETE', 'HEAD']);

/** Elements of a rule, in the order of S3's schema, and the keyword of each in the stored text. */
const KEYWORDS = [
  ['ID', 'id'],
  ['AllowedHeader', 'header'],
  ['AllowedMethod', 'method'],
  ['AllowedOrigin', 'origin'],
  ['ExposeHeader', 'expose'],
  ['MaxAgeSeconds', 'age'],
] as const;

type ElementName = (typeof KEYWORDS)[number][0];

export const cors = bucketSetting('cors', {
  GET: { name: 'GetBucketCors', action: 's3:GetBucketCORS', handler: getSetting(SETTING, 'NoSuchCORSConfiguration', toDocument) },
  PUT: {
    name: 'PutBucketCors',
    action: 's3:PutBucketCORS',
    needsDigest: true,
    bodyLimitBytes: 64 * 1024,
    handler: putSetting(SETTING, ({ body }) => toText(DOCUMENT.parse(body))),
  },
  DELETE: { name: 'DeleteBucketCors', action: 's3:PutBucketCORS', handler: deleteSetting(SETTING) },
});

function toText(configuration: XmlElement): string {
  const rules = configuration.all('CORSRule');
  if (rules.length === 0 || rules.length > RULE_LIMIT)
    throw malformedXml(`The body has ${rules.length} elements CORSRule, expected 1 to ${RULE_LIMIT}.`);
  return rules.map((rule) => verbatimLines.encode(['rule']) + ruleText(rule)).join('');
}

function toDocument(text: string): string {
  const [, ...rules] = splitRules(text);
  return DOCUMENT.build({
    CORSRule: rules.map((rule) => Object.fromEntries(KEYWORDS.map(([element, keyword]) => [element, verbatimLines.values(rule, keyword)]))),
  });
}

function ruleText(rule: XmlElement): string {
  for (const element of ['AllowedOrigin', 'AllowedMethod'] as const) {
    if (rule.all(element).length === 0) throw malformedXml(`A CORSRule has no ${element}, expected at least one.`);
  }
  return verbatimLines.encode(
    ...KEYWORDS.flatMap(([element, keyword]) => rule.texts(element).map((value): Line => [keyword, checked(element, value)])),
  );
}

function checked(element: ElementName, value: string): string {
  const refuse = (expectation: string): S3Error => invalidRequest(`${element} is ${JSON.stringify(value)}, expected ${expectation}.`);
  if (element === 'AllowedMethod' && !METHODS.has(value)) {
    throw new S3Error('InvalidRequest', `Found unsupported HTTP method in CORS config. Unsupported method is ${value}`);
  }
  if (value === '' || /\p{Cc}/u.test(value)) throw refuse('text without control characters');
  const stars = value.split('*').length - 1;
  if ((element === 'AllowedOrigin' || element === 'AllowedHeader') && stars > 1) {
    throw new S3Error('InvalidRequest', `${element} "${value}" can not have more than one wildcard.`);
  }
  if ((element === 'ExposeHeader' || element === 'AllowedHeader') && !/^[\w!#$%&'*+.^`|~-]+$/.test(value)) {
    // S3 reports AllowedHeader in both cases.
    const detail = `${element} is ${JSON.stringify(value)}, expected the name of a header.`;
    throw new S3Error('InvalidRequest', `AllowedHeader "${value}" contains invalid character.`, { Detail: detail });
  }
  if (element === 'ExposeHeader' && stars > 0) throw refuse('the name of a header, without a wildcard');
  // S3 accepts negative numbers too. Browsers then cache nothing.
  if (element === 'MaxAgeSeconds' && !/^-?\d{1,9}$/.test(value)) throw refuse('a number of seconds');
  if (element === 'ID' && value.length > ID_CHARACTERS) throw refuse(`at most ${ID_CHARACTERS} characters`);
  return value;
}
