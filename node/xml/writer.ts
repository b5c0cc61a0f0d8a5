/** Builds XML documents as S3 sends them. */

/** The namespace of all S3 documents. */
export const S3_NAMESPACE = 'http://s3.amazonaws.com/doc/2006-03-01/';

/**
 * Text, or child elements in key order. A list repeats its element; undefined omits it. A key that starts with `@` is an attribute, `#text`
 * is the text of an element with attributes, and `#elements` is markup that is already serialized.
 */
export type XmlValue = string | number | boolean | undefined | readonly XmlValue[] | XmlContent;
export type XmlContent = { readonly [name: string]: XmlValue };

/** A document with one root in S3's namespace. */
export function buildXml(root: string, content: XmlContent): string {
  return buildDocument(root, { '@xmlns': S3_NAMESPACE, ...content });
}

/** A document of any namespace, which `content` names if there is one. */
export function buildDocument(root: string, content: XmlContent): string {
  return `<?xml version="1.0" encoding="UTF-8"?>\n${renderElement(root, content)}`;
}

/** An error document; errors have no namespace. */
export function buildErrorXml(error: {
  readonly code: string;
  readonly message: string;
  readonly resource: string;
  readonly requestId: string;
  /** What S3 adds for this code, by name. */
  readonly elements?: Readonly<Record<string, string>>;
}): string {
  const texts = {
    Code: error.code,
    Message: error.message,
    ...error.elements,
    Resource: error.resource,
    RequestId: error.requestId,
    HostId: error.requestId,
  };
  return buildDocument('Error', Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, errorField(text)])));
}

/** Twice the longest key. */
const ERROR_FIELD_CHARACTERS = 2048;

/** A field of an error, which may quote any value of the request. Shortened in the middle, because its end states the expectation. */
export function errorField(text: string): string {
  if (text.length <= ERROR_FIELD_CHARACTERS) return replaceUnprintable(text);
  const kept = ERROR_FIELD_CHARACTERS / 8;
  const shortened = `${text.slice(0, kept)}... (${text.length - 2 * kept} characters omitted) ...${text.slice(-kept)}`;
  // The cuts may have split surrogate pairs.
  return replaceUnprintable(shortened.replace(/\p{Surrogate}/gu, '\uFFFD'));
}

/** The response to a form upload, with the placeholder `{etag}`. This document has no namespace. */
export function buildPostResponse(stored: { readonly location: string; readonly bucket: string; readonly key: string }): string {
  const key = escapeText(replaceUnprintable(stored.key)).replaceAll('{', '&#x7b;');
  return buildDocument('PostResponse', { Location: stored.location, Bucket: stored.bucket, Key: { '#elements': key }, ETag: '"{etag}"' });
}

/** `<name>...</name>`, without a declaration. */
export function renderElement(name: string, value: XmlValue): string {
  if (value === undefined) return '';
  if (isList(value)) return value.map((one) => renderElement(name, one)).join('');
  if (typeof value !== 'object') return `<${name}>${escapeText(String(value))}</${name}>`;
  let [attributes, inside] = ['', ''];
  for (const [child, content] of Object.entries(value)) {
    if (child.startsWith('@')) attributes += ` ${child.slice(1)}="${escapeText(textOf(content))}"`;
    else if (child === '#text') inside += escapeText(textOf(content));
    else if (child === '#elements') inside += textOf(content);
    else inside += renderElement(child, content);
  }
  return `<${name}${attributes}>${inside}</${name}>`;
}

/** A plain value as text; elements inside have none. */
function textOf(value: XmlValue): string {
  return typeof value === 'object' || value === undefined ? '' : String(value);
}

function isList(value: XmlValue): value is readonly XmlValue[] {
  return Array.isArray(value);
}

/**
 * Text with U+FFFD for each character that XML 1.0 does not have. For keys in replies to clients that named them: most XML parsers refuse
 * a document with such characters, references included.
 */
export function replaceUnprintable(text: string): string {
  return text.replace(UNPRINTABLE, '\ufffd');
}

const UNPRINTABLE = new RegExp(String.raw`[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]`, 'g');
/**
 * Characters that must be escaped. Those that XML 1.0 forbids are still sent as references, as S3 does in lists, because a replacement
 * character would name another object. Clients avoid this with `encoding-type=url`.
 */
const UNSAFE = new RegExp(String.raw`[&<>"'\u0000-\u0008\u000b-\u001f\ufffe\uffff]`, 'g');
const ANY_UNSAFE = new RegExp(UNSAFE.source);

/** Text for an element. */
export function escapeText(text: string): string {
  if (!ANY_UNSAFE.test(text)) return text;
  return text.replace(UNSAFE, (character) => {
    switch (character) {
      case '&':
        return '&amp;';
      case '<':
        return '&lt;';
      case '>':
        return '&gt;';
      case '"':
        return '&quot;';
      case "'":
        return '&apos;';
      default:
        return `&#x${character.charCodeAt(0).toString(16)};`;
    }
  });
}
