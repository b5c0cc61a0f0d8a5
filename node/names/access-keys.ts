/** Generates random access keys, and IDs in the same alphabet. */
import { randomBytes } from 'node:crypto';

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';

/** The access key has the form that S3 tools expect; the secret key has 240 bits. */
export function makeAccessKeys(): { readonly accessKey: string; readonly secretKey: string } {
  const secretKey = randomBytes(30).toString('base64url');
  // Commands such as `mc alias set` would take it for an option.
  if (secretKey.startsWith('-')) return makeAccessKeys();
  return { accessKey: `AKIA${randomLetters(16)}`, secretKey };
}

export function randomLetters(count: number): string {
  return Array.from(randomBytes(count), (byte) => LETTERS[byte % LETTERS.length]).join('');
}
