/**
 * Parses and builds the `Tagging` document, with the limits of the S3 User Guide. The data plane applies the same rules to tags in headers.
 */
import type { Tag } from '../../engine/primitives.ts';
import { MAX_TAGS, whyNotTagKey, whyNotTagValue } from '../../names/tags.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { S3Error } from '../errors.ts';
import { texts, xmlDocument } from '../request/xml-schema.ts';

export const TAG_SCHEMA = texts('Key', 'Value');
export const TAGGING = xmlDocument('Tagging', { TagSet: { Tag: [TAG_SCHEMA] } });

/** The maximum number of tags, and S3's message for exceeding it. */
const LIMITS = {
  bucket: { count: MAX_TAGS.bucket, message: `Bucket tag count cannot be greater than ${MAX_TAGS.bucket}` },
  object: { count: MAX_TAGS.object, message: `Object tags cannot be greater than ${MAX_TAGS.object}` },
} as const;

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
  check('TagKey', key, whyNotTagKey(key));
  check('TagValue', value, whyNotTagValue(value));
  return { key, value };
}

function check(what: 'TagKey' | 'TagValue', text: string, reason: string | undefined): void {
  if (reason === undefined) return;
  throw new S3Error('InvalidTag', `The ${what} you have provided is invalid`, {
    [what]: text,
    Detail: `The ${what} is refused: ${reason}.`,
  });
}
