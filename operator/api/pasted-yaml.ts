/**
 * Refuses YAML in which a character from a web page stands for syntax.
 *
 * To YAML such a character is text, so `prefix: “logs/”` would silently be another prefix. Comments, quoted and block scalars, and the
 * inside of an unquoted value are the user's text, and may have any character.
 */
import { CST, Lexer } from 'yaml';
import { CURLY_QUOTE, findPasted, INVISIBLE, ODD_COLON, ODD_DASH, ODD_SPACE } from '../../node/text/pasted.ts';

/** Each alternative matches from the character that is to be named. */
const anyOf = (...sources: readonly string[]): RegExp => new RegExp(sources.join('|'), 'mv');

/** Other scripts and emoji need invisible characters, but ASCII does not. */
const STRAY_INVISIBLE = String.raw`(?<!\P{ASCII})${INVISIBLE}+(?!\P{ASCII})`;

const IN_ANY_SCALAR = [
  STRAY_INVISIBLE,
  String.raw`(?<=^[ \t]*)${ODD_SPACE}`,
  `${ODD_SPACE}(?:$|#)`,
  // Quotes around all of it, or an opening one whose partner is behind a comma or colon.
  `^${CURLY_QUOTE}(?:.*[${CURLY_QUOTE}"']|[^${CURLY_QUOTE}]*)$`,
  // A size or duration.
  String.raw`(?<=^[\d.]+)${ODD_SPACE}[KMGTP]i?B?$`,
];
const IN_VALUE = anyOf(...IN_ANY_SCALAR);
/** A scalar that follows no key in its line may be meant as a key with its value, or as an entry of a list. */
const IN_OTHER_SCALAR = anyOf(
  ...IN_ANY_SCALAR,
  `(?<=:|^-+)${ODD_SPACE}`,
  `${ODD_SPACE}:?$`,
  String.raw`^${ODD_DASH}+(?:\s|$)`,
  String.raw`(?<=^[\-\w.]+)${ODD_COLON}`,
);
/** A straight quote that a curly one was meant to close. */
const IN_QUOTED = new RegExp(String.raw`(?<=^["'][^\n${CURLY_QUOTE}]*)${CURLY_QUOTE}(?:[ ,\]\}]*\n|$)`, 'v');
const IN_SYNTAX = anyOf(ODD_SPACE, INVISIBLE);

const MARKERS: readonly string[] = [CST.DOCUMENT, CST.FLOW_END, CST.SCALAR];

/** Throws an Error that names the first such character, with its line and column. */
export function refusePastedYaml(text: string): void {
  if (findPasted(text) === undefined) return;
  let offset = 0;
  let isScalar = false;
  let isBlock = false;
  let followsKey = false;
  for (const token of new Lexer().lex(text)) {
    if (!isScalar && MARKERS.includes(token)) {
      isScalar = token === CST.SCALAR;
      continue;
    }
    const type = isScalar ? 'scalar' : CST.tokenType(token);
    const pattern = isScalar && isBlock ? undefined : patternFor(type, { followsKey });
    const at = pattern === undefined || findPasted(token) === undefined ? -1 : token.search(pattern);
    if (at >= 0) throw new Error(describe(text, offset + at));
    isBlock = type === 'block-scalar-header' || (isBlock && !isScalar);
    followsKey = type === 'map-value-ind' || (followsKey && ['space', 'anchor', 'tag'].includes(type ?? ''));
    isScalar = false;
    offset += token.length;
  }
}

function patternFor(type: CST.TokenType | null, { followsKey }: { readonly followsKey: boolean }): RegExp | undefined {
  if (type === 'scalar') return followsKey ? IN_VALUE : IN_OTHER_SCALAR;
  if (type === 'single-quoted-scalar' || type === 'double-quoted-scalar') return IN_QUOTED;
  return type === 'comment' || type === 'byte-order-mark' ? undefined : IN_SYNTAX;
}

/** Without the text of the line, which may have a secret key. */
function describe(text: string, offset: number): string {
  const lines = text.slice(0, offset).split('\n');
  const { name, remedy } = findPasted(text.slice(offset, offset + 2)) ?? {};
  const place = `line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`;
  return `${place} has ${name}: ${remedy}. If it belongs to the value, enclose the value in straight quotes`;
}
