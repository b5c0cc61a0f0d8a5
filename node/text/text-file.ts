/**
 * Reads every text file that a user supplies.
 *
 * Windows editors add a byte-order mark, end lines with CR LF and may write UTF-16 (PowerShell's `>` does); all of that is normalized.
 * Other encodings, such as Windows-1252, are rejected, because they can only be guessed. An oversized file is rejected before it is read.
 */
import { isUtf8 } from 'node:buffer';
import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { createRequire } from 'node:module';
import type * as Encoding from '@exodus/bytes/encoding-lite.js';

/** Far more than any file that a person or the operator writes. */
const MAX_TEXT_BYTES = 64 * 1024 * 1024;
/** Reused, because a node reads its files every second, and large buffers cause full garbage collections. */
const piece = Buffer.allocUnsafe(64 * 1024);

const require = createRequire(import.meta.url);
const UNDECODABLE = '\ufffd';

type TextLimits = {
  readonly maximumBytes?: number;
  /** For callers that must not block: rejects a pipe or a device, which may never end. */
  readonly onlyFiles?: boolean;
};

/** The parser of a format with comments, which may be in any encoding. */
type Format = { readonly parse?: (text: string) => unknown };

/** The text of a file or open descriptor, lines ending with LF. Throws what reading throws, and an Error for what is too long or no text. */
export function readTextFile(file: string | number, options: TextLimits & Format = {}): string {
  return decodeText(readBytes(file, options), options);
}

/**
 * The same, but invalid UTF-8 becomes U+FFFD. Only for formats whose parsers detect corruption: PEM, which may have text in any encoding
 * between its blocks, and state files, which are rebuilt.
 */
export function readTextLossily(file: string, limits: TextLimits = {}): string {
  return decodeLossily(readBytes(file, limits));
}

/** The text in the bytes of a file, lines ending with LF. Throws where they are neither UTF-8 nor UTF-16, except in comments. */
export function decodeText(bytes: Uint8Array, { parse = String }: Format = {}): string {
  const text = decodeLossily(bytes);
  if (bytes.length % 2 === 1 && bytes.includes(0) && text.endsWith(UNDECODABLE)) {
    throw new Error('the file is truncated UTF-16; save it as UTF-8');
  }
  const line = text.includes(UNDECODABLE) && !isUtf8(bytes) ? firstUndecodableLine(text, parse) : undefined;
  if (line === undefined) return text;
  throw new Error(`line ${line} is not ${bytes.includes(0) ? 'valid UTF-16' : 'UTF-8'}; save the file as UTF-8`);
}

/** A byte-order mark overrides the default. UTF-16 without one has a zero byte in its first character, as YAML 1.2 specifies. */
function decodeLossily(bytes: Uint8Array): string {
  // Loaded on first use, because most commands read no file (docs/internals/decisions/0001).
  const { legacyHookDecode } = require('@exodus/bytes/encoding-lite.js') as typeof Encoding;
  const byDefault = bytes[0] === 0 ? 'utf-16be' : bytes[1] === 0 ? 'utf-16le' : 'utf-8';
  return legacyHookDecode(bytes, byDefault).replaceAll('\r\n', '\n');
}

/** The first undecodable character of each line is labelled with the line's number. The parser drops the labels in comments. */
function firstUndecodableLine(text: string, parse: (text: string) => unknown): string | undefined {
  const lines = text.split('\n').map((line, index) => line.replace(UNDECODABLE, `${UNDECODABLE}${index + 1}_`));
  const label = new RegExp(`${UNDECODABLE}(\\d+)_`);
  try {
    return label.exec(JSON.stringify(parse(lines.join('\n'))) ?? '')?.[1];
  } catch {
    // The caller parses the text too, and reports the syntax error.
    return undefined;
  }
}

/** Piece by piece, since a pipe (`--file <(...)`) has no size beforehand. */
function readBytes(file: string | number, { maximumBytes = MAX_TEXT_BYTES, onlyFiles = false }: TextLimits): Uint8Array {
  // Without O_NONBLOCK, opening a pipe blocks until it has a writer.
  const flags = onlyFiles ? constants.O_RDONLY | constants.O_NONBLOCK : constants.O_RDONLY;
  const descriptor = typeof file === 'number' ? file : openSync(file, flags);
  try {
    if (onlyFiles && !fstatSync(descriptor).isFile()) throw new Error(`${file} is a folder, a pipe or a device, not a file`);
    const pieces: Uint8Array[] = [];
    for (let total = 0; ;) {
      const count = readSync(descriptor, piece);
      if (count === 0) return Buffer.concat(pieces);
      total += count;
      if (total > maximumBytes) throw new Error(`the file is longer than ${maximumBytes} bytes`);
      pieces.push(Buffer.from(piece.subarray(0, count)));
    }
  } finally {
    if (typeof file === 'string') closeSync(descriptor);
  }
}
