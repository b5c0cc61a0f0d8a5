/** Sizes, durations and counts in form fields. Stored values are written exactly, so that saving a form never rounds them. */
import { CACHE_AGE_FORMS, CACHE_SIZE_FORMS, readCacheAge, readCacheSize } from '../../../text/cache-limits.ts';
import { readDuration } from '../../../text/duration.ts';
import { readWholeNumber } from '../../../text/number.ts';
import { readSize, SIZE_FORMS } from '../../../text/size.ts';

export type Quantity = {
  /** Undefined for empty or invalid text. */
  readonly read: (text?: string) => number | undefined;
  readonly write: (value: number | undefined) => string;
  readonly problem: (text: string) => string | undefined;
};

type Units = readonly (readonly [name: string, factor: number])[];

const DAY_MS = 86_400_000;
const SIZE_UNITS: Units = [...'KMGTP'].flatMap((prefix, index) => [
  [` ${prefix}B`, 1000 ** (index + 1)] as const,
  [` ${prefix}iB`, 1024 ** (index + 1)] as const,
]);
const TIME_UNITS: Units = Object.entries({ s: 1, m: 60, h: 3600, d: 86_400 });

function quantity(parse: (text: string) => number | undefined, expected: string, units: Units = []): Quantity {
  return {
    read: (text = '') => (text.trim() === '' ? undefined : parse(text)),
    problem: (text) => (parse(text) === undefined ? `Expected ${expected}.` : undefined),
    write: (value) => {
      if (value === undefined) return '';
      const [name, factor] = units.findLast(([, length]) => value >= length && value % length === 0) ?? ['', 1];
      return `${value / factor}${name}`;
    },
  };
}

function readDays(text: string): number | undefined {
  const days = readWholeNumber(text) ?? (readDuration(text) ?? 0) / DAY_MS;
  return Number.isInteger(days) && days > 0 ? days : undefined;
}

export const SIZE = quantity(readSize, SIZE_FORMS, SIZE_UNITS);
export const COUNT = quantity(readWholeNumber, 'a whole number');
export const DAYS = quantity(readDays, 'whole days, such as 30, 30d or 4w', [['d', 1]]);
export const CACHE_SIZE = quantity(readCacheSize, CACHE_SIZE_FORMS, SIZE_UNITS);
export const CACHE_AGE = quantity(readCacheAge, CACHE_AGE_FORMS, TIME_UNITS);
