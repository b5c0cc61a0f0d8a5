/**
 * The rules of a bucket for requests that browsers make for pages of other sites (CORS): S3's document, and the text that is stored.
 *
 * The data plane judges by that text, and knows no XML: `native/http/src/request/cross_origin.rs` describes it. Words that only GET needs
 * (`id`) stand there too.
 */

import type { XmlElement } from '../../xml/reader.ts';
import { buildXml } from '../../xml/writer.ts';
import { S3Error } from '../errors.ts';

const RULE_LIMIT = 100;
const ID_CHARACTERS = 255;
const METHODS: ReadonlySet<string> = new Set(['GET', 'PUT', 'POST', 'DELETE', 'HEAD']);

/** Elements of a rule, in the order of S3's schema, and the word of each in the text. */
const WORDS = [
  ['ID', 'id'],
  ['AllowedHeader', 'header'],
  ['AllowedMethod', 'method'],
  ['AllowedOrigin', 'origin'],
  ['ExposeHeader', 'expose'],
  ['MaxAgeSeconds', 'age'],
] as const;

type ElementName = (typeof WORDS)[number][0];

/** The text of a document. Throws MalformedXML or InvalidRequest for the first thing that is wrong. */
export function rulesText(configuration: XmlElement): string {
  const rules = configuration.all('CORSRule');
  if (rules.length === 0 || rules.length > RULE_LIMIT) {
    throw new S3Error('MalformedXML', `The body has ${rules.length} elements CORSRule, expected 1 to ${RULE_LIMIT}.`);
  }
  return rules.map((rule) => `rule\n${ruleLines(rule).join('')}`).join('');
}

/** The values of all lines of a rule that begin with a word. */
const valuesOf = (rule: string, word: string): readonly string[] =>
  rule
    .split('\n')
    .filter((line) => line.startsWith(`${word} `))
    .map((line) => line.slice(word.length + 1));

/** The document of a text. */
export function rulesDocument(text: string): string {
  const rules = `\n${text}`.split('\nrule\n').slice(1);
  return buildXml('CORSConfiguration', {
    CORSRule: rules.map((rule) => Object.fromEntries(WORDS.map(([element, word]) => [element, valuesOf(rule, word)]))),
  });
}

function ruleLines(rule: XmlElement): readonly string[] {
  for (const element of ['AllowedOrigin', 'AllowedMethod'] as const) {
    if (rule.all(element).length === 0) throw new S3Error('MalformedXML', `A CORSRule has no ${element}, expected at least one.`);
  }
  return WORDS.flatMap(([element, word]) => rule.all(element).map((one) => `${word} ${checked(element, one.ownText())}\n`));
}

function checked(element: ElementName, value: string): string {
  const refuse = (expectation: string): S3Error =>
    new S3Error('InvalidRequest', `${element} is ${JSON.stringify(value)}, expected ${expectation}.`);
  if (element === 'AllowedMethod' && !METHODS.has(value)) {
    throw new S3Error('InvalidRequest', `Found unsupported HTTP method in CORS config. Unsupported method is ${value}`);
  }
  if (value === '' || /\p{Cc}/u.test(value)) throw refuse('text without control characters');
  const stars = value.split('*').length - 1;
  if ((element === 'AllowedOrigin' || element === 'AllowedHeader') && stars > 1) {
    throw new S3Error('InvalidRequest', `${element} "${value}" can not have more than one wildcard.`);
  }
  if ((element === 'ExposeHeader' || element === 'AllowedHeader') && !/^[\w!#$%&'*+.^`|~-]+$/.test(value)) {
    // S3 says AllowedHeader in both cases.
    const detail = `${element} is ${JSON.stringify(value)}, expected the name of a header.`;
    throw new S3Error('InvalidRequest', `AllowedHeader "${value}" contains invalid character.`, { Detail: detail });
  }
  if (element === 'ExposeHeader' && stars > 0) throw refuse('the name of a header, without a wildcard');
  // S3 takes negative numbers too. Browsers then remember nothing.
  if (element === 'MaxAgeSeconds' && !/^-?\d{1,9}$/.test(value)) throw refuse('a number of seconds');
  if (element === 'ID' && value.length > ID_CHARACTERS) throw refuse(`at most ${ID_CHARACTERS} characters`);
  return value;
}
