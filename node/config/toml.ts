/**
 * Parses the TOML of every configuration.
 *
 * A running node reloads its file on the thread that serves lists and uploads, so oversized input is rejected before it is parsed. A
 * message gives the position of a syntax error, never the text: the line may contain a secret.
 */
import { parse, TomlError } from 'smol-toml';
import { findPasted } from '../text/pasted.ts';
import { type Problem, Unshown } from './check.ts';

/** Twice the largest cluster (128 nodes with 64 drives in 4096 sets); the slowest text of this length takes under a second. */
export const MAX_CONFIG_BYTES: number = 2 * 1024 * 1024;
/** Our deepest value, a slot in a list of slots, has two. */
const MAX_DEPTH = 16;

/** Before the text of an included file, so that a message can name it. */
const FILE_MARK = '#: file ';

/** The parts of a line in which any character is text. */
const STRINGS_AND_COMMENT = /"(?:[^"\\]|\\.)*"|'[^']*'|#.*/g;

/** Separates a configuration from the later keys (later-keys.ts), which may repeat its tables. */
const LATER_MARK = '\n#: later keys\n';

type Document = Readonly<Record<string, unknown>>;

export type TomlResult =
  | { readonly kind: 'ok'; readonly document: Document; readonly later?: { readonly document: Document; readonly text: string } }
  | { readonly kind: 'invalid'; readonly problem: Problem };

/** A running node polls its files every second, and they rarely change. Parsing those of a large cluster takes 0.1 s. */
const RECENT_TEXTS = 4;
const recent: { readonly text: string; readonly result: TomlResult }[] = [];

/** The parsed tables, or the syntax error. The result is cached and shared between callers: copy it before you change it. */
export function parseToml(text: string): TomlResult {
  const known = recent.find((entry) => entry.text === text);
  if (known !== undefined) return known.result;
  const result = parseUncached(text);
  recent.unshift({ text, result });
  recent.length = Math.min(recent.length, RECENT_TEXTS);
  return result;
}

function parseUncached(text: string): TomlResult {
  if (text.length > MAX_CONFIG_BYTES) return invalid('', ` has ${text.length} characters`, `at most ${MAX_CONFIG_BYTES}`);
  const [own = '', later] = text.split(LATER_MARK, 2);
  const parsed = parsePart(own);
  if (parsed.kind === 'invalid' || later === undefined) return parsed;
  const further = parsePart(later);
  return further.kind === 'invalid' ? further : { ...parsed, later: { document: further.document, text: later } };
}

function parsePart(text: string): TomlResult {
  try {
    return { kind: 'ok', document: parse(text, { maxDepth: MAX_DEPTH }) };
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    return invalid(placeOf(text, error), '', `TOML (${reasonOf(text, error)})`);
  }
}

/** Appends the later keys. */
export function appendLaterKeys(text: string, later: string): string {
  return `${text}${LATER_MARK}${later}`;
}

/** A text with the one that it includes; both keep their line numbers in messages. */
export function appendFile(text: string, included: { readonly name: string; readonly text: string }): string {
  return `${text}\n${FILE_MARK}${included.name}\n${included.text}`;
}

function reasonOf(text: string, { message, line, column }: TomlError): string {
  // After the first line comes a piece of the text.
  const reason = message.replace(/\n[\s\S]*$/, '').replace(/^Invalid TOML document: /, '');
  const source = text.split('\n', line)[line - 1] ?? '';
  // Empty at the end of the line, which to the parser is a control character like any other.
  const found = source.charAt(column - 1);
  const pasted = findPasted(found) ?? findPasted(source.replace(STRINGS_AND_COMMENT, ''));
  if (pasted !== undefined) return `the line has ${pasted.name}; ${pasted.remedy}`;
  if (found === '' && reason.startsWith('control characters')) return 'the closing quote is missing';
  return found === '\ufffd' ? 'a character that is not UTF-8; save the file as UTF-8' : reason;
}

function placeOf(text: string, { line, column }: TomlError): string {
  const before = text.split('\n').slice(0, line - 1);
  const mark = before.findLastIndex((candidate) => candidate.startsWith(FILE_MARK));
  const place = `line ${line - mark - 1}, column ${column}`;
  return mark < 0 ? place : `${before[mark]?.slice(FILE_MARK.length)} ${place}`;
}

function invalid(path: string, seen: string, expected: string): TomlResult {
  return { kind: 'invalid', problem: { path, value: new Unshown(seen), expected } };
}
