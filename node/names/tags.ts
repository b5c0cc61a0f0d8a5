/** The rules of the S3 User Guide for tags, which the S3 API enforces and the console checks as the user types. */

export const MAX_TAGS = { bucket: 50, object: 10 } as const;
const KEY_CHARACTERS = 128;
const VALUE_CHARACTERS = 256;
/**
 * Of ASCII, S3 accepts letters, digits, spaces and `+ - = . _ : / @`. All non-ASCII text is accepted, because many scripts need more than
 * letters.
 */
const WRONG_CHARACTER = /[\p{Cc}!-*,;<>?[-^`{-~]/u;
/** Reserved for AWS's system tags. */
const SYSTEM_PREFIX = 'aws:';

export function whyNotTagKey(key: string): string | undefined {
  if (key === '') return 'it is empty';
  return key.startsWith(SYSTEM_PREFIX) ? `only system tags may start with "${SYSTEM_PREFIX}"` : whyNotText(key, KEY_CHARACTERS);
}

export function whyNotTagValue(value: string): string | undefined {
  return whyNotText(value, VALUE_CHARACTERS);
}

function whyNotText(text: string, limit: number): string | undefined {
  const { length } = [...text];
  if (length > limit) return `it has ${length} characters, expected at most ${limit}`;
  const wrong = WRONG_CHARACTER.exec(text)?.[0];
  return wrong && `it has the character ${JSON.stringify(wrong)}, expected letters, digits, spaces and + - = . _ : / @`;
}
