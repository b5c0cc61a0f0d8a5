/** Parses the durations in options, files and resources, and formats them. */

/** For error messages. */
export const DURATION_FORMS = 'a duration such as 500ms, 10s, 1h30m or 90d';

const DAY_MS = 86_400_000;
/** A capital M alone is no unit: it means months to some and minutes to others. A year has 365 days. */
const UNITS: readonly (readonly [names: RegExp, milliseconds: number])[] = [
  [/^(?:ms|msecs?|milliseconds?)$/i, 1],
  [/^(?:s|secs?|seconds?)$/i, 1000],
  [/^m$/, 60_000],
  [/^(?:mins?|minutes?)$/i, 60_000],
  [/^(?:h|hrs?|hours?)$/i, 3_600_000],
  [/^(?:d|days?)$/i, DAY_MS],
  [/^(?:w|weeks?)$/i, 7 * DAY_MS],
  [/^(?:y|yrs?|years?)$/i, 365 * DAY_MS],
];
const TERM = /(\d+(?:\.\d+)?)\s*([a-z]+)\s*/giy;

/** The milliseconds of 0, 90d, 90 days, 1.5h or 1h30m. Undefined: it is no duration, or has a number without a unit. */
export function readDuration(duration: string): number | undefined {
  const text = duration.trim();
  if (text === '0') return 0;
  let [totalMs, length] = [0, 0];
  for (const [term, count, unit = ''] of text.matchAll(TERM)) {
    totalMs += Number(count) * (UNITS.find(([names]) => names.test(unit))?.[1] ?? Number.NaN);
    length += term.length;
  }
  return length > 0 && length === text.length && Number.isFinite(totalMs) ? Math.round(totalMs) : undefined;
}

/** The two largest units, as in 45s, 12m30s, 5h20m and 3d4h. */
export function formatDuration(seconds: number): string {
  const whole = Math.ceil(seconds);
  const counts = [Math.floor(whole / 86_400), Math.floor(whole / 3600) % 24, Math.floor(whole / 60) % 60, whole % 60];
  const first = counts.findIndex((count) => count > 0);
  return counts.map((count, unit) => (count > 0 && unit <= first + 1 ? `${count}${'dhms'[unit]}` : '')).join('') || '0s';
}

/** Microseconds, milliseconds from 1 ms on, or seconds from 10 s on. */
export function formatLatency(microseconds: number): string {
  if (microseconds >= 1e7) return `${(microseconds / 1e6).toFixed(2)} s`;
  return microseconds < 1000 ? `${microseconds.toFixed(0)} us` : `${(microseconds / 1000).toFixed(2)} ms`;
}
