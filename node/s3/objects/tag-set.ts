/**
 * Parses and builds the `Tagging` document, with the limits of the S3 User Guide. The data plane applies the same rules to tags in headers.
 */
import type { Tag } from '../../engine/primitives.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { S3Error } from '../errors.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';

export const TAG_SCHEMA = texts('Key', 'Value');
export const TAGGING = xmlDocument('Tagging', { TagSet: { Tag: [TAG_SCHEMA] } });

/** The maximum number of tags, and S3's message for exceeding it. */
const LIMITS = {
  bucket: { count: 50, message: 'Bucket tag count cannot be greater than 50' },
  object: { count: 10, message: 'Object tags cannot be greater than 10' },
} as const;
const KEY_CHARACTERS = 128;
const VALUE_CHARACTERS = 256;
/**
 * Of ASCII, S3 accepts letters, digits, spaces and `+ - = . _ : / @`. All non-ASCII text is accepted, because many scripts need more than
 * letters.
 */
const WRONG_CHARACTER = /[\p{Cc}!-*,;<>?[-^`{-~]/u;
/** Reserved for AWS's system tags. */
const SYSTEM_PREFIX = 'aws:';

/** The tags of a document, in its order. Throws MalformedXML, InvalidTag for the first wrong one, and BadRequest for too many. */
export function readTagSet(tagging: XmlElement, owner: keyof typeof LIMITS): readonly Tag[] {
  const tags = tagging.only('TagSet').all('Tag').map(readTag);
  const keys = new Set<string>();
  for (const { key } of tags) {
    if (keys.has(key)) throw new S3Error('InvalidTag', 'Cannot provide multiple Tags with the same key', { TagKey: key });
    keys.add(key);
  }
  const { count, message } = LIMITS[owner];
  if (tags.length > count) throw new S3Error('BadRequest', message, { Detail: `The tag set has ${tags.length} tags.` });
  return tags;
}

/** The document that shows them. */
export function buildTagSet(tags: readonly Tag[]): string {
  return TAGGING.build({ TagSet: { Tag: tags.map(({ key, value }) => ({ Key: key, Value: value })) } });
}

/** One tag. Throws InvalidTag for a wrong one. */
export function readTag(element: XmlElement): Tag {
  const [key, value] = [element.only('Key').ownText(), element.only('Value').ownText()];
  if (key === '') throw wrongTag('TagKey', key, 'it is empty');
  if (key.startsWith(SYSTEM_PREFIX)) throw wrongTag('TagKey', key, `only system tags may start with "${SYSTEM_PREFIX}"`);
  checkText('TagKey', key, KEY_CHARACTERS);
  checkText('TagValue', value, VALUE_CHARACTERS);
  return { key, value };
}

function checkText(what: TagPart, text: string, limit: number): void {
  const { length } = [...text];
  if (length > limit) throw wrongTag(what, text, `it has ${length} characters, expected at most ${limit}`);
  const wrong = WRONG_CHARACTER.exec(text)?.[0];
  if (wrong === undefined) return;
  throw wrongTag(what, text, `it has the character ${JSON.stringify(wrong)}, expected letters, digits, spaces and + - = . _ : / @`);
}

type TagPart = 'TagKey' | 'TagValue';

function wrongTag(what: TagPart, text: string, reason: string): S3Error {
  return new S3Error('InvalidTag', `The ${what} you have provided is invalid`, {
    [what]: text,
    Detail: `The ${what} is refused: ${reason}.`,
  });
}
