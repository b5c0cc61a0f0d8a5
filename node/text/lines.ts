/**
 * The line format in which the control plane stores bucket settings and policies, so that the data plane needs no XML or JSON parser.
 *
 *     KEYWORD[ VALUE...]\n        a line `rule` starts a new rule
 *
 * Released formats differ in which characters they percent-encode, so each setting names its dialect. New settings use `escapedLines`.
 */

/** Only the last value of a line may contain spaces, unless the dialect escapes characters. */
export type Line = readonly [keyword: string, ...values: string[]];

export type LineCodec = {
  readonly encode: (...lines: readonly Line[]) => string;
  /** What follows the keyword, in each line that starts with it. */
  readonly values: (text: string, keyword: string) => readonly string[];
  /** The first of `values`. */
  readonly value: (text: string, keyword: string) => string | undefined;
  /** The same as `values`, for lines with two values. */
  readonly pairs: (text: string, keyword: string) => readonly (readonly [string, string])[];
};

function find(text: string, keyword: string): readonly string[] {
  return text.split('\n').flatMap((line) => (line.startsWith(`${keyword} `) ? [line.slice(keyword.length + 1)] : []));
}

function lineCodec(escaped?: RegExp): LineCodec {
  const escape = (value: string, isLast: boolean): string =>
    escaped === undefined ? value : value.replace(escaped, encodeURIComponent).replaceAll(' ', isLast ? ' ' : '%20');
  const unescape = (value: string): string => (escaped === undefined ? value : decodeURIComponent(value));
  const encodeLine = ([keyword, ...values]: Line): string =>
    `${[keyword, ...values.map((value, index) => escape(value, index === values.length - 1))].join(' ')}\n`;
  return {
    encode: (...lines) => lines.map(encodeLine).join(''),
    values: (text, keyword) => find(text, keyword).map(unescape),
    value: (text, keyword) => find(text, keyword).map(unescape)[0],
    pairs: (text, keyword) =>
      find(text, keyword).map((rest) => [unescape(rest.slice(0, rest.indexOf(' '))), unescape(rest.slice(rest.indexOf(' ') + 1))]),
  };
}

/** Escapes `%`, line feed and carriage return. */
export const escapedLines: LineCodec = lineCodec(/[%\n\r]/g);
/** Escapes `%` and all control characters. */
export const controlEscapedLines: LineCodec = lineCodec(/[%\p{Cc}]/gu);
/** Escapes nothing: the caller has rejected values with line breaks. */
export const verbatimLines: LineCodec = lineCodec();

export function hasLine(text: string, line: string): boolean {
  return text.split('\n').includes(line);
}

/** The lines before the first rule, then the lines of each rule. */
export function splitRules(text: string): readonly string[] {
  return `\n${text}`.split('\nrule\n');
}
