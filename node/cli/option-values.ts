/** Reads the values of command-line options. Errors name option, value and expectation. */
import { DURATION_FORMS, readDuration } from '../text/duration.ts';
import { readWholeNumber } from '../text/number.ts';
import { readSize, SIZE_FORMS } from '../text/size.ts';

function refuse(option: string, text: string, expected: string): never {
  throw new Error(`${option} is '${text}': expected ${expected}`);
}

/** In bytes. */
export function sizeOption(option: string, text: string): number {
  return readSize(text) ?? refuse(option, text, SIZE_FORMS);
}

/** In milliseconds. */
export function durationOption(option: string, text: string): number {
  return readDuration(text) ?? refuse(option, text, DURATION_FORMS);
}

export function numberOption(option: string, text: string, least = 0): number {
  const number = readWholeNumber(text);
  return number !== undefined && number >= least ? number : refuse(option, text, `a whole number from ${least}`);
}
