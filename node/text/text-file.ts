/**
 * Reads every text file that a user supplies.
 *
 * Windows editors add a byte-order mark, end lines with CR LF and may write UTF-16 (PowerShell's `>` does); all of that is normalized.
 * Other encodings, such as Windows-1252, are rejected, because they can only be guessed. An oversized file is rejected before it is read.
 */
import { isUtf8 } from 'node:buffer';
import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';

/** Far more than any file that a person or the operator writes. */
export const MAX_TEXT_BYTES: number = 64 * 1024 * 1024;
/** Reused, because a node reads its files every second, and large buffers cause full garbage collections. */
const piece = Buffer.allocUnsafe(64 * 1024);

export type TextLimits = {
  readonly maximumBytes: number;
  /** For callers that must not block: rejects a pipe or a device, which may never end. */
  readonly onlyFiles?: boolean;
};

/** The text of a file or open descriptor, lines ending with LF. Throws what reading throws, and an Error for what is too long or no text. */
export function readTextFile(file: string | number, limits: TextLimits = { maximumBytes: MAX_TEXT_BYTES }): string {
  return decodeText(readBytes(file, limits));
}

/**
 * The same, but invalid UTF-8 becomes U+FFFD. Only for formats whose parsers detect corruption: PEM, which may have text in any encoding
 * between its blocks, and state files, which are rebuilt.
 */
export function readTextLossily(file: string, limits: TextLimits = { maximumBytes: MAX_TEXT_BYTES }): string {
  return decodeLossily(readBytes(file, limits));
}

/** The text in the bytes of a file, lines ending with LF. Throws where they are neither UTF-8 nor UTF-16, except in comments. */
export function decodeText(bytes: Uint8Array): string {
  const line = encodingOf(bytes) === 'utf-8' && !isUtf8(bytes) ? findForeignLine(bytes) : undefined;
  if (line !== undefined) throw new Error(`line ${line} is not UTF-8; save the file as UTF-8`);
  return decodeLossily(bytes);
}

function decodeLossily(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  if (encoding !== 'utf-8' && bytes.length % 2 === 1) throw new Error('the file is truncated UTF-16; save it as UTF-8');
  // The decoder drops the byte-order mark. Bytes that are not UTF-8 become U+FFFD.
  return new TextDecoder(encoding).decode(bytes).replaceAll('\r\n', '\n');
}

/** The number of the first line with bytes that are not UTF-8 outside of a comment. */
function findForeignLine(bytes: Uint8Array): number | undefined {
  const lines = Buffer.from(bytes).toString('latin1').split('\n');
  const index = lines.findIndex((line) => /[\x80-\xff]/.test(line) && !isUtf8(Buffer.from(withoutComment(line), 'latin1')));
  return index < 0 ? undefined : index + 1;
}

/** Comments of TOML and YAML begin with a # outside of quotes. In YAML, one within a word is part of it. */
function withoutComment(line: string): string {
  let quote = '';
  for (let at = 0; at < line.length; at += 1) {
    const character = line.charAt(at);
    if (quote === '"' && character === '\\') at += 1;
    else if (character === quote) quote = '';
    else if (quote === '' && (character === '"' || character === "'")) quote = character;
    else if (quote === '' && character === '#' && (/^[\s"'\]\xbf]?$/.test(line.charAt(at - 1)) || TOML_LINE.test(line)))
      return line.slice(0, at);
  }
  return line;
}

const TOML_LINE = /^\s*[\w.-]+\s*=/;

/** From the byte-order mark, or else from the zero byte in the first character, which is ASCII in YAML, TOML, JSON and PEM. */
function encodingOf([first, second, third, fourth]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  if (first === 0xfe && second === 0xff) return 'utf-16be';
  if (first !== 0 && second === 0 && third !== 0 && fourth === 0) return 'utf-16le';
  if (first === 0 && second !== 0 && third === 0 && fourth !== 0) return 'utf-16be';
  return 'utf-8';
}

/** Piece by piece, since a pipe (`--file <(...)`) has no size beforehand. */
function readBytes(file: string | number, { maximumBytes, onlyFiles = false }: TextLimits): Uint8Array {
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
