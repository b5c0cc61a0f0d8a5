/** Parses the limits of a cache bucket, as options, tags and resources give them, and checks their ranges. */
import { readDuration } from './duration.ts';
import { readWholeNumber } from './number.ts';
import { readSize } from './size.ts';

/** CreateBucket with these tags creates a cache bucket. They are not stored. */
export const CACHE_SIZE_TAG = 'openlake:cache';
export const CACHE_AGE_TAG = 'openlake:cache-max-age';

/** For error messages. */
export const CACHE_SIZE_FORMS = 'a size of at least 1MiB and below 8PiB, such as 200GiB';
export const CACHE_AGE_FORMS = 'whole seconds from 1s to 365d, such as 1h or 3600';

const MINIMUM_BYTES = 1024 ** 2;
const MAX_AGE_SECONDS = 365 * 86_400;

/** In bytes. Undefined: it is no size, or out of range. */
export function readCacheSize(size: string | number): number | undefined {
  const bytes = readSize(size);
  return bytes !== undefined && bytes >= MINIMUM_BYTES ? bytes : undefined;
}

/** In seconds, which is also the unit of a plain number. Undefined: it is no duration, or out of range. */
export function readCacheAge(age: string | number): number | undefined {
  const seconds = readWholeNumber(String(age)) ?? (readDuration(String(age)) ?? 0) / 1000;
  return Number.isInteger(seconds) && seconds >= 1 && seconds <= MAX_AGE_SECONDS ? seconds : undefined;
}
