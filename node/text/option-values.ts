/** Reads the values of command-line options. Errors name option, value and expectation. */
import { CACHE_AGE_FORMS, CACHE_SIZE_FORMS, readCacheAge, readCacheSize } from './cache-limits.ts';
import { DURATION_FORMS, readDuration } from './duration.ts';
import { readWholeNumber } from './number.ts';
import { BYTE_RATE_FORMS, REQUEST_RATE_FORMS, readByteRate, readRequestRate } from './rate-limit.ts';
import { readSize, SIZE_FORMS } from './size.ts';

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

/** In bytes. */
export function cacheSizeOption(option: string, text: string): number {
  return readCacheSize(text) ?? refuse(option, text, CACHE_SIZE_FORMS);
}

/** In seconds. */
export function cacheAgeOption(option: string, text: string): number {
  return readCacheAge(text) ?? refuse(option, text, `${CACHE_AGE_FORMS}, or none`);
}

export function requestRateOption(option: string, text: string): number {
  return readRequestRate(text) ?? refuse(option, text, `${REQUEST_RATE_FORMS}, or none`);
}

export function byteRateOption(option: string, text: string): number {
  return readByteRate(text) ?? refuse(option, text, `${BYTE_RATE_FORMS}, or none`);
}

/** Whether the value removes a limit. */
export function isNone(text: string): boolean {
  return /^(?:none|unlimited)$/i.test(text.trim());
}

export function numberOption(option: string, text: string, least = 0): number {
  const number = readWholeNumber(text);
  return number !== undefined && number >= least ? number : refuse(option, text, `a whole number from ${least}`);
}
