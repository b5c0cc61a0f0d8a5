/**
 * Validates request bodies against the schemas of their XML documents.
 *
 * An ignored element changes what a document means: a lifecycle filter without its prefix matches the whole bucket. So everything that the
 * schema does not list is rejected. Operations validate the values, and check for required elements.
 */
import { parseXml, type XmlElement } from '../../xml/reader.ts';
import { buildXml, type XmlContent } from '../../xml/writer.ts';
import { malformedXml } from '../errors.ts';

export const TEXT = 'text';

/** What an element contains. A child in brackets may be repeated. */
export type Schema = typeof TEXT | { readonly [child: string]: Schema | readonly [Schema] };

/** Child elements that contain text. */
export const texts = (...names: readonly string[]): Exclude<Schema, string> => Object.fromEntries(names.map((name) => [name, TEXT]));

export type XmlDocument = {
  /** Throws MalformedXML unless the body conforms to the schema. */
  readonly parse: (body: Buffer) => XmlElement;
  readonly build: (content: XmlContent) => string;
};

export function xmlDocument(root: string, schema: Schema): XmlDocument {
  const parse = (body: Buffer): XmlElement => {
    const document = parseXml(body, root);
    validate(document, schema);
    return document;
  };
  return { parse, build: (content) => buildXml(root, content) };
}

function validate(element: XmlElement, schema: Schema): void {
  refuseAttributes(element);
  if (schema === TEXT) return void element.ownText();
  if (element.children.length === 0 && element.ownText().trim() !== '') {
    throw malformedXml(`${element.name} has the text ${JSON.stringify(element.ownText().trim())}, expected ${expectation(schema)}.`);
  }
  const seen = new Set<string>();
  for (const child of element.children) {
    const entry = Object.hasOwn(schema, child.name) ? schema[child.name] : undefined;
    if (entry === undefined) throw malformedXml(`${element.name} has an element ${child.name}, expected ${expectation(schema)}.`);
    if (seen.has(child.name) && !isRepeated(entry)) throw malformedXml(`${element.name} has several elements ${child.name}, expected one.`);
    seen.add(child.name);
    validate(child, isRepeated(entry) ? entry[0] : entry);
  }
}

/** S3's documents have namespace declarations and the type of a grantee. `<Filter Prefix="logs/"/>` would be an empty filter. */
function refuseAttributes(element: XmlElement): void {
  const other = element.attributeNames.find(
    (name) => name !== 'xmlns' && !name.includes(':') && `${element.name} ${name}` !== 'Grantee type',
  );
  if (other !== undefined) throw malformedXml(`${element.name} has an attribute ${other}, expected values in elements.`);
}

const isRepeated = (entry: Schema | readonly [Schema]): entry is readonly [Schema] => Array.isArray(entry);

function expectation(schema: Exclude<Schema, string>): string {
  const names = Object.keys(schema);
  return names.length === 0 ? 'nothing' : `only ${names.join(', ')}`;
}
