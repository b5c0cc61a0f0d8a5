/** Parses ISO 8601 and RFC 3339 timestamps strictly, and formats them. `Date.parse` alone accepts almost any text, including February 31. */

const DATE_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|UTC|[+-]\d\d:?\d\d)?)?$/;

export type DateTime = {
  /** Milliseconds since 1970. Without a time, the start of the day; without a zone, in UTC. */
  readonly timeMs: number;
  /** What the text has. Each caller decides whether a time without a zone is ambiguous. */
  readonly form: 'date' | 'no zone' | 'complete';
};

/** Undefined: the text is no date, or the calendar has no such day. */
export function readDateTime(text: string): DateTime | undefined {
  const [, day, time, zone] = DATE_TIME.exec(text.trim().toUpperCase()) ?? [];
  const timeMs = Date.parse(`${day}T${time ?? '00:00'}${zone === undefined || zone === 'UTC' ? 'Z' : zone}`);
  if (day === undefined || Number.isNaN(timeMs) || !new Date(day).toISOString().startsWith(day)) return undefined;
  return { timeMs, form: time === undefined ? 'date' : zone === undefined ? 'no zone' : 'complete' };
}

/** Milliseconds since 1970, truncated to seconds. Undefined if the text is invalid or has no time zone. */
export function readTime(text: string): number | undefined {
  const read = readDateTime(text);
  return read?.form === 'complete' ? Math.floor(read.timeMs / 1000) * 1000 : undefined;
}

/** In UTC and whole seconds, as IAM and Kubernetes write it: `2026-01-31T12:00:00Z`. */
export function formatTimestamp(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+Z$/, 'Z');
}
