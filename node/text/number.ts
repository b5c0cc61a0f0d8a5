/** Parses integers strictly. `Number` alone turns an empty string into 0, and 1.000 into 1. */

/** Digits with an optional sign, as protocols write them. Undefined: any other text, or a number too large to be exact. */
export function readInteger(text: string): number | undefined {
  const number = /^\s*[+-]?\d+\s*$/.test(text) ? Number(text) : Number.NaN;
  return Number.isSafeInteger(number) ? number : undefined;
}

/** 1_000, 5.0, 1e6 and 0x10. Three digits behind a point are refused: in many countries 1.000 is a thousand. */
const TYPED = /^\+?(?:\d+(?:_\d+)*|\d+\.(?!000$)0*|\d+(?:\.\d*)?e[+-]?\d+|0x[\da-f]+|0o[0-7]+|0b[01]+)$/i;

/** A non-negative integer as users type it. Undefined if it is invalid, ambiguous, or too large to be exact. */
export function readWholeNumber(text: string): number | undefined {
  const number = TYPED.test(text.trim()) ? Number(text.replaceAll('_', '')) : Number.NaN;
  return Number.isSafeInteger(number) ? number : undefined;
}
