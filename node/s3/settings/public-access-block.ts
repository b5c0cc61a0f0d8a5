/**
 * What a bucket's owner forbids to all policies and lists of the bucket at once (S3's "Block Public Access"). The setting has one line for each
 * option that is on. `native/policy` obeys those about requests, PutBucketPolicy and the operations on lists the others.
 */
import type { Primitives } from '../../engine/primitives.ts';
import type { XmlElement } from '../../xml/reader.ts';

/** The name under which it is stored. */
export const PUBLIC_ACCESS_SETTING = 'public-access';
/** Elements of S3's document, and their lines. */
const OPTIONS = [
  ['BlockPublicAcls', 'block-acls'],
  ['IgnorePublicAcls', 'ignore-acls'],
  ['BlockPublicPolicy', 'block-policy'],
  ['RestrictPublicBuckets', 'restrict'],
] as const;

export type PublicAccessOption = (typeof OPTIONS)[number][1];

/** The text of a document. */
export function publicAccessText(document: XmlElement): string {
  return OPTIONS.map(([element, line]) => (document.boolean(element) === true ? `${line}\n` : '')).join('');
}

/** The content of the document for a text. */
export function publicAccessContent(text: string): Readonly<Record<string, string>> {
  const lines = text.split('\n');
  return Object.fromEntries(OPTIONS.map(([element, line]) => [element, String(lines.includes(line))]));
}

/** Whether an option of a bucket is on. */
export async function isBlocked(bucket: string, option: PublicAccessOption, primitives: Primitives): Promise<boolean> {
  const settings = await primitives.readBucketSettings(bucket, PUBLIC_ACCESS_SETTING);
  return settings?.text.split('\n').includes(option) === true;
}
