/**
 * Parses the master keys for encryption at rest: the `ID:KEY` entries of `[encryption] keys`.
 *
 * Users paste keys as their tools print them, so line breaks, hex and both base64 alphabets are accepted. An id is shorter than any key, so
 * a misplaced key is never mistaken for an id, and messages can safely show ids.
 */
import { randomBytes } from 'node:crypto';

export type MasterKey = { readonly id: string /** 32 bytes. */; readonly secret: Buffer };

export const MASTER_KEY_ID_TEXT = '1 to 32 letters, digits, "_", "." or "-"';

const KEY_BYTES = 32;
const ID = /^[A-Za-z0-9_.-]{1,32}$/;
const HEX = /^[0-9A-Fa-f]+$/;
/** The last of 43 characters encodes 4 bits, so its other two bits are zero. Otherwise the key is truncated. */
const BASE64 = /^[A-Za-z0-9+/_-]{42}[AEIMQUYcgkosw048]=?$/;

/** The key, or a description of the problem that reveals nothing of the secret. */
export function readMasterKey(text: string): MasterKey | { readonly problem: string } {
  const colon = text.indexOf(':');
  if (colon < 0) return { problem: 'has no ":" between id and key' };
  const id = text.slice(0, colon).trim();
  if (!ID.test(id)) return { problem: `has an id that is not ${MASTER_KEY_ID_TEXT}` };
  const letters = text.slice(colon + 1).replace(/\s+/g, '');
  if (letters.length === 2 * KEY_BYTES && HEX.test(letters)) return { id, secret: Buffer.from(letters, 'hex') };
  if (BASE64.test(letters)) return { id, secret: Buffer.from(letters, 'base64') };
  return { problem: `has the id ${id} and a key that is not 32 bytes in base64, but ${letters.length} characters` };
}

/** The canonical form. */
export function writeMasterKey({ id, secret }: MasterKey): string {
  return `${id}:${secret.toString('base64')}`;
}

export function makeMasterKey(id: string): string {
  return writeMasterKey({ id, secret: randomBytes(KEY_BYTES) });
}

/** Parses validated entries. The first key encrypts new data. */
export function masterKeysOf(texts: readonly string[] | undefined): readonly MasterKey[] {
  return (texts ?? []).flatMap((text) => {
    const key = readMasterKey(text);
    return 'problem' in key ? [] : [key];
  });
}
