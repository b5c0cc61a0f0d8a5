/** Reads a policy from a file, in the form that IAM accepts. */

import { unicodeEscape } from '../text/escape.ts';
import { messageOf } from '../text/message-of.ts';
import { readTextFile } from '../text/text-file.ts';

/** `-` is standard input. Throws an Error that names the file. */
export function readPolicyFile(file: string): string {
  const name = file === '-' ? 'standard input' : file;
  let text: string;
  try {
    text = readTextFile(file === '-' ? 0 : file).trim();
  } catch (error) {
    throw new Error(`cannot read ${name}: ${messageOf(error)}`, { cause: error });
  }
  if (text === '') throw new Error(`${name} is empty: expected a policy in JSON`);
  // IAM accepts characters beyond Latin-1 only as escapes, which JSON has only in strings.
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"/g, (string) => string.replace(/[\u0100-\uffff]/g, unicodeEscape));
}
