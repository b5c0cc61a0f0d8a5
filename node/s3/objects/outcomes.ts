/** Internal response headers that pass per-object results to the access logs. The data plane strips them (`native/http`, forward.rs). */
import { escapedLines } from '../../text/lines.ts';

/** `version`: the one that was named, or the delete marker that was created. */
export type ObjectOutcome = {
  readonly key: string;
  readonly status: number;
  readonly code?: string;
  readonly version?: string | undefined;
};

/** A line for each object that the body of a request names. */
export function objectOutcomes(outcomes: readonly ObjectOutcome[]): Readonly<Record<string, string>> {
  const lines = outcomes.map(({ status, code = '', version = '', key }) =>
    escapedLines.encode([`${status} ${code} ${word(version)}`, key]),
  );
  return { 'openlake-objects': lines.join('') };
}

/** A client may name any text as a version. */
function word(version: string): string {
  return version.slice(0, 64).replace(/[^\w.-]/g, '_');
}

/** The size of the object that a request created. */
export function objectSize(bytes: number): Readonly<Record<string, string>> {
  return { 'openlake-object-size': String(bytes) };
}
