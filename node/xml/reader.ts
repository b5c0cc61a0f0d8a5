/**
 * The XML parser, for request bodies and for the responses that the CLI and the operator receive.
 *
 * It is not a library's, because request bodies are untrusted and parsed on the one JavaScript thread: it enforces limits, and parses a
 * CompleteMultipartUpload of 10,000 parts in milliseconds. It supports elements, text, CDATA sections, the five predefined entities and
 * character references. It skips comments and processing instructions, parses attributes on demand, and rejects document type declarations.
 * Text keeps its white space and control characters: XML 1.0 forbids the latter, but object keys may contain them.
 */

/** The document is not well-formed, or lacks the expected structure. S3 reports it under this code. */
export class XmlError extends Error {
  readonly code = 'MalformedXML';
}

/** Elements, comments and the like in a body. 10,000 parts, each with its number, its ETag and a checksum, have less than half of it. */
const PIECE_LIMIT = 100_000;
const DEPTH_LIMIT = 20;

/** An element of a request: its text, or its children. */
export class XmlElement {
  readonly name: string;
  readonly #attributes: string;
  readonly #children: XmlElement[] = [];
  #text = '';

  /** `attributes`: the unparsed text in the tag. */
  constructor(name: string, attributes = '') {
    this.name = name;
    this.#attributes = attributes;
  }

  /** The value of the attribute of this name in any namespace; undefined if there is none. */
  attribute(name: string): string | undefined {
    const found = [...this.#attributes.matchAll(ATTRIBUTE)].find(([, tag = '']) => localName(tag) === name);
    return found === undefined ? undefined : decodeText(found[2] ?? found[3] ?? '');
  }

  /** With their namespace prefixes. */
  get attributeNames(): readonly string[] {
    return this.#attributes === '' ? [] : Array.from(this.#attributes.matchAll(ATTRIBUTE), ([, name = '']) => name);
  }

  /** Appends a child element or text. */
  append(inside: XmlElement | string): void {
    if (typeof inside === 'string') this.#text += inside;
    else this.#children.push(inside);
  }

  get children(): readonly XmlElement[] {
    return this.#children;
  }

  /** All children of this name. */
  all(name: string): readonly XmlElement[] {
    return this.#children.filter((child) => child.name === name);
  }

  /** The outermost descendants of this name, in document order. */
  find(name: string): readonly XmlElement[] {
    return this.#children.flatMap((child) => (child.name === name ? [child] : child.find(name)));
  }

  /** The texts of the elements that `find` returns. */
  texts(name: string): readonly string[] {
    return this.find(name).map((element) => element.ownText());
  }

  /** The only child of this name. Throws XmlError if there is none, or several. */
  only(name: string): XmlElement {
    const [child, ...more] = this.all(name);
    if (child === undefined || more.length > 0) throw new XmlError(`${this.name} needs exactly one element ${name}.`);
    return child;
  }

  /** The text of the only child of this name; undefined if there is none. Throws XmlError if there are several. */
  text(name: string): string | undefined {
    return this.all(name).length === 0 ? undefined : this.only(name).ownText();
  }

  /** The value of the only child of this name; undefined if there is none. Throws XmlError unless it is a boolean. */
  boolean(name: string): boolean | undefined {
    const text = this.text(name)?.trim();
    if (text === undefined) return undefined;
    if (!/^(?:true|false|1|0)$/i.test(text)) throw new XmlError(`${name} is ${JSON.stringify(text)}, expected true or false.`);
    return /^(?:true|1)$/i.test(text);
  }

  /** Throws XmlError for mixed content. No S3 document has any, and no accessor would return it. */
  refuseMixedContent(): void {
    const [child] = this.#children;
    if (child === undefined || this.#text.trim() === '') return;
    throw new XmlError(
      `${this.name} has the text ${JSON.stringify(this.#text.trim())} next to an element ${child.name}, expected one of them.`,
    );
  }

  /** The text inside. Throws XmlError where there are elements. */
  ownText(): string {
    const [child] = this.#children;
    if (child !== undefined) throw new XmlError(`${this.name} contains an element ${child.name}, expected text.`);
    return this.#text;
  }

  /** Compares the content, ignoring the order of elements and white space around text. */
  isSameAs(other: XmlElement): boolean {
    const [own, others] = [this.#children, other.#children];
    if (own.length === 0 && this.#text.trim() !== other.#text.trim()) return false;
    return own.length === others.length && own.every((child) => other.all(child.name).some((one) => child.isSameAs(one)));
  }
}

/** Returns the root element, which must be `root` if that is given. Request bodies are also validated: `node/s3/request/xml-schema.ts`. */
export function parseXml(body: Buffer, root?: string): XmlElement {
  const tree = new Tree();
  readMarkup(decodeBytes(body), tree);
  const document = tree.document();
  return document.only(root ?? document.children[0]?.name ?? 'at its root');
}

/** The elements of a body, built in the order in which they are read. */
class Tree {
  readonly #document = new XmlElement('The body');
  readonly #open = [{ tag: '', element: this.#document }];
  #inside = this.#document;
  #pieces = 0;

  /** Counts an element, a comment or the like. */
  count(): void {
    this.#pieces += 1;
    if (this.#pieces > PIECE_LIMIT || this.#open.length > DEPTH_LIMIT) throw new XmlError('The body has too many elements.');
  }

  text(text: string): void {
    if (this.#inside !== this.#document) this.#inside.append(text);
    else if (text.trim() !== '') throw new XmlError('The body has text outside the root element.');
  }

  start(tag: string, attributes: string, isEmpty: boolean): void {
    if (this.#inside === this.#document && this.#document.children.length > 0) throw new XmlError('The body has several root elements.');
    const element = new XmlElement(localName(tag), attributes);
    this.#inside.append(element);
    if (isEmpty) return;
    this.#open.push({ tag, element });
    this.#inside = element;
  }

  end(tag: string): void {
    const ended = this.#open.pop();
    const outside = this.#open.at(-1);
    if (tag !== ended?.tag || outside === undefined) throw new XmlError(`</${tag}> does not match the open element ${ended?.tag ?? ''}.`);
    ended.element.refuseMixedContent();
    this.#inside = outside.element;
  }

  document(): XmlElement {
    if (this.#open.length > 1) throw new XmlError(`${this.#inside.name} is not closed.`);
    return this.#document;
  }
}

/** Without the prefix of its namespace. */
function localName(name: string): string {
  return name.slice(name.indexOf(':') + 1);
}

function decodeBytes(body: Buffer): string {
  const start = body.toString('latin1', 0, 200);
  // UTF-16 starts with a byte-order mark, or has a zero byte next to the first "<".
  const isUtf16 = /^(?:\xff\xfe|\xfe\xff|\0<|<\0)/.test(start);
  const encoding = isUtf16 ? 'UTF-16' : /^(?:\xef\xbb\xbf)?<\?xml\s[^>]*?encoding\s*=\s*["']([^"']*)/.exec(start)?.[1];
  if (encoding !== undefined && !/^(?:utf-?8|us-ascii|ascii)$/i.test(encoding)) {
    throw new XmlError(`The encoding of the body is ${encoding}, expected UTF-8.`);
  }
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(body);
  } catch {
    throw new XmlError('The body is not valid UTF-8.');
  }
}

/** With up to 100 attributes. */
const TAG = /<(\/?)([^\s<>/"'=!?&]+)((?:\s+[^\s<>/"'=]+\s*=\s*(?:"[^"<]*"|'[^'<]*')){0,100})\s*(\/?)>/y;
const ATTRIBUTE = /([^\s<>/"'=]+)\s*=\s*(?:"([^"<]*)"|'([^'<]*)')/g;
const SECTION_ENDS: Readonly<Record<string, string>> = { '<!--': '-->', '<?': '?>', '<![CDATA[': ']]>' };
const SECTION = /<!--|<\?|<!\[CDATA\[/y;

/** Tokenizes a body into the tree, skipping comments and processing instructions. */
function readMarkup(markup: string, tree: Tree): void {
  for (let at = 0; at < markup.length;) {
    if (markup[at] !== '<') {
      const next = markup.indexOf('<', at);
      const end = next < 0 ? markup.length : next;
      tree.text(decodeText(markup.slice(at, end)));
      at = end;
      continue;
    }
    const next = markup[at + 1];
    if (next !== '/') tree.count();
    if (next === '!' || next === '?') {
      at = readSection(markup, at, tree);
      continue;
    }
    const [whole, ending, tag, attributes = '', empty] = matchAt(TAG, markup, at) ?? [];
    if (whole === undefined || tag === undefined) throw new XmlError(`The markup at character ${at} is not well-formed.`);
    if (ending === '/') tree.end(tag);
    else tree.start(tag, attributes, empty === '/');
    at += whole.length;
  }
}

/** Reads a comment, an instruction or a CDATA section. Returns where it ends. */
function readSection(markup: string, at: number, tree: Tree): number {
  const opening = matchAt(SECTION, markup, at)?.[0];
  const closing = SECTION_ENDS[opening ?? ''];
  if (opening === undefined || closing === undefined) throw new XmlError(`The markup at character ${at} is not well-formed.`);
  const start = at + opening.length;
  const end = markup.indexOf(closing, start);
  if (end < 0) throw new XmlError(`${opening} is not terminated.`);
  if (opening === '<![CDATA[') tree.text(markup.slice(start, end));
  return end + closing.length;
}

function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

const AMPERSAND = 38;
const SEMICOLON = 59;
/** The maximum length between "&" and ";". */
const REFERENCE_LENGTH = 8;

/**
 * Text with its references as the characters that they name. They are written to one array, since a body may consist of a million
 * references, and a string for each would take most of a second.
 */
function decodeText(text: string): string {
  if (!text.includes('&')) return text;
  // No reference is shorter than what it names.
  const units = new Uint16Array(text.length);
  let length = 0;
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    if (unit !== AMPERSAND) {
      units[length] = unit;
      length += 1;
      continue;
    }
    let end = at + 1;
    while (end <= at + REFERENCE_LENGTH && text.charCodeAt(end) !== SEMICOLON) end += 1;
    const point = text[end] === ';' ? readReference(text, at + 1, end) : undefined;
    if (point === undefined) throw new XmlError('An "&" does not start a known entity or character reference.');
    if (point > 0xffff) {
      units[length] = 0xd800 + ((point - 0x10000) >> 10);
      length += 1;
    }
    units[length] = point > 0xffff ? 0xdc00 + (point & 0x3ff) : point;
    length += 1;
    at = end;
  }
  return Buffer.from(units.buffer, 0, 2 * length).toString('utf16le');
}

/** The character that a reference names, by a name or a number; undefined for another text. */
function readReference(text: string, start: number, end: number): number | undefined {
  if (text[start] !== '#') return readNamed(text, start);
  const base = text[start + 1] === 'x' || text[start + 1] === 'X' ? 16 : 10;
  const first = base === 16 ? start + 2 : start + 1;
  let point = first === end ? Number.NaN : 0;
  for (let at = first; at < end; at += 1) point = point * base + digitValue(text.charCodeAt(at), base);
  if (Number.isNaN(point)) return undefined;
  // Halves of surrogate pairs are no characters.
  if (point > 0x10ffff || (point >= 0xd800 && point <= 0xdfff)) throw new XmlError(`&${text.slice(start, end)}; is not a valid character.`);
  return point;
}

function readNamed(text: string, start: number): number | undefined {
  if (text.startsWith('amp;', start)) return AMPERSAND;
  if (text.startsWith('quot;', start)) return 34;
  if (text.startsWith('lt;', start)) return 60;
  if (text.startsWith('gt;', start)) return 62;
  return text.startsWith('apos;', start) ? 39 : undefined;
}

/** Of a character of `0-9a-fA-F`; NaN if the base has no such digit. */
function digitValue(unit: number, base: number): number {
  const value = unit < 58 ? unit - 48 : (unit | 32) - 87;
  return value >= 0 && value < base && (unit < 58 || value > 9) ? value : Number.NaN;
}
